#include "server/group/apply/executor.h"

#include <algorithm>
#include <charconv>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/check.h"
#include "proto/foundation/base/fault_point.h"
#include "proto/foundation/base/limits.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/codec.h"
#include "proto/foundation/encoding/crc32c.h"
#include "proto/foundation/runtime/attempt.h"
#include "proto/types/error.h"
#include "server/group/apply/version_lifetime.h"
#include "server/group/state/ordered_key.h"
#include "server/group/state/transaction_codec.h"
#include "server/storage/mvcc/cached_get.h"

namespace kvd::shard {

using storage::StoredVersion;
using storage::VersionKind;

namespace {

// Flags of an outcome.
constexpr uint8_t kOtherwise = 1;
constexpr uint8_t kMore = 2;
constexpr uint8_t kSeveralGroups = 4;
constexpr uint8_t kWrites = 8;

std::optional<int64_t> ParseInteger(std::string_view text) {
  int64_t n = 0;
  auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), n);
  if (error != std::errc() || end != text.data() + text.size()) return std::nullopt;
  return n;
}

Timestamp PutTimestampOf(const StoredVersion& stored) {
  return stored.version.put_at ? stored.version.put_at : stored.timestamp;
}

}  // namespace

bool Satisfies(const std::optional<StoredVersion>& found, const Condition& condition) {
  switch (condition.test) {
    case Condition::Test::kValueEquals: return found && found->version.value == condition.value;
    case Condition::Test::kVersionEquals: return found && found->timestamp == condition.version;
    case Condition::Test::kAbsent: return !found;
    case Condition::Test::kPresent: return found.has_value();
    case Condition::Test::kPutVersionEquals:
      return found && PutTimestampOf(*found) == condition.version;
    case Condition::Test::kUnchanged:
    case Condition::Test::kChanged: break;
  }
  return false;
}

std::string Executor::Outcome::Encode() const {
  std::string out;
  Writer w(&out);
  w.Byte(static_cast<uint8_t>((otherwise ? kOtherwise : 0) | (more ? kMore : 0) |
                              (several_groups ? kSeveralGroups : 0) | (writes ? kWrites : 0)));
  w.Byte(static_cast<uint8_t>(failure));
  w.Varint(failed_condition);
  w.Varint(current_version);
  w.Varint(deleted);
  w.Bytes(resume_key);
  if (several_groups) EncodeResults(w, items);
  return out;
}

bool Executor::Outcome::Decode(std::string_view bytes, Outcome* out) {
  Reader r(bytes);
  uint8_t flags = r.Byte();
  out->otherwise = (flags & kOtherwise) != 0;
  out->more = (flags & kMore) != 0;
  out->several_groups = (flags & kSeveralGroups) != 0;
  out->writes = (flags & kWrites) != 0;
  out->failure = static_cast<WriteFailure>(r.Byte());
  out->failed_condition = static_cast<uint32_t>(r.Varint());
  out->current_version = r.Id<Timestamp>();
  out->deleted = r.Varint();
  out->resume_key = r.Bytes();
  if (out->several_groups) out->items = DecodeResults(r);
  return r.Done();
}

absl::Status Executor::FailureStatus(WriteFailure failure, const std::string& key) {
  switch (failure) {
    case WriteFailure::kNone: return absl::OkStatus();
    case WriteFailure::kNotANumber:
      return absl::FailedPreconditionError(
          absl::StrCat("the value of key ", Printable(key), " is not a decimal 64-bit integer"));
    case WriteFailure::kOverflow:
      return absl::OutOfRangeError(
          absl::StrCat("incrementing key ", Printable(key), " would overflow the 64-bit range"));
    case WriteFailure::kTooLarge:
      return absl::OutOfRangeError(absl::StrCat("the value of key ", Printable(key),
                                                " would exceed the limit of ", kValueBytesMax,
                                                " bytes"));
    case WriteFailure::kTtlTooLong:
      return absl::OutOfRangeError(absl::StrCat(
          "the TTL of key ", Printable(key), " would exceed the limit of ", kTtlMillisMax, " ms"));
  }
  return absl::InternalError("unknown outcome");
}

absl::Status Executor::CheckSession(const Command& command) const {
  if (!command.writer || command.token >= meta_->floor) return absl::OkStatus();
  return SessionExpiredError(meta_->floor, meta_->clock);
}

