#include "server/grpc/bulk_service.h"

#include <map>
#include <string>

#include "proto/foundation/base/status_message.h"
#include "proto/foundation/runtime/thread_worker.h"
#include "proto/types/error.h"
#include "server/auth/rules.h"
#include "server/cluster/bulk/block_stager.h"
#include "server/http/metrics.h"

namespace kvd::service {
namespace {

using internal::v1::BulkRequest;
using internal::v1::BulkResponse;

BulkRequest BulkRequestOf(const Peer& peer) {
  BulkRequest request;
  if (peer.rights == nullptr) return request;
  request.set_user(peer.rights->owner());
  request.set_restricted(!peer.rights->admin());
  return request;
}

// A group refuses rows slightly before its disk counts as low, which would end the undo window.
absl::Status WithSpaceAdvice(const absl::Status& status) {
  if (ReasonOf(status) != ErrorReason::kDiskFull) return status;
  return WithSuffix(status,
                    " (deleted ranges keep their space during the "
                    "undo window: see the setting undo-window-s)");
}

}  // namespace

class BulkService::Handlers {
 public:
  using Answer = std::function<void(const absl::Status&, v1::ChangeResponse*)>;

  Handlers(Loop* loop, node::GroupCaller* caller, Metrics* metrics)
      : loop_(loop), caller_(caller), metrics_(metrics) {}

  void Start(KVD_SERVICE_BULK* service, grpc::ServerCompletionQueue* queue,
             const UnaryOptions& options) {
    gate_ = options.gate;
    UnaryServer<KVD_SERVICE_BULK> server{service, queue, options};
    KVD_SERVE_BULK(server)
  }

  void Stop() {
    if (stager_ != nullptr) stager_->Stop();
    stager_.reset();
    worker_.reset();
  }

  void BeginChange(const Peer& peer, v1::BeginChangeRequest* begin, const Answer& answer) {
    BulkRequest request = BulkRequestOf(peer);
    request.mutable_begin()->Swap(begin);
    node::AskBulk(caller_, request, Counted("begin", answer));
  }

  void StageBlocks(const Peer& peer, v1::StageBlocksRequest* stage, const Answer& answer) {
    if (stager_ == nullptr) {
      worker_ = std::make_unique<ThreadWorker>();
      stager_ = std::make_unique<node::BlockStager>(loop_, caller_, worker_.get());
    }
    auto advised = [answer](const absl::Status& status, v1::ChangeResponse* response) {
      answer(WithSpaceAdvice(status), response);
    };
    stager_->Stage(BulkRequestOf(peer), std::move(*stage), Counted("stage", advised));
  }

  void CommitChange(const Peer& peer, v1::CommitChangeRequest* commit, const Answer& answer) {
    BulkRequest request = BulkRequestOf(peer);
    request.mutable_commit()->Swap(commit);
    node::BulkDone done = Counted("commit", answer);
    if (!request.restricted()) return node::AskBulk(caller_, request, done);
    BulkRequest look_up = request;
    look_up.mutable_keep()->set_change_id(request.commit().change_id());
    look_up.set_wants_record(true);
    node::AskBulk(caller_, look_up, [this, peer, request, done](const auto& found) {
      absl::Status status = found.ok() ? CheckStillAllowed(peer, *found) : found.status();
      status.ok() ? node::AskBulk(caller_, request, done) : done(status);
    });
  }

  void CancelChange(const Peer& peer, v1::CancelChangeRequest* cancel, const Answer& answer) {
    BulkRequest request = BulkRequestOf(peer);
    request.mutable_cancel()->Swap(cancel);
    node::AskBulk(caller_, request, Counted("cancel", answer));
  }

  void KeepChange(const Peer& peer, v1::KeepChangeRequest* keep, const Answer& answer) {
    BulkRequest request = BulkRequestOf(peer);
    request.mutable_keep()->Swap(keep);
    node::AskBulk(caller_, request, Counted("keep", answer));
  }

 private:
  // The user may have lost the write permission since the change began.
  absl::Status CheckStillAllowed(Peer peer, const BulkResponse& found) const {
    if (found.change().state() != v1::ChangeResponse::STAGING) return absl::OkStatus();
    acl::Need need = acl::NeedOf(found.record().request());
    need.action = "CommitChange";
    return gate_->Recheck(&peer, need);
  }

  node::BulkDone Counted(const char* operation, const Answer& answer) {
    return [this, operation, answer](absl::StatusOr<BulkResponse> response) {
      std::string code = absl::StatusCodeToString(response.status().code());
      metrics_->SetTotal("kvd_bulk_requests_total", "Requests of the Bulk service.",
                         static_cast<double>(++counts_[{operation, code}]),
                         {{"operation", operation}, {"code", code}});
      answer(response.status(), response.ok() ? response->mutable_change() : nullptr);
    };
  }

  Loop* const loop_;
  node::GroupCaller* const caller_;
  Metrics* const metrics_;
  Gate* gate_ = nullptr;
  // Created by the first call that needs them.
  std::unique_ptr<ThreadWorker> worker_;
  std::unique_ptr<node::BlockStager> stager_;
  std::map<std::pair<std::string, std::string>, uint64_t> counts_;  // by operation and code
};

BulkService::BulkService(Loop* loop, node::GroupCaller* caller, Metrics* metrics)
    : handlers_(std::make_unique<Handlers>(loop, caller, metrics)) {}

BulkService::~BulkService() = default;

void BulkService::Start(grpc::ServerCompletionQueue* queue, Gate* gate) {
  handlers_->Start(&service_, queue, {&stopped_, gate});
}

void BulkService::Stop() {
  stopped_ = true;
  handlers_->Stop();
}

}  // namespace kvd::service
