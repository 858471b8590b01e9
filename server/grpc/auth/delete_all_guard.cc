#include "server/grpc/auth/delete_all_guard.h"

#include <spdlog/spdlog.h>

#include "absl/strings/str_cat.h"
#include "server/cluster/bulk/ask_bulk.h"
#include "server/node/node.h"

namespace kvd::service {
namespace {

void WarnOfDeleteAll(const std::string& caller, const std::string& undo) {
  spdlog::warn(
      "a DeleteRange request without a range deletes all keys {}: {}; the setting "
      "require-delete-range refuses such requests",
      caller, undo);
}

void AskControllerToDeleteAll(node::Node* node, const std::string& caller,
                              const std::function<void(const absl::Status&)>& done) {
  if (node->identity().version < kClusterVersion15) {
    WarnOfDeleteAll(caller, "it has no undo window below cluster version 15");
    return done(absl::OkStatus());
  }
  internal::v1::BulkRequest request;
  request.set_delete_all(true);
  node::AskBulk(&node->caller(), request, [caller, done](const auto& response) {
    if (absl::IsInvalidArgument(response.status())) return done(response.status());
    // A hint at the controller's leader would mislead the client.
    if (!response.ok()) {
      return done(absl::UnavailableError(absl::StrCat(
          "a DeleteRange without a range needs the controller: ", response.status().message())));
    }
    WarnOfDeleteAll(caller,
                    absl::StrCat("to undo it within ", response->change().undo_seconds(),
                                 " s: kvctl undo --all --to ", response->change().committed()));
    done(absl::OkStatus());
  });
}

}  // namespace

void GuardDeleteAll(Loop* loop, node::Node* node, std::string caller,
                    std::function<void(const absl::Status&)> done) {
  loop->Post([node, caller = std::move(caller), done = std::move(done)] {
    AskControllerToDeleteAll(node, caller, done);
  });
}

}  // namespace kvd::service