absl::Status Executor::CheckOwner(const Command& command) const {
  auto check = [&](std::string_view key) {
    if (meta_->shards.Serving(key) != nullptr) return absl::OkStatus();
    return ShardMovedError(
        absl::StrCat("group ", group_.value(), " does not serve key ", Printable(key)));
  };
  absl::Status status;
  for (const Condition& c : command.conditions) {
    status.Update(check(c.key));
    if (c.on_range() && status.ok() && !meta_->shards.ServesRange(c.range()))
      status = check(meta_->shards.ServedStart(c.range()).end);
  }
  for (const Operation& op : command.operations) status.Update(check(op.key));
  for (const Operation& op : command.otherwise) status.Update(check(op.key));
  // As much of a range as is served from its start on: the rest is for the caller to go on with.
  if (command.kind == CommandKind::kDeleteRange) status.Update(check(command.range.start));
  return status;
}

absl::Status Executor::CheckTransactions(const Command& command) const {
  const TransactionTable& transactions = meta_->transactions;
  if (transactions.parts().empty()) return absl::OkStatus();
  absl::Status status;
  auto note = [&status](std::string_view key, bool locked) {
    if (locked) status.Update(LockedError(key));
  };
  for (const Condition& c : command.conditions) {
    note(c.key, c.on_range() ? transactions.MustWait(c.range(), kTimestampMax)
                             : transactions.MustWait(c.key, kTimestampMax));
  }
  for (const auto* operations : {&command.operations, &command.otherwise}) {
    for (const Operation& op : *operations) note(op.key, transactions.IsLocked(op.key));
  }
  if (command.kind == CommandKind::kDeleteRange)
    note(command.range.start, transactions.HasLocksIn(meta_->shards.ServedStart(command.range)));
  return status;
}

absl::Status Executor::CheckOrderedPut(const Command& command, const Operation& op) const {
  const KeyRange keys = OrderedKeysFrom(op.key, command.timestamp);
  if (meta_->transactions.HasRangeLocksIn(keys)) return LockedError(keys.start);
  if (meta_->shards.ServesRange(keys)) return absl::OkStatus();
  return BusyError(
      absl::StrCat("an ordered put needs all keys from ", Printable(keys.start), " to ",
                   Printable(keys.end), " in one group: move or merge their shards"),
      50);
}

absl::Status Executor::CheckLocks(const Command& command) const {
  absl::Status status = CheckTransactions(command);
  for (const auto* operations : {&command.operations, &command.otherwise}) {
    for (const Operation& op : *operations) {
      if (op.ordered && status.ok()) status = CheckOrderedPut(command, op);
    }
  }
  if (!status.ok() || !meta_->outputs.locks()) return status;
  auto note = [&status](std::string_view key, const OutputRecord* lock) {
    if (lock == nullptr) return;
    if (lock->owner.bulk()) {
      return status.Update(
          BusyError(absl::StrCat(NameOf(lock->owner), " has locked key ", Printable(key)), 10));
    }
    status.Update(ConflictError(
        key, absl::StrCat("the output of job ", lock->owner.job, " is being published there")));
  };
  for (const Condition& c : command.conditions) note(c.key, meta_->outputs.LockOn(c.range()));
  for (const auto* operations : {&command.operations, &command.otherwise}) {
    for (const Operation& op : *operations) {
      note(op.key, op.ordered ? meta_->outputs.LockOn(OrderedKeysFrom(op.key, command.timestamp))
                              : meta_->outputs.LockOn(op.key));
    }
  }
  if (command.kind == CommandKind::kDeleteRange)
    note(command.range.start, meta_->outputs.LockOn(meta_->shards.ServedStart(command.range)));
  return status;
}

absl::StatusOr<std::optional<CommandResult>> Executor::FindDuplicate(const Command& command) {
  if (!command.writer) return std::nullopt;
  if (absl::Status session = CheckSession(command); !session.ok())
    return std::optional(CommandResult{.status = std::move(session)});
  if (writers_->IsNew(command.writer, command.token)) return std::nullopt;
  auto found = [&] {
    if (Timestamp applied = writers_->AppliedAt(command.writer, command.token)) {
      auto listed = reader_.FindWriter(command.PrimaryKey(), applied - 1, command.writer);
      // The listed attempt may have left no version on this key.
      if (!listed.ok() || listed->has_value()) return listed;
    }
    return reader_.FindWriter(command.PrimaryKey(), command.token, command.writer);
  }();
  if (!found.ok()) return found.status();
  if (!found->has_value()) return std::nullopt;
  auto result = ResultOf(command, **found);
  if (!result.ok()) return result.status();
  return std::optional(*std::move(result));
}

