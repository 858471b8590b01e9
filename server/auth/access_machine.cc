#include "server/auth/access_machine.h"

#include <algorithm>

#include "proto/foundation/names/user_names.h"
#include "proto/types/error.h"
#include "server/auth/change.h"
#include "server/storage/records/message_record.h"

namespace kvd::acl {
namespace {

using internal::v1::AccessCommand;
using internal::v1::AccessRecord;
using internal::v1::Invitation;

absl::Status Invite(const AccessCommand& command, Timestamp now, AccessRecord* record) {
  uint64_t seconds = command.change().invite_seconds();
  if (seconds == 0 || seconds > AccessMachine::kInviteSecondsMax)
    return LimitError("invite_seconds", seconds == 0 ? 1 : AccessMachine::kInviteSecondsMax,
                      seconds, "seconds");
  Invitation* added = record->add_invitations();
  added->set_hash(command.invitation().hash());
  added->set_ends(TimestampFromMillis(MillisOf(now) + seconds * 1000).value());
  return absl::OkStatus();
}

// The store that has used an invitation may show it again: the answer may have been lost.
absl::Status Redeem(const Invitation& shown, AccessRecord* record) {
  for (Invitation& invitation : *record->mutable_invitations()) {
    if (invitation.hash() != shown.hash()) continue;
    if (invitation.join_nonce() != 0 && invitation.join_nonce() != shown.join_nonce())
      return absl::PermissionDeniedError(
          "another store has used this join token: create a new one with kvctl store join-token");
    invitation.set_join_nonce(shown.join_nonce());
    return absl::OkStatus();
  }
  return absl::PermissionDeniedError(
      "the join token has expired, or belongs to another cluster: create a new one with kvctl "
      "store join-token");
}

absl::Status CheckBeforeVersion11(const v1::ChangeAccessRequest& change) {
  for (const auto* name :
       {&change.set_user().name(), &change.grant().name(), &change.revoke().name()}) {
    if (!IsPlainUserName(*name))
      return CheckPlainUserName("before cluster version 11, name", *name);
  }
  return absl::OkStatus();
}

// While authentication is off, clients own leases under their certificates' names alone. The first
// users keep those leases, so their ID is 0.
void AssignUserId(const AccessCommand& command, Timestamp now, const AccessRecord& record,
                  v1::ChangeAccessRequest::SetUser* user) {
  if (!command.version_15() || !user->create()) return user->clear_id();
  bool first = !record.rules().enabled() && !record.has_removed_user();
  if (!user->has_id()) user->set_id(first ? 0 : now.value());
}

// An older leader logs the fields that it does not know, and older replicas ignore them.
void DropVersion18Fields(v1::ChangeAccessRequest* change) {
  if (change->has_set_quota() || change->has_remove_quota()) change->clear_change();
  if (!change->has_grant() && !change->has_revoke()) return;
  v1::Role* role = change->has_grant() ? change->mutable_grant() : change->mutable_revoke();
  role->clear_range_grants();
  role->clear_monitor();
}

bool HasPreviousPassword(const AccessCommand& command, const AccessRecord& record) {
  return command.previous_password_hash().empty() ||
         std::ranges::any_of(record.rules().users(), [&command](const v1::User& user) {
           return user.name() == command.change().set_user().name() &&
                  user.password_hash() == command.previous_password_hash();
         });
}

absl::Status Execute(const AccessCommand& command, Timestamp now, AccessRecord* record) {
  auto* all = record->mutable_invitations();
  auto expired = [now](const Invitation& one) { return Timestamp(one.ends()) <= now; };
  all->erase(std::remove_if(all->begin(), all->end(), expired), all->end());
  if (record->token_key().empty()) record->set_token_key(command.token_key());
  record->set_revision(now.value());
  if (command.has_rules()) {
    *record->mutable_rules() = command.rules();
    record->set_has_removed_user(true);
    return absl::OkStatus();
  }
  if (!command.has_change()) return Redeem(command.invitation(), record);
  if (command.change().has_invite_seconds()) return Invite(command, now, record);
  v1::ChangeAccessRequest change = command.change();
  if (!command.version_11()) {
    if (absl::Status valid = CheckBeforeVersion11(change); !valid.ok()) return valid;
    if (change.has_set_user()) change.mutable_set_user()->clear_etcd_keyspace();
  }
  if (!command.version_18()) DropVersion18Fields(&change);
  if (command.version_18() && !HasPreviousPassword(command, *record))
    return absl::AbortedError("the password was changed concurrently");
  if (change.has_set_user()) AssignUserId(command, now, *record, change.mutable_set_user());
  if (command.version_15() && change.has_remove_user()) record->set_has_removed_user(true);
  return ApplyChange(change, record->mutable_rules());
}

}  // namespace

bool NeedsVersion18(const AccessCommand& command) {
  const v1::ChangeAccessRequest& change = command.change();
  const v1::Role& role = change.has_grant() ? change.grant() : change.revoke();
  return change.has_set_quota() || change.has_remove_quota() || role.monitor() ||
         !role.range_grants().empty() || !command.previous_password_hash().empty();
}

absl::Status AccessMachine::Load(const RecordReader& reader, Timestamp at) {
  return storage::LoadMessage(reader, kByte, at, &record_);
}

absl::StatusOr<std::string> AccessMachine::Apply(std::string_view command, const Position& position,
                                                 RecordSink* records) {
  AccessCommand parsed;
  if (!parsed.ParseFromString(std::string(command.substr(1))))
    return absl::InvalidArgumentError("access: malformed command");
  AccessRecord next = record_;
  absl::Status status = Execute(parsed, position.timestamp, &next);
  if (!status.ok()) return status;
  std::string bytes = next.SerializeAsString();
  if (bytes.size() > kRecordBytesMax)
    return LimitError("the size of all users and roles", kRecordBytesMax, bytes.size(), "bytes");
  records->Put(std::string(1, kByte), bytes);
  record_ = std::move(next);
  return std::string();
}

}  // namespace kvd::acl
