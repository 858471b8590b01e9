#include "server/cluster/bulk/bulk_machine.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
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

void MarkPublished(BulkRecord* record) {
  auto committed = [record](const BulkPart& target) {
    return std::ranges::any_of(
        record->parts(), [&target](const BulkPart& part) { return IsSamePart(part, target); });
  };
  auto* targets = record->mutable_targets();
  targets->erase(std::remove_if(targets->begin(), targets->end(), committed), targets->end());
  record->clear_parts();
  record->set_phase(BulkRecord::COMMITTED);
}

void MarkCancelled(const std::string& reason, BulkRecord* record) {
  record->clear_parts();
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
    case BulkCommand::kDecide: return current && record.phase() == BulkRecord::LOCKING;
    case BulkCommand::kPublished: return record.phase() == BulkRecord::DECIDED;
    case BulkCommand::kCancel:
    case BulkCommand::kRecovered: return IsUndecided(record);
    case BulkCommand::kCleaned: return record.phase() >= BulkRecord::COMMITTED;
    default: return false;
  }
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
  if (!active_.contains(parsed.change_id())) return std::string();
  BulkRecord& record = changes_.at(parsed.change_id());
  bool was_undecided = IsUndecided(record);
  if (!Update(parsed, position.timestamp, &record)) return std::string();
  if (was_undecided && record.phase() == BulkRecord::DECIDED) {
    AddToUndoWindow(Timestamp(record.committed()),
                    cluster_->settings()[shardctrler::Setting::kUndoWindowSeconds],
                    position.timestamp, &undo_);
    records->Put(UndoRecordKey(), undo_.SerializeAsString());
  }
  Store(&record, position.timestamp, records);
  return std::string();
}

absl::Status BulkMachine::CheckNoOverlap(const v1::BeginChangeRequest& request) const {
  for (uint64_t id : active_) {
    const BulkRecord& other = changes_.at(id);
    // The groups order a new change behind one that is decided.
    if (!IsUndecided(other)) continue;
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

absl::Status BulkMachine::Begin(const BulkCommand& command, const Position& position,
                                RecordSink* records) {
  const v1::BeginChangeRequest& request = command.begin();
  if (by_request_.contains(request.request_id())) return absl::OkStatus();
  if (cluster_->shards().empty()) return absl::UnavailableError("there is no data group yet");
  if (active_.size() >= kActiveMax)
    return BusyError(absl::StrCat(kActiveMax, " bulk changes are in progress"), 100);
  absl::Status free = CheckNoOverlap(request);
  if (!free.ok()) return free;
  // All operations are numbered by the entry that begins them.
  uint64_t id = cluster_->ids().operations_from + position.index.value();
  BulkRecord& record = changes_[id];
  record.set_change_id(id);
  *record.mutable_request() = request;
  record.set_user(command.user());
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
    case BulkCommand::kCommit:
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
  bool needs_client =
      !record->commit_requested() || record->rows() > 0 || record->request().exclusive();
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
  clean_.emplace(record->changed(), record->change_id());
  Prune(records);
}

void BulkMachine::Prune(RecordSink* records) {
  while (clean_.size() > kCleanMax) {
    uint64_t id = clean_.begin()->second;
    clean_.erase(clean_.begin());
    by_request_.erase(changes_.at(id).request().request_id());
    changes_.erase(id);
    records->Delete(ChangeRecordKey(id));
  }
}

}  // namespace kvd::node