// What the command answered when it was applied: told by its primary's version and, for the other
// keys, by what it left on them at the same timestamp.
absl::StatusOr<CommandResult> Executor::ResultOf(const Command& command,
                                                 const StoredVersion& primary) {
  KVD_FAULT_POINT(kDuplicateFound);
  Outcome outcome;
  if (!primary.version.outcome.empty() && !Outcome::Decode(primary.version.outcome, &outcome)) {
    return CorruptionError("a stored outcome is malformed", command.PrimaryKey());
  }
  CommandResult result;
  result.duplicate = true;
  result.earlier_attempt = primary.timestamp;
  result.status = FailureStatus(outcome.failure, command.PrimaryKey());
  result.conditions_held = !outcome.otherwise;
  result.failed_condition = outcome.failed_condition;
  result.current_version = outcome.current_version;
  result.deleted = outcome.deleted;
  result.more = outcome.more;
  result.resume_key = outcome.resume_key;
  if (outcome.several_groups) {
    result.several_groups = true;
    result.items = outcome.items;
    if (outcome.writes) result.version = primary.timestamp;
    return result;
  }
  // The keys that the earlier attempt wrote may all have moved to other groups since.
  const TransactionVote& others = command.transaction->others;
  if (result.status.ok() && (outcome.otherwise ? others.otherwise : others.operations).writes)
    result.version = primary.timestamp;
  for (const Operation& op : outcome.otherwise ? command.otherwise : command.operations) {
    OperationResult item;
    if (op.ordered && result.status.ok()) result.version = primary.timestamp;
    auto left = reader_.At(op.key, primary.timestamp);
    if (!left.ok()) return left.status();
    if (left->has_value() && (*left)->version.kind != VersionKind::kOutcome) {
      const auto& version = (*left)->version;
      result.version = primary.timestamp;
      item.existed = version.kind == VersionKind::kTombstone || op.changes_ttl();
      if (!op.changes_ttl()) item.length = version.value.size();
      if (op.type == Operation::Type::kIncrement) {
        item.counter = ParseInteger(version.value).value_or(0);
      }
    }
    result.items.push_back(item);
  }
  return result;
}

// The leader raises `since` so that the change log normally covers it. The engine has the same
// changes: it is read only for the entries around a restart, a snapshot or a burst of writes.
absl::Status Executor::ForEachChanged(const KeyRange& range, Timestamp since,
                                      ChangedKey changed) const {
  if (since >= meta_->clock) return absl::OkStatus();
  const ChangeLog& log = recent_->changes();
  if (since < log.since()) return ScanChanges(*view_, group_, range, since, {}, changed).status();
  for (auto change = log.From(since + 1); change != log.changes().end(); ++change) {
    if (range.Contains(change->key) && !changed(std::string(change->key))) break;
  }
  return absl::OkStatus();
}

absl::StatusOr<bool> Executor::HasChanged(const KeyRange& range, Timestamp since) const {
  bool found = false;
  absl::Status read = ForEachChanged(range, since, [&found](const std::string&) {
    found = true;
    return false;
  });
  if (!read.ok()) return read;
  return found;
}

// The same keys are often compared again, and read on the leader.
absl::StatusOr<std::optional<StoredVersion>> Executor::Get(const std::string& key,
                                                           Timestamp timestamp) const {
  return storage::GetThrough(rows_, reader_, key, timestamp, /*newest=*/true, /*counts=*/false);
}

absl::StatusOr<bool> Executor::Holds(const Condition& condition, Timestamp at,
                                     Timestamp* current) const {
  if (condition.on_range()) {
    // Which change is found first differs between replicas: none is told.
    *current = Timestamp();
    if (condition.test == Condition::Test::kChanged) return false;
    // What has changed may be forgotten.
    if (condition.version < meta_->floor) return false;
    auto changed = HasChanged(condition.range(), condition.version);
    if (!changed.ok()) return changed.status();
    return !*changed;
  }
  auto found = Get(condition.key, at);
  if (!found.ok()) return found.status();
  *current = found->has_value() ? (*found)->timestamp : Timestamp();
  return Satisfies(*found, condition);
}

