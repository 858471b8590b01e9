#include "server/grpc/auth/delete_all_guard.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <memory>

#include "absl/strings/str_cat.h"
#include "server/cluster/bulk/ask_bulk.h"
#include "server/node/node.h"
#include "server/request/scan_reader.h"

namespace kvd::service {
namespace {

using Done = std::function<void(const absl::Status&)>;

void WarnOfDeleteAll(const std::string& caller, const std::string& undo) {
  spdlog::warn(
      "a DeleteRange request without a range deletes all keys {}: {}; the setting "
      "require-delete-range refuses such requests",
      caller, undo);
}

// A hint at the leader of another group would mislead the client.
absl::Status NeedsError(absl::string_view part, const absl::Status& cause) {
  return absl::UnavailableError(
      absl::StrCat("a DeleteRange without a range needs ", part, ": ", cause.message()));
}

// Asks every group for its clock, after raising it to `at` unless that is 0.
void ProbeGroups(Loop* loop, node::Node* node, uint64_t at, ScanReader::Page done) {
  v1::ScanRequest all;
  all.mutable_read()->set_consistency(v1::ReadOptions::SNAPSHOT);
  all.mutable_read()->set_timestamp(at);
  std::make_shared<ScanReader>(loop, &node->dispatcher(), all)->FindTimestamp(std::move(done));
}

// The timestamp of the undo must be at or above every acknowledged write, inside the undo window,
// and below every deletion. Each group has its own clock, so all are raised to the highest one.
void AnnounceUndo(Loop* loop, node::Node* node, const std::string& caller,
                  const v1::ChangeResponse& window, const Done& done) {
  auto raised = [caller, window, done](const absl::StatusOr<v1::ScanResponse>& clocks) {
    if (!clocks.ok()) return done(NeedsError("every group", clocks.status()));
    WarnOfDeleteAll(caller, absl::StrCat("to undo it within ", window.undo_seconds(),
                                         " s: kvctl undo --all --to ", clocks->read_timestamp()));
    done(absl::OkStatus());
  };
  ProbeGroups(loop, node, 0, [=](const absl::StatusOr<v1::ScanResponse>& clocks) {
    if (!clocks.ok()) return raised(clocks);
    ProbeGroups(loop, node, std::max(clocks->read_timestamp(), window.committed()), raised);
  });
}

void AskControllerToDeleteAll(Loop* loop, node::Node* node, const std::string& caller,
                              const Done& done) {
  if (node->identity().version < kDeleteAllGuardClusterVersion) {
    WarnOfDeleteAll(caller, "it has no undo window below cluster version 15");
    return done(absl::OkStatus());
  }
  internal::v1::BulkRequest request;
  request.set_delete_all(true);
  node::AskBulk(&node->caller(), request, [=](const auto& response) {
    if (absl::IsInvalidArgument(response.status())) return done(response.status());
    if (!response.ok()) return done(NeedsError("the controller", response.status()));
    AnnounceUndo(loop, node, caller, response->change(), done);
  });
}

}  // namespace

void GuardDeleteAll(Loop* loop, node::Node* node, std::string caller,
                    std::function<void(const absl::Status&)> done) {
  loop->Post([loop, node, caller = std::move(caller), done = std::move(done)] {
    AskControllerToDeleteAll(loop, node, caller, done);
  });
}

}  // namespace kvd::service
