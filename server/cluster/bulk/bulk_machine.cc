#include "server/cluster/bulk/bulk_machine.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/check.h"
#include "proto/foundation/names/user_names.h"
#include "proto/types/error.h"
#include "server/cluster/bulk/undo_window.h"
#include "server/storage/records/message_record.h"

namespace kvd::node {
namespace {

std::string UndoRecordKey() { return {BulkMachine::kByte}; }
std::string ChangeRecordKey(uint64_t id) { return absl::StrCat(UndoRecordKey(), id); }

void MarkOpened(const BulkCommand::Opened& opened, BulkRecord* record) {
  *record->mutable_parts() = opened.parts();
  for (const BulkPart& part : opened.parts())
    record->set_opened(std::max(record->opened(), part.token()));
  record->set_phase(record->commit_requested() ? BulkRecord::LOCKING : BulkRecord::STAGING);
}

void AddCollections(const BulkCommand& command, BulkRecord* record) {
  std::set<std::string_view> known(record->collections().begin(), record->collections().end());
  size_t bytes = 0;
  for (std::string_view prefix : known) bytes += prefix.size();
  for (const std::string& prefix : command.collections()) {
    if (bytes >= kChangeCollectionBytesMax || !known.insert(prefix).second) continue;
    record->add_collections(prefix);
    bytes += prefix.size();
  }
}

void MarkPublished(BulkRecord* record) {
  auto committed = [record](const BulkPart& target) {
    return std::ranges::any_of(
        record->parts(), [&target](const BulkPart& part) { return IsSamePart(part, target); });
  };
  auto* targets = record->mutable_targets();
  targets->erase(std::remove_if(targets->begin(), targets->end(), committed), targets->end());
  record->clear_parts();
  record->clear_collections();
  record->set_phase(BulkRecord::COMMITTED);
}

void MarkCancelled(const std::string& reason, BulkRecord* record) {
  record->clear_parts();
  record->clear_collections();
  record->set_reason(reason);
  record->set_phase(BulkRecord::CANCELLED);
}

bool Fits(const BulkCommand& command, const BulkRecord& record) {
  bool current = command.attempt() == record.attempt();
  switch (command.command_case()) {
    case BulkCommand::kOpened: return current && record.phase() == BulkRecord::OPENING;
    case BulkCommand::kCommit:
      return command.commit().round() == record.round() && record.phase() == BulkRecord::STAGING;
    case BulkCommand::kReopen: return current && IsUndecided(record);
    case BulkCommand::kDecide:
      return current && record.phase() == BulkRecord::LOCKING &&
             record.has_job() != command.job_decision().empty();
    case BulkCommand::kPublished: return record.phase() == BulkRecord::DECIDED;
    case BulkCommand::kNoteCollections:
    case BulkCommand::kCancel:
    case BulkCommand::kRecovered: return IsUndecided(record);
    case BulkCommand::kCleaned: return record.phase() >= BulkRecord::COMMITTED;
    default: return false;
  }
}

// Whether the begin command replaces the change: both are outputs of the same job.
bool Supersedes(const BulkCommand& begin, const BulkRecord& record,
                const shardctrler::State& cluster) {
  return begin.has_job() && begin.job().job_id() == record.job().job_id() && IsUndecided(record) &&
         !IsInDoubt(record, cluster);
}

}  // namespace

absl::Status BulkMachine::Load(const RecordReader& reader, Timestamp at) {
  changes_.clear();
  active_.clear();
  by_request_.clear();
  clean_.clear();
  absl::Status status = storage::LoadMessage(reader, kByte, at, &undo_);
  auto load = [this, &status](const std::string&, std::string_view value) {
    BulkRecord record;
    if (!record.ParseFromString(std::string(value))) {
      status = absl::DataLossError("the record of a bulk change is malformed");
      return false;
    }
    uint64_t id = record.change_id();
    if (IsClean(record)) {
      clean_.emplace(record.changed(), id);
    } else {
      active_.insert(id);
    }
    by_request_[record.request().request_id()] = id;
    changes_[id] = std::move(record);
    return true;
  };
  absl::Status scanned =
      reader.ScanRecords({ChangeRecordKey(0), PrefixEnd(UndoRecordKey())}, at, load);
  return scanned.ok() ? status : scanned;
}

const BulkRecord* BulkMachine::Find(uint64_t change_id) const {
  auto it = changes_.find(change_id);
  return it != changes_.end() ? &it->second : nullptr;
}

const BulkRecord* BulkMachine::FindByRequest(uint64_t request_id) const {
  auto it = by_request_.find(request_id);
  return it != by_request_.end() ? Find(it->second) : nullptr;
}

const BulkRecord* BulkMachine::FindByJob(uint64_t job_id, Timestamp submitted) const {
  for (auto it = changes_.rbegin(); it != changes_.rend(); ++it) {
    const BulkRecord& record = it->second;
    if (record.job().job_id() == job_id && record.job().submitted() == submitted.value())
      return &record;
  }
  return nullptr;
}

Timestamp BulkMachine::ClosedBelow() const {
  return active_.empty() ? kTimestampMax : Timestamp(changes_.at(*active_.begin()).begun());
}

absl::StatusOr<std::string> BulkMachine::Apply(std::string_view command, const Position& position,
                                               RecordSink* records) {
  BulkCommand parsed;
  if (!parsed.ParseFromString(std::string(command.substr(1))))
    return absl::InvalidArgumentError("bulk: malformed command");
  if (parsed.has_begin()) {
    absl::Status begun = Begin(parsed, position, records);
    if (!begun.ok()) return begun;
    return std::string();
  }
  std::string result;
  if (parsed.open_undo_window()) OpenUndoWindow(position.timestamp, position.timestamp, records);
  if (!parsed.job_decision().empty()) {
    absl::StatusOr<std::string> decided = DecideJob(parsed, position, records);
    if (!decided.ok()) return decided;
    result = *std::move(decided);
  }
  if (!active_.contains(parsed.change_id())) return result;
  BulkRecord& record = changes_.at(parsed.change_id());
  bool was_undecided = IsUndecided(record);
  const uint64_t committed = record.committed();
  const bool was_cancelled = record.phase() == BulkRecord::CANCELLED;
  if (!Update(parsed, position.timestamp, &record)) return result;
  if (!was_undecided) {
    // A decision is final, whatever commands follow it.
    KVD_CHECK(!IsUndecided(record) && record.committed() == committed);
    KVD_CHECK((record.phase() == BulkRecord::CANCELLED) == was_cancelled);
  }
  if (was_undecided && record.phase() == BulkRecord::DECIDED && !record.job().repeated())
    OpenUndoWindow(Timestamp(record.committed()), position.timestamp, records);
  Store(&record, position.timestamp, records);
  return result;
}

void BulkMachine::OpenUndoWindow(Timestamp committed, Timestamp now, RecordSink* records) {
  AddToUndoWindow(committed, cluster_->settings()[shardctrler::Setting::kUndoWindowSeconds], now,
                  &undo_);
  records->Put(UndoRecordKey(), undo_.SerializeAsString());
}

// One entry decides the job and its change, so a job is never cancelled with a published output,
// or done without one.
absl::StatusOr<std::string> BulkMachine::DecideJob(const BulkCommand& command,
                                                   const Position& position, RecordSink* records) {
  const BulkRecord* record = Find(command.change_id());
  if (record == nullptr || !command.has_decide() || !Fits(command, *record) ||
      IsInDoubt(*record, *cluster_))
    return absl::AbortedError("the output's range was unlocked before the decision");
  return jobs_->Apply(command.job_decision(), position, records);
}

void BulkMachine::CancelEarlierOutputs(const BulkCommand& command, Timestamp now,
                                       RecordSink* records) {
  for (uint64_t id : std::set<uint64_t>(active_)) {
    BulkRecord& earlier = changes_.at(id);
    if (!Supersedes(command, earlier, *cluster_)) continue;
    MarkCancelled("the job has begun its output again", &earlier);
    Store(&earlier, now, records);
  }
}

absl::Status BulkMachine::CheckNoOverlap(const BulkCommand& command) const {
  const v1::BeginChangeRequest& request = command.begin();
  for (uint64_t id : active_) {
    const BulkRecord& other = changes_.at(id);
    // The groups order a new change behind one that is decided.
    if (!IsUndecided(other) || Supersedes(command, other, *cluster_)) continue;
    for (const v1::ChangeRange& theirs : other.request().ranges()) {
      KeyRange taken = ToKeyRange(theirs.range());
      for (const v1::ChangeRange& ours : request.ranges()) {
        if (!taken.Overlaps(ToKeyRange(ours.range()))) continue;
        return ConflictError(ours.range().start(),
                             absl::StrCat("bulk change ", id, " (", other.request().kind(),
                                          ") is in progress in the range: see kvctl op list"));
      }
    }
  }
  return absl::OkStatus();
}

std::map<std::string, Holding> BulkMachine::Holdings() const {
  std::map<std::string, Holding> held;
  for (uint64_t id : active_) {
    if (!Find(id)->has_job()) ++held[Find(id)->user()].count;
  }
  for (auto& [user, one] : held) {
    one = {HolderOfUser(NameOfOwner(user)), "bulk-changes", one.count,
           ShareOf(kActiveMax, active_.size() - one.count)};
  }
  return held;
}

absl::Status BulkMachine::Begin(const BulkCommand& command, const Position& position,
                                RecordSink* records) {
  const v1::BeginChangeRequest& request = command.begin();
  if (by_request_.contains(request.request_id())) return absl::OkStatus();
  if (cluster_->shards().empty()) return absl::UnavailableError("there is no data group yet");
  if (active_.size() >= kActiveMax)
    return BusyError(absl::StrCat(kActiveMax, " bulk changes are in progress"), 100);
  absl::Status free = CheckNoOverlap(command);
  if (!free.ok()) return free;
  CancelEarlierOutputs(command, position.timestamp, records);
  // All operations are numbered by the entry that begins them.
  uint64_t id = cluster_->ids().operations_from + position.index.value();
  BulkRecord& record = changes_[id];
  record.set_change_id(id);
  *record.mutable_request() = request;
  record.set_user(command.user());
  if (command.has_job()) *record.mutable_job() = command.job();
  record.set_round(1);
  record.set_attempt(position.timestamp.value());
  record.set_begun(position.timestamp.value());
  record.set_recovery_epoch(cluster_->ids().operations_from);
  AddTargets(*cluster_, &record);
  active_.insert(id);
  by_request_[request.request_id()] = id;
  Store(&record, position.timestamp, records);
  return absl::OkStatus();
}

bool BulkMachine::Update(const BulkCommand& command, Timestamp now, BulkRecord* record) const {
  if (!Fits(command, *record) || IsInDoubt(*record, *cluster_) != command.has_recovered())
    return false;
  switch (command.command_case()) {
    case BulkCommand::kOpened: MarkOpened(command.opened(), record); break;
    case BulkCommand::kNoteCollections: AddCollections(command, record); break;
    case BulkCommand::kCommit:
      AddCollections(command, record);
      record->set_commit_requested(true);
      record->set_rows(command.commit().rows());
      record->set_phase(BulkRecord::LOCKING);
      break;
    case BulkCommand::kReopen: Reopen(now, record); break;
    case BulkCommand::kDecide:
      record->set_committed(command.decide());
      record->set_phase(BulkRecord::DECIDED);
      break;
    case BulkCommand::kPublished: MarkPublished(record); break;
    case BulkCommand::kCancel: MarkCancelled(command.cancel(), record); break;
    case BulkCommand::kRecovered: Recover(Timestamp(command.recovered()), record); break;
    default: record->clear_targets(); break;
  }
  return true;
}

// An attempt is in the log before any group hears of it. A late open step of a deposed leader can
// therefore never supersede the attempt that was decided.
void BulkMachine::Reopen(Timestamp now, BulkRecord* record) const {
  bool needs_client = !record->commit_requested() || record->rows() > 0 ||
                      record->request().exclusive() || record->has_job();
  if (record->phase() != BulkRecord::OPENING && needs_client) {
    record->set_round(record->round() + 1);
    record->set_commit_requested(false);
    record->set_rows(0);
  }
  record->set_phase(BulkRecord::OPENING);
  record->set_attempt(now.value());
  record->clear_parts();
  AddTargets(*cluster_, record);
}

void BulkMachine::Recover(Timestamp committed, BulkRecord* record) const {
  AddTargets(*cluster_, record);
  if (!committed) return MarkCancelled("the controller was recovered from a lost majority", record);
  *record->mutable_parts() = record->targets();
  record->set_commit_requested(true);
  record->set_committed(committed.value());
  record->set_phase(BulkRecord::DECIDED);
}

void BulkMachine::Store(BulkRecord* record, Timestamp now, RecordSink* records) {
  record->set_changed(now.value());
  records->Put(ChangeRecordKey(record->change_id()), record->SerializeAsString());
  if (!IsClean(*record)) return;
  active_.erase(record->change_id());
  // The runs of a continuous job would displace the records of all other changes.
  if (record->job().repeated()) return Erase(record->change_id(), records);
  clean_.emplace(record->changed(), record->change_id());
  while (clean_.size() > kCleanMax) Erase(clean_.extract(clean_.begin()).value().second, records);
}

void BulkMachine::Erase(uint64_t change_id, RecordSink* records) {
  by_request_.erase(changes_.at(change_id).request().request_id());
  changes_.erase(change_id);
  records->Delete(ChangeRecordKey(change_id));
}

}  // namespace kvd::node