absl::Status Executor::Evaluate(const Command& command, Timestamp timestamp,
                                Outcome* outcome) const {
  for (size_t i = 0; i < command.conditions.size() && !outcome->otherwise; ++i) {
    if (command.conditions[i].prechecked) continue;
    auto holds = Holds(command.conditions[i], timestamp, &outcome->current_version);
    if (!holds.ok()) return holds.status();
    if (*holds) continue;
    outcome->otherwise = true;
    outcome->failed_condition = static_cast<uint32_t>(i);
  }
  if (!outcome->otherwise) outcome->current_version = Timestamp();
  return absl::OkStatus();
}

// By the expiring clock if the command carries it, else by timestamps: which of them holds is up to
// the entry, so that all replicas agree while the cluster's version rises.
Timestamp Executor::ExpiryFor(const Command& command, uint64_t ttl_ms, Timestamp timestamp) const {
  if (ttl_ms == 0) return Timestamp();
  if (command.expiring_ms == 0) return timestamp + (ttl_ms << kTimestampCounterBits);
  // A new leader's clock may be behind by as much as clocks can't be compared.
  return ExpiryAt(std::max(command.expiring_ms, meta_->expiring.millis) + ttl_ms);
}

WriteFailure Executor::PlanTtl(const Command& command, const Operation& op, Timestamp timestamp,
                               Planned* plan) const {
  uint64_t ttl_ms = op.ttl_ms;
  if (op.type == Operation::Type::kExtendTtl) {
    if (!plan->expiry) return WriteFailure::kNone;
    ttl_ms += RemainingMillis(plan->expiry, std::max(command.expiring_ms, meta_->expiring.millis),
                              timestamp);
    if (ttl_ms > kTtlMillisMax) return WriteFailure::kTtlTooLong;
  }
  plan->expiry = ExpiryFor(command, ttl_ms, timestamp);
  return WriteFailure::kNone;
}

absl::StatusOr<WriteFailure> Executor::Plan(const Command& command, const Operation& op,
                                            Timestamp timestamp, std::vector<Planned>* planned,
                                            OperationResult* result) const {
  Planned plan;
  plan.key = op.ordered ? CompleteOrderedKey(op.key, timestamp) : op.key;
  bool put = op.type == Operation::Type::kPut;
  if (put) {
    plan.given = &op.value;
    plan.crc32c = op.ordered ? ValueChecksum(plan.key, op.value) : op.crc32c;
  }
  if (op.prechecked) {
    result->existed = true;
    plan.kind = VersionKind::kTombstone;
    planned->push_back(std::move(plan));
    return WriteFailure::kNone;
  }
  if (!op.reads()) {
    plan.expiry = ExpiryFor(command, op.ttl_ms, timestamp);
    plan.leased = op.leased;
    planned->push_back(std::move(plan));
    return WriteFailure::kNone;
  }
  auto found = Get(op.key, timestamp);
  if (!found.ok()) return found.status();
  bool exists = found->has_value();
  if (op.type == Operation::Type::kDelete || op.changes_ttl()) {
    result->existed = exists;
    if (!exists) return WriteFailure::kNone;
  }
  if (op.type == Operation::Type::kDelete) {
    plan.kind = VersionKind::kTombstone;
    planned->push_back(std::move(plan));
    return WriteFailure::kNone;
  }
  plan.amends = true;
  if (exists) plan.expiry = (*found)->version.expiry;
  if (!exists && op.is_expiring_increment()) plan.expiry = ExpiryFor(command, op.ttl_ms, timestamp);
  if (exists && op.keeps_lifetime) {
    plan.put_at = PutTimestampOf(**found);
    plan.leased = (*found)->version.leased;
  }
  if (put) {
    planned->push_back(std::move(plan));
    return WriteFailure::kNone;
  }
  if (exists) plan.value = (*found)->version.value;
  if (op.changes_ttl()) {
    plan.crc32c = (*found)->version.crc32c;
    return PlanTtl(command, op, timestamp, &planned->emplace_back(std::move(plan)));
  }
  if (op.type == Operation::Type::kAppend) {
    if (plan.value.size() + op.value.size() > kValueBytesMax) return WriteFailure::kTooLarge;
    plan.value += op.value;
    result->length = plan.value.size();
  } else {
    int64_t counter = 0;
    if (exists) {
      auto parsed = ParseInteger(plan.value);
      if (!parsed) return WriteFailure::kNotANumber;
      counter = *parsed;
    }
    if (__builtin_add_overflow(counter, op.delta, &counter)) return WriteFailure::kOverflow;
    result->counter = counter;
    plan.value = std::to_string(counter);
  }
  plan.crc32c = ValueChecksum(op.key, plan.value);
  planned->push_back(std::move(plan));
  return WriteFailure::kNone;
}

