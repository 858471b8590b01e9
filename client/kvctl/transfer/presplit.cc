#include "client/kvctl/transfer/presplit.h"

#include <algorithm>
#include <chrono>
#include <thread>

#include "client/kvctl/common/controller_calls.h"
#include "client/lib/connection/caller.h"
#include "client/tools/tables/descriptors.h"
#include "proto/foundation/base/budget.h"
#include "proto/types/error.h"

namespace kvd::kvctl {
namespace {

class RangeSpreader {
 public:
  RangeSpreader(const Context& context, const std::atomic<bool>& cancel)
      : controller_(ClientOf(context)),
        cancel_(cancel),
        end_(std::chrono::steady_clock::now() + context.timeout()) {}

  absl::StatusOr<uint64_t> CountDataGroups() {
    constexpr uint64_t kControllerGroupId = 1;
    auto listed = controller_.Call(&ControllerStub::ListGroups, v1::ListGroupsRequest());
    if (!listed.ok()) return listed.status();
    return static_cast<uint64_t>(std::ranges::count_if(listed->groups(), [](const auto& group) {
      return group.state() == "serving" && group.group().group_id() != kControllerGroupId;
    }));
  }

  absl::Status Split(const std::string& key) {
    v1::BeginRequest request;
    request.mutable_split()->set_key(key);
    while (true) {
      auto begun = controller_.Call(&ControllerStub::Begin, request);
      if (begun.ok()) return Await(begun->operation_id());
      // Other refusals include a key at which a shard already begins.
      if (ReasonOf(begun.status()) != ErrorReason::kConflict)
        return absl::IsPermissionDenied(begun.status()) ? begun.status() : absl::OkStatus();
      if (absl::Status paused = Pause(); !paused.ok()) return paused;
    }
  }

  absl::Status Scatter(const KeyRange& range) {
    v1::ScatterRequest request;
    request.set_start(range.start);
    request.set_end(range.end);
    while (true) {
      auto begun = controller_.Call(&ControllerStub::Scatter, request);
      if (!begun.ok()) return begun.status();
      if (begun->operation_ids().empty() && begun->busy() == 0) return absl::OkStatus();
      absl::Status status = Pause();
      for (uint64_t id : begun->operation_ids()) {
        if (status.ok()) status = Await(id);
      }
      if (!status.ok()) return status;
    }
  }

 private:
  absl::Status Pause() const {
    if (cancel_ || std::chrono::steady_clock::now() > end_)
      return absl::DeadlineExceededError("the shard operations have not finished");
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
    return absl::OkStatus();
  }

  absl::Status Await(uint64_t operation) {
    v1::ListOperationsRequest request;
    request.add_operation_ids(operation);
    while (true) {
      auto listed = controller_.Call(&ControllerStub::ListOperations, request);
      if (!listed.ok()) return listed.status();
      bool over = std::ranges::all_of(listed->operations(), [](const auto& listed_operation) {
        return listed_operation.phase() == "done" || listed_operation.phase() == "cancelled";
      });
      if (over) return absl::OkStatus();
      if (absl::Status paused = Pause(); !paused.ok()) return paused;
    }
  }

  client::ControllerClient controller_;
  const std::atomic<bool>& cancel_;
  const std::chrono::steady_clock::time_point end_;
};

absl::Status SpreadRange(Context& context, const IncomingRows& rows,
                         const std::atomic<bool>& cancel) {
  constexpr uint64_t kShardsPerGroupMax = 4;
  // Half of the default size at which the cluster splits a shard.
  const auto shard_bytes = Budget<uint64_t>(32 << 20, 32 << 10);
  if (rows.bytes < 2 * shard_bytes) return absl::OkStatus();
  client::AnyStore stores = context.stores();
  if (auto caller = client::CallerOf(&stores); !caller.ok() || !caller->admin())
    return caller.status();
  RangeSpreader spreader(context, cancel);
  auto groups = spreader.CountDataGroups();
  if (!groups.ok() || *groups < 2) return groups.status();
  const KeyRange& range = rows.range;
  auto has_keys = tables::HasKeys(OrFail(context.client()), range);
  if (!has_keys.ok() || *has_keys) return has_keys.status();
  std::vector<std::string> keys =
      rows.split_keys(std::min(rows.bytes / shard_bytes, *groups * kShardsPerGroupMax));
  if (keys.empty()) return absl::OkStatus();
  // The first shard of the range then has no other data to move.
  if (!range.start.empty()) keys.insert(keys.begin(), range.start);
  if (!range.end.empty()) keys.push_back(range.end);
  for (const std::string& key : keys) {
    if (absl::Status split = spreader.Split(key); !split.ok()) return split;
  }
  return spreader.Scatter(range);
}

}  // namespace

void Presplit(Context& context, const IncomingRows& rows, const std::atomic<bool>& cancel) {
  absl::Status spread = SpreadRange(context, rows, cancel);
  if (spread.ok() || cancel || absl::IsPermissionDenied(spread)) return;
  std::cerr << "warning: the range was not spread over the groups: " << spread.message() << "\n";
}

}  // namespace kvd::kvctl
