#include "server/backup/standby/pull_task.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/budget.h"
#include "server/backup/standby/page_decoder.h"
#include "server/cluster/standby/group_role.h"
#include "server/cluster/standby/primary_call.h"

namespace kvd::backup {
namespace {

node::Spans RemainingSpansOf(const TaskResult& response) {
  node::Spans spans;
  for (const internal::v1::VersionPage& page : response.pages()) spans.MergeFrom(page.remaining());
  return node::Normalized(std::move(spans));
}

etcd::LeaseBuckets LeaseBucketsOf(const TaskResult& response, size_t count) {
  etcd::LeaseBuckets leases{count, {}};
  for (const internal::v1::VersionPage& page : response.pages()) {
    for (const internal::v1::LeaseBucket& bucket : page.leases()) {
      etcd::LeaseTtls& ttls = leases.buckets[bucket.number()];
      for (int i = 0; i < std::min(bucket.ids_size(), bucket.ttls_s_size()); ++i)
        ttls.emplace_back(bucket.ids(i), static_cast<int64_t>(bucket.ttls_s(i)));
    }
  }
  return count == 0 ? etcd::LeaseBuckets() : leases;
}

}  // namespace

PullTask::PullTask(Loop* loop, node::GroupCaller* caller, const LocalReplicas* replicas,
                   const TaskRequest& request)
    : loop_(loop),
      caller_(caller),
      replicas_(replicas),
      group_(request.group_id()),
      request_(request.pull()),
      began_(loop->Now()) {
  *pulled_.mutable_remaining() = request_.versions().spans();
}

bool PullTask::IsOutOfTime() const {
  return advanced_ && loop_->Now() - began_ >= milliseconds(Budget(5'000, 200));
}

absl::StatusOr<bool> PullTask::BeforeStep() {
  absl::StatusOr<bool> ready = Advance();
  // The controller keeps the progress, and meets the error again with its next task.
  done_ = done_ || (!ready.ok() && advanced_);
  if (!done_) return ready;
  fetch_ = nullptr;
  pulled_.mutable_remaining()->MergeFrom(postponed_);
  return false;
}

absl::StatusOr<bool> PullTask::Advance() {
  if (writes_ != nullptr) {
    if (writes_->pending != 0) return false;
    if (!writes_->status.ok()) return writes_->status;
    *pulled_.mutable_remaining() = std::move(writes_->remaining);
    pulled_.set_bytes(pulled_.bytes() + writes_->bytes);
    writes_ = nullptr;
    advanced_ = true;
  }
  done_ = pulled_.remaining().empty() || (fetch_ == nullptr && IsOutOfTime());
  if (done_) return false;
  auto group = replicas_->Leading(group_);
  if (!group.ok()) return group.status();
  if ((*group)->meta().standby.role.epoch != request_.role().epoch())
    return absl::AbortedError(absl::StrCat("group ", group_.value(), " has another role"));
  // Keys and leases are compared with the group's, which a deposed leader may not have in full.
  const bool compares =
      request_.versions().snapshot() || request_.keyspace() != internal::v1::NO_KEYSPACE;
  if (compares && (*group)->meta().standby.role.replicated.value() < request_.role().replicated()) {
    if (loop_->Now() - began_ < std::chrono::seconds(1)) return false;
    return absl::UnavailableError(absl::StrCat("group ", group_.value(), " is behind"));
  }
  if (fetch_ == nullptr) BeginFetch(pulled_.remaining(), **group);
  if (!fetch_->outcome) return false;
  node::BackupTaskOutcome outcome = *std::move(std::exchange(fetch_, nullptr)->outcome);
  if (!outcome.ok()) return outcome.status();
  response_ = *std::move(outcome);
  remaining_ = RemainingSpansOf(response_);
  if (saves()) own_leases_ = etcd::TtlsOf((*group)->meta().etcd);
  if (request_.versions().snapshot() && !saves()) {
    if (absl::Status opened = OpenLocalView(**group); !opened.ok()) return opened;
  }
  // The digests of a keyspace's leases must include this page.
  if (!remaining_.empty() && !IsOutOfTime() && response_.pages(0).leases().empty())
    BeginFetch(remaining_, **group);
  return true;
}

void PullTask::BeginFetch(const node::Spans& spans, const shard::DataGroup& group) {
  // Most rounds have one small page, which finds a lost store sooner.
  const bool first = !advanced_ && response_.pages().empty();
  TaskRequest task;
  internal::v1::VersionRequest* fetch = saves() ? task.mutable_scan() : task.mutable_fetch();
  *fetch = request_.versions();
  *fetch->mutable_spans() = spans;
  fetch->set_bytes_max(Budget<uint64_t>(first ? 2 << 20 : 4 << 20, 2 << 10));
  if (request_.keyspace() != internal::v1::NO_KEYSPACE) {
    for (uint64_t digest : etcd::LeaseDigests(etcd::TtlsOf(group.meta().etcd), lease_buckets_))
      fetch->add_lease_digests(digest);
  }
  lease_buckets_ = static_cast<size_t>(fetch->lease_digests_size());
  fetch_ = std::make_shared<Fetch>();
  auto take = [fetch = fetch_.get()](const node::BackupTaskOutcome& outcome) {
    fetch->outcome = outcome;
    if (outcome.ok() && outcome->pages().empty())
      fetch->outcome = absl::InternalError("the primary has sent no page");
  };
  const std::chrono::seconds timeout(first ? 6 : 20);
  fetch_->call =
      saves() ? node::CallBackupTask(loop_, caller_, group_, std::move(task), take)
              : node::CallBackupTask(loop_, node::SenderTo(caller_, request_.primary(), timeout),
                                     std::move(task), take);
}

absl::Status PullTask::OpenLocalView(const shard::DataGroup& group) {
  for (const internal::v1::VersionPage& page : response_.pages()) {
    for (const v1::KeyRange& range : page.covered()) {
      if (!group.meta().shards.ServesRange({range.start(), range.end()}))
        return absl::UnavailableError(absl::StrCat("keys have left group ", group_.value()));
    }
  }
  view_ = {{group_, group.state_version()}, {}, group.Freeze(), {}};
  if (view_->state != nullptr) return absl::OkStatus();
  return absl::UnavailableError(absl::StrCat("group ", group_.value(), " cannot be read"));
}

absl::StatusOr<uint64_t> PullTask::Step() {
  std::optional<storage::MvccReader> local;
  if (view_) local.emplace(view_->state.get(), group_);
  PageDecoder decoder(local ? &*local : nullptr, written_upto());
  absl::Status status;
  for (const internal::v1::VersionPage& page : response_.pages())
    status.Update(saves() ? decoder.Save(page, own_leases_) : decoder.Add(page));
  if (view_) view_->state = nullptr;
  if (!status.ok()) return status;
  chunks_ = decoder.TakeChunks();
  postponed_.MergeFrom(decoder.postponed());
  return bytes_ = decoder.bytes();
}

absl::Status PullTask::AfterStep(const absl::Status& status) {
  absl::Status read = view_ ? replicas_->Confirm(view_->source, status) : status;
  auto group = read.ok() ? replicas_->Leading(group_) : read;
  if (!group.ok()) return group.status();
  writes_ = std::make_shared<Writes>(Writes{0, {}, std::move(remaining_), bytes_});
  for (std::string& rows : std::exchange(chunks_, {})) Submit(*group, {.rows = std::move(rows)});
  etcd::LeaseBuckets leases = LeaseBucketsOf(response_, lease_buckets_);
  if (!leases.buckets.empty()) Submit(*group, {.leases = std::move(leases)});
  return absl::OkStatus();
}

void PullTask::Submit(shard::DataGroup* group, shard::StandbyStep step) {
  step.role = node::RoleOf(request_.role());
  step.keyspace = static_cast<shard::KeyspaceKind>(request_.keyspace());
  ++writes_->pending;
  group->Submit({.kind = shard::CommandKind::kStandby,
                 .timestamp = written_upto() + 1,
                 .standby = std::move(step)},
                [writes = writes_](const auto& result) {
                  writes->status.Update(result.status());
                  --writes->pending;
                });
}

}  // namespace kvd::backup
