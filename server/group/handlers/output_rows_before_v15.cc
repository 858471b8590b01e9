#include "server/group/handlers/output_rows_before_v15.h"

#include <optional>
#include <vector>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/fault_point.h"
#include "proto/foundation/base/limits.h"
#include "proto/foundation/encoding/bytes.h"
#include "server/group/handlers/output_handler.h"
#include "server/group/state/output_codec.h"

namespace kvd::shard {
namespace {

// Limits of one entry that turns rows into versions, so that it costs no more than other entries.
constexpr uint32_t kResolvedRowsMax = 1000;
constexpr size_t kResolvedBytesMax = 1 << 20;
// Each may have dead keys to step over.
constexpr size_t kResolvedRangesMax = 16;

// A row carries the job and its partition, for as long as the version lives.
storage::WriterId WriterOf(const OutputOwner& owner, uint32_t partition) {
  return {ClientId(owner.submitted.value()), Sequence(uint64_t{partition} + 1)};
}

// Sets the step's live keys, and ends its range where the step would be full of them. An unreadable
// version leaves the step without a list: applying it then reports the error.
void ListLiveKeys(const storage::MvccReader& reader, KeyRange range, Timestamp at,
                  OutputStep* step) {
  if (!step->range.end.empty()) range.end = step->range.end;
  std::vector<std::string> keys;
  auto list = [&](const std::string& key, Timestamp, const storage::Version&) {
    bool full = keys.size() == std::min(step->limit, kResolvedRowsMax);
    if (full) step->range.end = key;
    if (!full) keys.push_back(key);
    return !full;
  };
  if (reader.Scan({.range = range, .at = at, .fill_cache = false}, list).ok())
    step->rows = EncodeLiveKeys(keys);
}

// Calls `row` as MvccReader::ScanOutput does with versions, but takes the keys that have no staged
// row from `live`. These are reported with timestamp 0 and an empty version.
absl::StatusOr<std::optional<std::string>> ScanListedOutput(const storage::MvccReader& reader,
                                                            const storage::StagedOutput& output,
                                                            const std::vector<std::string>& live,
                                                            const storage::ScanOptions& scan,
                                                            const storage::MvccReader::Row& row) {
  auto listed = std::lower_bound(live.begin(), live.end(), scan.range.start);
  bool more = true;
  auto report_before = [&](const std::string& end) {
    for (; more && listed != live.end() && (end.empty() || *listed < end); ++listed)
      more = row(*listed, Timestamp(), {});
  };
  auto staged = [&](const std::string& key, Timestamp at, const storage::Version& version) {
    report_before(key);
    if (listed != live.end() && *listed == key) ++listed;
    return more = more && row(key, at, version);
  };
  auto scanned = reader.ScanOutput(output, /*versions=*/false, scan, staged);
  if (scanned.ok()) report_before(scan.range.end);
  return scanned;
}

// Whether no other partition has a row for one of the keys.
absl::StatusOr<bool> AreDistinct(const ReplicaState& replica, const OutputStep& step,
                                 absl::Status* refusal) {
  absl::Status unread;
  ForEachOutputRow(step.rows, [&](const OutputRow& row) {
    std::string key = storage::StagedKey(replica.group, row.key, step.token);
    auto bytes = replica.engine->Get(key);
    if (bytes.ok() && bytes->has_value() && !storage::DecodeVersion(**bytes))
      bytes = storage::CheckVersion(key, **bytes);
    if (!bytes.ok()) unread = bytes.status();
    if (!bytes.ok() || !bytes->has_value()) return bytes.ok();
    storage::WriterId writer = storage::DecodeVersion(**bytes)->writer;
    if (writer == WriterOf(step.owner, row.partition)) return true;
    *refusal = absl::AlreadyExistsError(
        absl::StrCat("output of job ", step.owner.job, ": partitions ", writer.sequence.value() - 1,
                     " and ", row.partition, " have a row for key ", Printable(row.key)));
    return false;
  });
  if (!unread.ok()) return unread;
  return refusal->ok();
}

}  // namespace

absl::Status StageRows(const ReplicaState& replica, const OutputStep& step, absl::Status* refusal,
                       storage::WriteBatch& batch) {
  if (step.distinct) {
    auto distinct = AreDistinct(replica, step, refusal);
    if (!distinct.ok() || !*distinct) return distinct.status();
  }
  ForEachOutputRow(step.rows, [&](const OutputRow& row) {
    storage::Version version;
    version.writer = WriterOf(step.owner, row.partition);
    version.crc32c = row.crc32c;
    version.value = row.value;
    batch.Put(storage::StagedKey(replica.group, row.key, step.token), storage::Encode(version));
    return true;
  });
  return absl::OkStatus();
}

void BoundResolve(const ReplicaState& replica, OutputStep* step) {
  if (step->limit == 0) step->limit = replica.options.resolved_rows_max;
  step->rows.clear();
  const OutputRecord* record = replica.meta.outputs.Find(step->owner);
  // A merged output replaces nothing, so no existing version is examined.
  if (record == nullptr || !record->at || record->merge) return;
  std::string start = std::max(record->range.start, record->resolved);
  auto [begin, end] = storage::VersionBounds(replica.group, {start, record->range.end});
  auto it = replica.engine->SeekFirst(
      {.lower = std::move(begin), .upper = std::move(end), .fill_cache = false});
  // Values are read with their keys.
  size_t bytes = 0;
  for (uint32_t looked = 0; looked < replica.options.resolved_keys_max && it->Valid(); ++looked) {
    bytes += it->key().size() + it->value().size();
    it->Next();
    if (bytes >= 4 * kResolvedBytesMax) break;
  }
  if (it->Valid()) {
    std::string key = *storage::UserKeyOf(it->key());
    // A step covers at least one key, however long its history.
    step->range.end = key > start ? key : start + '\0';
  }
  // While entries are being applied, the engine may lack the last writes before the lock.
  if (replica.unwritten || !it->status().ok()) return;
  ListLiveKeys({replica.engine, replica.group}, {start, record->range.end}, record->at, step);
}

absl::Status ResolveRows(ReplicaState& replica, const OutputStep& step, OutputEffect* effect,
                         storage::WriteBatch& batch) {
  const OutputRecord& record = *replica.meta.outputs.Find(step.owner);
  storage::StagedOutput output{record.range, record.token, record.at, record.merge};
  uint32_t limit = step.limit == 0 ? kResolvedRowsMax : std::min(step.limit, kResolvedRowsMax);
  uint32_t rows = 0;
  size_t bytes = 0;
  std::string next;
  struct Resolved {
    std::string key;
    std::string version;
    bool replaced;  // a tombstone
  };
  std::vector<Resolved> resolved;
  auto take = [&](const std::string& key, Timestamp timestamp, const storage::Version& version) {
    if (rows == limit || bytes >= kResolvedBytesMax) {
      next = key;
      return false;
    }
    ++rows;
    storage::Version tombstone;
    tombstone.kind = storage::VersionKind::kTombstone;
    bool replaced = timestamp != record.at;
    std::string encoded = storage::Encode(replaced ? tombstone : version);
    bytes += key.size() + encoded.size();
    resolved.push_back({key, std::move(encoded), replaced});
    return true;
  };
  size_t ranges = 0;
  storage::MvccReader reader(replica.engine, replica.group);
  auto live = DecodeLiveKeys(step.rows);
  const std::string& upto = step.range.end;
  for (const KeyRange& range : record.ranges) {
    if (!next.empty()) break;
    if (!range.end.empty() && range.end <= record.resolved) continue;
    storage::ScanOptions scan;
    scan.range = {std::max(range.start, record.resolved), range.end};
    bool cut = !upto.empty() && (range.end.empty() || upto < range.end);
    if (++ranges > kResolvedRangesMax || (cut && upto <= scan.range.start)) next = scan.range.start;
    if (!next.empty()) break;
    if (cut) scan.range.end = upto;
    scan.at = record.at;
    scan.dead_max = kDeleteRangeDeadKeysMax;
    scan.safe_point = replica.meta.safe_point;
    auto scanned = live ? ScanListedOutput(reader, output, *live, scan, take)
                        : reader.ScanOutput(output, !record.merge, scan, take);
    if (!scanned.ok()) return scanned.status();
    if (scanned->has_value()) next = **scanned;
    if (next.empty() && cut) next = upto;
  }
  // The step is executed again once its data is in memory.
  if (Attempt::HasMissed()) return absl::OkStatus();
  for (const Resolved& row : resolved) {
    batch.Put(storage::VersionKey(replica.group, row.key, record.at), row.version);
    replica.row_cache.Replace(row.key, record.at, row.version);
    if (!replica.recent.empty()) replica.recent.Note(row.key, record.at);
    if (row.replaced) replica.sweeper.NoteDeath(record.at);
  }
  // There may be more of them than are worth keeping.
  if (!resolved.empty()) replica.recent.changes().Skip(record.at);
  KVD_FAULT_POINT(kOutputResolves);
  replica.meta.outputs.Resolve(step.owner, next, effect);
  return absl::OkStatus();
}

bool OutputHandler::Reads(const Command& command) const {
  if (command.output->owner.bulk()) return false;
  return command.output->kind == OutputStepKind::kResolve ||
         (command.output->kind == OutputStepKind::kStage && command.output->distinct);
}

std::optional<Command> OutputHandler::NextTask(Timestamp) {
  const OutputRecord* orphan = replica_.meta.outputs.Orphan();
  if (orphan == nullptr) return std::nullopt;
  Command command{.kind = CommandKind::kOutput};
  command.output->kind = OutputStepKind::kResolve;
  command.output->owner = orphan->owner;
  if (!resolve_look_up_.Try(replica_.loop_disk, [&] { BoundResolve(replica_, &*command.output); }))
    return std::nullopt;
  return command;
}

}  // namespace kvd::shard
