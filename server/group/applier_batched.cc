// Applies an entry with several writes, in two passes. The first does all reads and changes
// nothing, so it can wait for the disk and take several turns. The second cannot fail, and adds all
// writes to one write batch.
#include <algorithm>
#include <string_view>
#include <utility>

#include "proto/foundation/base/check.h"
#include "proto/foundation/base/fault_point.h"
#include "proto/foundation/base/prefetch.h"
#include "server/group/applier.h"
#include "server/group/command_proposal.h"

namespace kvd::shard {
namespace {

// Overlaps the processor's cache misses on the rows that writes will replace.
class RowPrefetcher {
 public:
  explicit RowPrefetcher(const storage::RowCache* rows) : rows_(*rows) {}

  void Add(const Command& write) {
    if (rows_.rows().empty() || write.operations.empty()) return;
    const std::string& key = write.operations.front().key;
    if (key.size() > kKeyBytes) return;
    keys_[count_] = {copies_[count_], key.copy(copies_[count_], kKeyBytes)};
    if (++count_ == kKeys) Flush();
  }
  void Flush() { rows_.Prefetch({keys_, std::exchange(count_, 0)}); }

 private:
  static constexpr size_t kKeys = storage::RowCache::kPrefetchKeys;
  static constexpr size_t kKeyBytes = 128;

  const storage::RowCache& rows_;
  char copies_[kKeys][kKeyBytes];
  std::string_view keys_[kKeys];
  size_t count_ = 0;
};

void RemovePrechecks(Command* write) {
  for (Condition& condition : write->conditions) condition.prechecked = false;
  for (Operation& op : write->operations) op.prechecked = false;
}

}  // namespace

absl::Status Applier::ApplyBatched(const raft::ApplyItem& item,
                                   std::unique_ptr<storage::WriteBatch>& batch) {
  if (plans_.empty() || planned_ != item.entry->index) {
    absl::Status listed = ListPlans(*item.entry, batch);
    if (!listed.ok()) return listed;
  }
  if (!plans_.empty()) {
    absl::Status read =
        replica_.RunExecutor({Timestamp(), item.entry->term, *batch},
                             [this](Executor& executor) { return AdvancePlans(executor); });
    if (!read.ok() || !plans_.back().complete) return read;
  }
  NoteApplied(*item.entry);
  uint32_t writes = replica_.RunExecutor(
      {Timestamp(), item.entry->term, *batch},
      [&](Executor& executor) { return CommitBatched(item, std::exchange(plans_, {}), executor); });
  KVD_CHECK(writes > 0);
  replica_.requests += writes;
  joined_writes_ += writes - 1;
  return absl::OkStatus();
}

absl::Status Applier::ListPlans(const raft::Entry& entry,
                                std::unique_ptr<storage::WriteBatch>& batch) {
  plans_.clear();
  planned_ = entry.index;
  Command write;
  Timestamp timestamp = replica_.meta.clock;
  std::string_view rest = entry.data;
  bool reads_unwritten = false;
  RowPrefetcher rows(&replica_.row_cache);
  for (uint32_t position = 0; !rest.empty(); ++position) {
    PrefetchBytes(rest.data(), std::min<size_t>(rest.size(), 1024));
    if (!TakeBatched(&rest, &write)) return DecodeCommandAt(entry.data, position).status();
    write.timestamp = timestamp = std::max(write.timestamp, timestamp + 1);
    if (replica_.options.ignores_prechecks) RemovePrechecks(&write);
    rows.Add(write);
    if (!handlers_->writes.Reads(write)) continue;
    reads_unwritten = reads_unwritten || replica_.touched.MayHaveKeyOf(write);
    plans_.push_back({position, std::exchange(write, {})});
  }
  rows.Flush();
  return replica_.unwritten && reads_unwritten ? WriteBatch(batch) : absl::OkStatus();
}

absl::Status Applier::AdvancePlans(Executor& executor) {
  const Attempt* attempt = Attempt::Current();
  absl::Status read;
  // Continues after a miss, so that the missing values are fetched together.
  for (PlannedWrite& one : plans_) {
    if (one.complete) continue;
    one.plan = {};
    read.Update(executor.PlanWrite(one.command, one.command.timestamp, &one.plan));
    one.complete = read.ok() && !Attempt::HasMissed();
    if (attempt != nullptr && attempt->bytes() >= replica_.options.apply_read_bytes_max) break;
  }
  return read;
}

uint32_t Applier::CommitBatched(const raft::ApplyItem& item, std::list<PlannedWrite> plans,
                                Executor& executor) {
  Command write;
  raft::Proposal* proposal = item.proposal;
  uint32_t position = 0;
  for (std::string_view rest = item.entry->data; !rest.empty(); ++position) {
    if (position > 0) KVD_FAULT_POINT(kBetweenWrites);
    KVD_CHECK(TakeBatched(&rest, &write));
    Timestamp timestamp = std::max(write.timestamp, replica_.meta.clock + 1);
    bool planned = !plans.empty() && plans.front().position == position;
    // The first pass has read everything, for the timestamp that the write now gets.
    KVD_CHECK(!planned || (plans.front().complete && plans.front().command.timestamp == timestamp));
    CommandResult result = planned ? executor.CommitWrite(write, timestamp, &plans.front().plan)
                                   : executor.WriteBlind(write, timestamp);
    if (planned) plans.pop_front();
    replica_.meta.clock = result.applied_at = timestamp;
    replica_.touched.Add(write);
    result.index = item.entry->index;
    result.position = position;
    if (replica_.events.on_applied) replica_.events.on_applied(*item.entry, result);
    if (item.proposal == nullptr) continue;
    KVD_CHECK(proposal != nullptr);
    static_cast<CommandProposal*>(proposal)->result = std::move(result);
    proposal = proposal->next;
  }
  KVD_CHECK(proposal == nullptr && plans.empty());
  return position;
}

}  // namespace kvd::shard
