// Serves the rows of a shard that moves away, and lists the copies of data in progress.
#include <algorithm>

#include "proto/foundation/base/fault_point.h"
#include "proto/foundation/encoding/crc32c.h"
#include "server/node/node.h"

namespace kvd::node {

void Node::Fetch(const wire::FetchRequest& request, const StoreDone& done,
                 std::shared_ptr<Pieces> pieces) {
  constexpr size_t kFetchBytesMax = 2 << 20;
  constexpr size_t kPieceBytes = 256 << 10;
  GroupId id(request.group_id());
  LocalGroup* local = groups_->Find(id);
  if (local == nullptr) return done(NotLeader(id));
  const shard::DataGroup& group = *local->group;
  shard::ExportRequest wanted;
  wanted.shard = ShardId(request.shard_id());
  wanted.operation = OperationId(request.operation_id());
  wanted.after = Timestamp(request.after());
  wanted.upto = Timestamp(request.upto());
  wanted.key = request.key();
  wanted.key_after = Timestamp(request.key_after());
  wanted.bytes_max = std::min<size_t>(request.bytes_max(), kFetchBytesMax);
  if (!group.handlers().shards.IsSmallExport(wanted)) return FetchOnWorker(group, wanted, done);
  absl::StatusOr<shard::ExportedRows> rows = shard::ExportedRows();
  {
    Attempt attempt(&pieces, kPieceBytes);
    rows = group.handlers().shards.Export(wanted);
    if (!attempt.whole()) {
      return AwaitDisk(group, pieces, done, [this, request, done](auto fetched) {
        Fetch(request, done, std::move(fetched));
      });
    }
  }
  RespondWithRows(group, std::move(rows), done);
}

void Node::FetchOnWorker(const shard::DataGroup& group, const shard::ExportRequest& request,
                         const StoreDone& done) {
  auto job = group.handlers().shards.PrepareExport(request);
  if (!job.ok()) return RespondWithRows(group, job.status(), done);
  auto rows = std::make_shared<absl::StatusOr<shard::ExportedRows>>();
  auto respond = [this, alive = std::weak_ptr<bool>(alive_), id = group.group(),
                  version = group.state_version(), rows, done] {
    if (alive.expired() || importer_ == nullptr)
      return done(absl::UnavailableError("the store is stopping"));
    LocalGroup* local = groups_->Find(id);
    if (local == nullptr || local->group->state_version() != version) return done(NotLeader(id));
    if (!rows->ok()) *rows = local->group->Unreadable(rows->status());
    RespondWithRows(*local->group, std::move(*rows), done);
  };
  auto read = [job = *std::move(job), rows] {
    *rows = job();
    return false;
  };
  LoopWorker(loop_, group.copy_reader()).Run(std::move(read), std::move(respond));
}

void Node::RespondWithRows(const shard::DataGroup& group, absl::StatusOr<shard::ExportedRows> rows,
                           const StoreDone& done) {
  if (!rows.ok()) {
    // A lagging follower redirects to the leader.
    bool lags = absl::IsUnavailable(rows.status()) && !group.leads();
    return done(lags ? NotLeader(group.group()) : rows.status());
  }
  wire::StoreResponse response;
  auto* fetched = response.mutable_fetch();
  fetched->set_upto(rows->upto.value());
  fetched->set_crc32c(Crc32c(rows->rows));
  fetched->set_rows(std::move(rows->rows));
  fetched->set_key_after(rows->key_after.value());
  fetched->set_next_key(std::move(rows->next_key));
  fetched->set_next_after(rows->next_after.value());
  fetched->set_shard_bytes(rows->shard_bytes);
  KVD_FAULT_POINT(kRowsAnswered);
  done(std::move(response));
}

std::vector<raft::CopyProgress> Node::DataCopies() const {
  if (importer_ == nullptr) return {};
  std::vector<raft::CopyProgress> copies = host_->Copies();
  for (const raft::CopyProgress& copy : importer_->Copies())
    copies.emplace_back(copy).to = options_.store;
  return copies;
}

}  // namespace kvd::node