absl::StatusOr<BranchVote> Executor::PlanAll(const Command& command,
                                             const std::vector<Operation>& operations,
                                             Timestamp timestamp,
                                             std::vector<Planned>* planned) const {
  BranchVote vote;
  vote.items.reserve(operations.size());
  planned->reserve(operations.size());
  for (const Operation& op : operations) {
    OperationResult item;
    auto failure = Plan(command, op, timestamp, planned, &item);
    if (!failure.ok()) return failure.status();
    vote.items.push_back(item);
    if (*failure == WriteFailure::kNone) continue;
    vote.failure = *failure;
    vote.failed_key = op.key;
    vote.items.clear();
    planned->clear();
    break;
  }
  vote.writes = !planned->empty();
  return vote;
}

storage::Version Executor::VersionOf(Planned* planned, const storage::WriterId& writer) {
  storage::Version version;
  version.kind = planned->kind;
  version.writer = writer;
  version.expiry = planned->expiry;
  version.stamp = planned->stamp;
  version.put_at = planned->put_at;
  version.leased = planned->leased;
  version.crc32c = planned->crc32c;
  version.value = planned->given != nullptr ? *planned->given : planned->value;
  return version;
}

// Leaves the planned versions and, where a later attempt must find it, the outcome.
void Executor::Commit(const Command& command, Timestamp timestamp, std::vector<Planned> planned,
                      const Outcome& outcome) {
  if (command.writer) {
    const std::string& primary = command.PrimaryKey();
    bool has_primary = false;
    for (const Planned& p : planned) has_primary = has_primary || p.key == primary;
    // A first attempt that changes nothing may run again: it was never there.
    if (!has_primary && (!planned.empty() || outcome.writes || command.attempt > 1)) {
      Planned trace;
      trace.key = primary;
      trace.kind = VersionKind::kOutcome;
      planned.push_back(std::move(trace));
      KVD_FAULT_POINT(kOutcomeLeft);
    }
    writers_->Note(command.writer, timestamp);
  }
  bool plain = !outcome.otherwise && outcome.failure == WriteFailure::kNone &&
               command.kind == CommandKind::kWrite;
  std::string told = plain || !command.writer ? "" : outcome.Encode();
  for (Planned& p : planned) {
    storage::Version version = VersionOf(&p, command.writer);
    if (!told.empty() && p.key == command.PrimaryKey()) version.outcome = told;
    PutVersion(p.key, timestamp, version);
  }
}

void Executor::PutVersion(const std::string& key, Timestamp timestamp,
                          const storage::Version& version, bool caches) {
  encoded_.clear();
  storage::AppendEncoded(version, &encoded_);
  std::string_view encoded = encoded_;
  storage::AssignVersionKey(group_, key, timestamp, &version_key_);
  batch_->Put(version_key_, encoded);
  if (Timestamp& purged_at = meta_->etcd.purged_at) purged_at = std::max(purged_at, timestamp);
  if (!recent_->empty()) recent_->Note(key, timestamp);
  const ShardDescriptor* shard = load_ != nullptr ? meta_->shards.At(key) : nullptr;
  if (shard != nullptr) load_->NoteWrite(shard->id, key, key.size() + encoded.size());
  if (usage_ != nullptr)
    usage_->NoteWrite(key, VersionBytes(key, version.value),
                      version.kind == VersionKind::kTombstone);
  // No read sees an outcome.
  if (version.kind != VersionKind::kOutcome) {
    if (version.kind == VersionKind::kTombstone) {
      rows_->Remove(key);
    } else {
      rows_->Replace(key, timestamp, encoded, caches);
    }
    recent_->changes().Note(key, timestamp, encoded);
  } else {
    recent_->outcomes().Note(key, timestamp, encoded);
  }
  if (version.kind == VersionKind::kTombstone) NoteDeath(timestamp);
  if (uint64_t end_ms = EndOf(version.expiry); end_ms != 0) {
    meta_->StoreDue(*batch_, group_, end_ms, key);
  } else if (version.expiry) {
    batch_->Put(ExpiryKey(group_, version.expiry), "");
    ends_by_timestamp_ = true;
    NoteDeath(version.expiry);
  }
}

void Executor::NoteDeath(Timestamp at) {
  first_death_ = std::min(first_death_, at);
  last_death_ = std::max(last_death_, at);
}

}  // namespace kvd::shard
