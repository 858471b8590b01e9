#include "server/controller/records/access_role.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "mapreduce/messages/messages.h"
#include "proto/foundation/names/user_names.h"
#include "proto/types/error.h"
#include "server/auth/secrets.h"

namespace kvd::node {
namespace {

// A store that runs has polled several times within this time.
constexpr Duration kPollSilenceMax = std::chrono::seconds(2);
constexpr Duration kJobCheckInterval = milliseconds(400);

wire::StoreResponse Wrapped(const wire::AccessResponse& answer) {
  wire::StoreResponse response;
  response.set_access(answer.SerializeAsString());
  return response;
}

// Without authentication, stores still refuse the etcd login of a user who has another keyspace.
bool AffectsRequests(const wire::AccessRecord& record) {
  auto has_keyspace = [](const auto& user) { return !user.etcd_keyspace().empty(); };
  const auto& users = record.rules().users();
  return record.rules().enabled() || std::any_of(users.begin(), users.end(), has_keyspace);
}

}  // namespace

std::string LostPermissionReason(const std::string& user) {
  return absl::StrCat("user ", user, " has lost a right that the job needs");
}

uint64_t ByteRateOf(const acl::AccessMachine* machine, const std::string& submitter) {
  if (!machine->record().rules().enabled()) return 0;
  const std::string name = NameOfOwner(submitter);
  for (const v1::User& user : machine->record().rules().users()) {
    if (user.name() == name) return user.bytes_per_second();
  }
  return 0;
}

void AccessRole::Tick() {
  log_.Tick();
  if (!group_->ready() || !machine_->record().rules().enabled() || loop_->Now() < next_job_check_)
    return;
  next_job_check_ = loop_->Now() + kJobCheckInterval;
  CancelJobsWithoutRights();
}

void AccessRole::Handle(const std::string& request, const StoreDone& done) {
  wire::AccessRequest parsed;
  if (!parsed.ParseFromString(request))
    return done(absl::InvalidArgumentError("access: malformed"));
  if (!parsed.has_command()) return Read(parsed, done);
  parsed.mutable_command()->set_version_11(cluster_->identity().version >=
                                           kKeyspacesClusterVersion);
  parsed.mutable_command()->set_version_15(cluster_->identity().version >= kUserIdClusterVersion);
  if (!parsed.command().version_11() &&
      !parsed.command().change().set_user().etcd_keyspace().empty())
    return done(absl::FailedPreconditionError(
        "etcd_keyspace needs cluster version 11: upgrade all stores"));
  // The version of a new cluster rises within seconds.
  auto supported = [this, needs = acl::NeedsVersion18(parsed.command())] {
    return CheckClusterVersion("this change needs", needs ? kQuotaClusterVersion : 0,
                               cluster_->identity().version);
  };
  log_.Await(std::chrono::seconds(3), supported,
             [this, command = parsed.command(), done](const absl::Status& status) mutable {
               if (!status.ok()) return done(status);
               command.set_version_18(cluster_->identity().version >= kQuotaClusterVersion);
               Change(command, done);
             });
}

void AccessRole::Read(const wire::AccessRequest& request, const StoreDone& done) {
  StoreId store(request.store_id());
  if (cluster_->FindStore(store) != nullptr)
    polls_[store] = {loop_->Now(), request.revision(), request.requires_tls()};
  // A deposed leader would keep revoked rights in force.
  log_.Confirm([this, request, done](const absl::Status& leads) {
    if (!leads.ok()) return done(leads);
    wire::AccessResponse answer;
    answer.set_now_ms(MillisOf(group_->timestamps().Now()));
    if (!request.has_revision() || request.revision() != machine_->record().revision())
      *answer.mutable_record() = machine_->record();
    done(Wrapped(answer));
  });
}

std::vector<uint64_t> AccessRole::StoresWithout(
    const std::function<bool(const Poll&)>& good) const {
  std::vector<uint64_t> stores;
  for (const auto& [id, store] : cluster_->stores()) {
    if (store.state == shardctrler::StoreState::kGone) continue;
    auto poll = polls_.find(id);
    bool heard = poll != polls_.end() && loop_->Now() - poll->second.at < kPollSilenceMax;
    if (!heard || !good(poll->second)) stores.push_back(id.value());
  }
  return stores;
}

void AccessRole::Change(const wire::AccessCommand& command, const StoreDone& done) {
  // Without TLS a store can't tell other stores from clients.
  auto possible = [this,
                   enables = command.change().enable() ||
                             (command.rules().enabled() && !machine_->record().rules().enabled())] {
    auto plain = StoresWithout([](const Poll& poll) { return poll.requires_tls; });
    if (!enables || plain.empty()) return absl::OkStatus();
    return absl::FailedPreconditionError(
        absl::StrCat("authentication requires every store to run with --tls-dir and --tls-mode "
                     "require; these stores are down or do not: ",
                     absl::StrJoin(plain, ", ")));
  };
  log_.Await(kPollSilenceMax, possible, [this, command, done](const absl::Status& status) {
    if (!status.ok()) return done(status);
    bool quotas = command.change().has_set_quota() || command.change().has_remove_quota();
    bool affected = quotas || AffectsRequests(machine_->record());
    log_.Propose(acl::AccessMachine::kByte + command.SerializeAsString(),
                 [this, affected, quotas, done](const absl::Status& applied) {
                   if (!applied.ok()) return done(applied);
                   affected || AffectsRequests(machine_->record()) ? AwaitStores(quotas, done)
                                                                   : done(Wrapped({}));
                 });
  });
}

std::vector<uint64_t> AccessRole::StoresWithOldQuotas(uint64_t revision) const {
  std::vector<uint64_t> stores;
  for (const auto& [id, store] : cluster_->stores()) {
    bool current = quota_revisions_.contains(id) && quota_revisions_.at(id) >= revision;
    if (!current && store.state != shardctrler::StoreState::kGone) stores.push_back(id.value());
  }
  return stores;
}

void AccessRole::AwaitStores(bool quotas, const StoreDone& done) {
  auto behind = [this, quotas, revision = machine_->record().revision()] {
    if (quotas) return StoresWithOldQuotas(revision);
    return StoresWithout([revision](const Poll& poll) { return poll.revision >= revision; });
  };
  auto everywhere = [behind] {
    return behind().empty() ? absl::OkStatus() : absl::UnavailableError("stores are behind");
  };
  log_.Await(kPollSilenceMax, everywhere, [behind, done](const absl::Status&) {
    wire::AccessResponse answer;
    for (uint64_t store : behind()) answer.add_stores_behind(store);
    done(Wrapped(answer));
  });
}

void AccessRole::CheckInvitation(const wire::JoinStoreRequest& join, const MachineLog::Done& done) {
  for (const auto& [id, store] : cluster_->stores()) {
    if (store.state != shardctrler::StoreState::kGone && store.address == join.address())
      return done(absl::OkStatus());
  }
  if (join.invitation().empty()) {
    return done(
        absl::PermissionDeniedError("a new store needs a join token: save the output of kvctl "
                                    "store join-token, and pass the file with --join-token-file"));
  }
  wire::AccessCommand command;
  command.mutable_invitation()->set_hash(acl::Sha256(join.invitation()));
  command.mutable_invitation()->set_join_nonce(join.join_nonce());
  log_.Propose(acl::AccessMachine::kByte + command.SerializeAsString(), done);
}

void AccessRole::CancelJobsWithoutRights() {
  if (rules_ == nullptr || rules_->revision() != machine_->record().revision())
    rules_ = std::make_unique<acl::Rules>(machine_->record());
  for (const auto& [id, entry] : jobs_->state().jobs()) {
    if (IsOver(entry.job.state) || entry.spec->submitter.empty()) continue;
    const acl::Rights* user = rules_->Find(NameOfOwner(entry.spec->submitter));
    v1::JobSpec spec = jobs::ToMessage(*entry.spec);
    if (user != nullptr && user->id() == spec.submitter_id() && user->Check(acl::NeedOf(spec)).ok())
      continue;
    wire::StoreRequest cancel;
    cancel.mutable_cancel_job()->set_job_id(id.value());
    cancel.mutable_cancel_job()->set_reason(LostPermissionReason(spec.submitter()));
    jobs_->Handle(cancel, [](const auto&) {});
  }
}

}  // namespace kvd::node
