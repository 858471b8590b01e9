#include "server/cluster/replicas/importer.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/fault_point.h"
#include "proto/foundation/encoding/crc32c.h"
#include "proto/types/error.h"

namespace kvd::node {

Importer::~Importer() {
  std::map<Key, Import> imports;
  imports.swap(imports_);
  for (auto& [key, import] : imports) {
    for (Waiter& w : import.waiters) w.done(absl::UnavailableError("the store is stopping"));
  }
}

void Importer::Forget(GroupId group) {
  std::vector<Key> keys;
  for (const auto& [key, import] : imports_) {
    if (key.first == group) keys.push_back(key);
  }
  for (const Key& key : keys) Fail(key, absl::UnavailableError("the replica is being removed"));
}

void Importer::Fail(const Key& key, const absl::Status& status) {
  auto node = imports_.extract(key);
  if (node.empty()) return;
  for (Waiter& w : node.mapped().waiters) w.done(status);
}

void Importer::Pull(shard::DataGroup* group, ShardId shard, OperationId operation, Timestamp at,
                    Done done) {
  Key key(group->group(), shard);
  auto known = imports_.find(key);
  if (known != imports_.end() && known->second.operation != operation) {
    Fail(key, absl::AbortedError("another operation is importing the shard"));
  }
  Import& import = imports_[key];
  if (import.group == nullptr) import.begun = loop_->Now();
  import.group = group;
  import.operation = operation;
  import.waiters.push_back({at, std::move(done), import.bytes});
  if (!import.busy && import.pause == nullptr) Step(key);
}

std::vector<raft::CopyProgress> Importer::Copies() const {
  std::vector<raft::CopyProgress> copies;
  for (const auto& [key, import] : imports_) {
    copies.push_back({.kind = raft::CopyProgress::Kind::kShard,
                      .group = key.first,
                      .shard = key.second,
                      .bytes = import.bytes,
                      .initial_bytes = import.shard_bytes,
                      .total_bytes = import.shard_bytes,
                      .elapsed = loop_->Now() - import.begun});
  }
  return copies;
}

bool Importer::Answer(const Key& key, const shard::ShardDescriptor& shard) {
  Import& import = imports_.at(key);
  std::vector<std::pair<Done, Pulled>> ready;
  std::erase_if(import.waiters, [&](Waiter& w) {
    bool has = w.at ? shard.copied >= w.at : w.round;
    if (has)
      ready.emplace_back(std::move(w.done), Pulled{shard.copied, import.bytes - w.bytes_before});
    return has;
  });
  if (!ready.empty()) KVD_FAULT_POINT(kRoundOver);
  bool waits = !import.waiters.empty();
  if (!waits) imports_.erase(key);
  for (auto& [done, pulled] : ready) done(pulled);
  return waits && imports_.contains(key);
}

void Importer::Step(const Key& key) {
  Import& import = imports_.at(key);
  shard::DataGroup& group = *import.group;
  if (!group.ready())
    return Fail(key, NotLeaderError(key.first, host_->LeaderStore(key.first), ""));
  const shard::ShardTable& table = group.meta().shards;
  auto finished = table.finished().find(key.second);
  const shard::ShardDescriptor* shard = table.Find(key.second);
  if (finished != table.finished().end() && finished->second.operation == import.operation &&
      finished->second.outcome == StepOutcome::kDone && shard != nullptr) {
    // It is served here already: nothing is left to fetch.
    shard::ShardDescriptor complete = *shard;
    complete.copied = kTimestampMax;
    for (Waiter& w : import.waiters) w.round = true;
    (void)Answer(key, complete);
    return;
  }
  if (shard == nullptr || shard->state != ShardState::kImporting ||
      shard->operation != import.operation) {
    return Fail(key, absl::FailedPreconditionError(absl::StrCat(
                         "operation ", import.operation.value(), " is not importing shard ",
                         key.second.value(), " on this store")));
  }
  // The chunk would bypass the SST file, or delay the group's other entries.
  if (group.handlers().shards.imports().IsBehind(key.second)) {
    return PauseImport(key, milliseconds(10));
  }
  // Between rounds.
  if (!shard->copying && !Answer(key, *shard)) return;
  Fetch(key, *shard);
}

void Importer::Fetch(const Key& key, const shard::ShardDescriptor& shard) {
  Import& import = imports_.at(key);
  import.busy = true;
  wire::StoreRequest request;
  auto* fetch = request.mutable_fetch();
  fetch->set_group_id(shard.peer.value());
  fetch->set_shard_id(shard.id.value());
  fetch->set_operation_id(import.operation.value());
  fetch->set_after(shard.copied.value());
  Timestamp upto = shard.copying;
  if (!shard.copying) {
    // The furthest that somebody waits for; as far as can be, if anybody does for that.
    for (Waiter& w : import.waiters) {
      w.round = true;
      upto = std::max(upto, w.at);
    }
    if (std::any_of(import.waiters.begin(), import.waiters.end(),
                    [](const Waiter& w) { return !w.at; })) {
      upto = Timestamp();
    }
  }
  fetch->set_upto(upto.value());
  fetch->set_key(shard.next_key);
  fetch->set_key_after(shard.next_after.value());
  fetch->set_bytes_max(static_cast<uint32_t>(import.chunks * options_.chunk_bytes));
  import.fetched_at = loop_->Now();
  caller_->ToLeader(shard.peer, std::move(request), options_.call_timeout,
                    lifetime_.Bind([this, key, operation = import.operation, after = shard.copied,
                                    from = shard.next_key](auto answer) {
                      auto it = imports_.find(key);
                      if (it == imports_.end() || it->second.operation != operation) return;
                      OnRows(key, after, from, std::move(answer));
                    }));
}

// The time from `since` until the allowed rate has paid for the bytes.
Duration Importer::PauseFor(uint64_t bytes, MonotonicTime since, bool first_round) {
  // Later rounds must outrun the writes to the shard, and one of them blocks its requests.
  uint64_t rate = first_round ? std::min(rate_, share_) : rate_;
  if (options_.bytes_per_second != 0) rate = std::min(rate, options_.bytes_per_second);
  auto cost =
      Duration(static_cast<int64_t>(1e9 * static_cast<double>(bytes) / static_cast<double>(rate)));
  paid_until_ = std::max(paid_until_, since) + cost;
  return paid_until_ - since;
}

void Importer::OnRows(const Key& key, Timestamp after, const std::string& from,
                      absl::StatusOr<wire::StoreResponse> answer) {
  Import& import = imports_.at(key);
  if (!answer.ok()) return Fail(key, answer.status());
  wire::FetchResponse& rows = *answer->mutable_fetch();
  if (Crc32c(rows.rows()) != rows.crc32c()) {
    return Fail(key, absl::DataLossError("rows of a moving shard were corrupted in transit"));
  }
  const shard::ShardDescriptor* shard = import.group->meta().shards.Find(key.second);
  if (shard == nullptr) return Fail(key, absl::AbortedError("the import was aborted"));
  // The replicated time of a standby stands still while its primary is away.
  if (after && Timestamp(rows.upto()) <= after) {
    import.busy = false;
    return Step(key);
  }
  if (rows.shard_bytes() != 0) import.shard_bytes = import.bytes + rows.shard_bytes();
  shard::Command command;
  command.kind = shard::CommandKind::kShard;
  ShardStep& step = *command.step;
  step.kind = StepKind::kImport;
  step.operation = import.operation;
  step.shard = key.second;
  step.epoch = shard->epoch;
  step.after = after;
  step.at = Timestamp(rows.upto());
  step.key = from;
  step.key_after = Timestamp(rows.key_after());
  step.next_key = rows.next_key();
  step.next_after = Timestamp(rows.next_after());
  step.rows = std::move(*rows.mutable_rows());
  KVD_FAULT_POINT(kRowsArrive);
  uint64_t bytes = step.rows.size();
  Duration pause = PauseFor(bytes, import.fetched_at, !after);
  shard::DataGroup* group = import.group;
  group->Submit(std::move(command), lifetime_.Bind([this, key, operation = import.operation, bytes,
                                                    pause](const auto& result) {
    OnApplied(key, operation, bytes, pause, result.status());
  }));
}

void Importer::OnApplied(const Key& key, OperationId operation, uint64_t bytes, Duration pause,
                         const absl::Status& status) {
  auto it = imports_.find(key);
  if (it == imports_.end() || it->second.operation != operation) return;
  it->second.busy = false;
  if (!status.ok()) return Fail(key, status);
  KVD_FAULT_POINT(kRowsApplied);
  it->second.bytes += bytes;
  bytes_ += bytes;
  // One chunk is in flight at a time. If the round trip, not the rate, limits the copy, the chunks
  // grow: otherwise the copy of a busy shard would be slower than its writes.
  constexpr size_t kChunksMax = 8;
  Duration took = loop_->Now() - it->second.fetched_at;
  size_t& chunks = it->second.chunks;
  chunks = std::clamp<size_t>(took > pause ? 2 * chunks : chunks - 1, 1, kChunksMax);
  pause -= took;
  if (pause <= Duration::zero()) return Step(key);
  PauseImport(key, pause);
}

void Importer::PauseImport(const Key& key, Duration pause) {
  imports_.at(key).pause = loop_->After(pause, [this, key] {
    imports_.at(key).pause.reset();
    Step(key);
  });
}

}  // namespace kvd::node
