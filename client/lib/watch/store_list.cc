#include "client/lib/watch/store_list.h"

#include "kvd/v1/cluster.grpc.pb.h"

namespace kvd::client {

struct StoreList::Call {
  const grpc::Channel* channel = nullptr;
  grpc::ClientContext context;
  std::unique_ptr<grpc::ClientAsyncResponseReader<v1::MembersResponse>> reader;
  v1::MembersResponse response;
  grpc::Status status;
  bool cancelled = false;
};

StoreList::~StoreList() { CancelCall(); }

void StoreList::CancelCall() {
  if (call_ == nullptr) return;
  call_->cancelled = true;
  call_->context.TryCancel();
}

void StoreList::Reset(std::vector<std::string> addresses, uint64_t cluster_id) {
  CancelCall();
  call_ = nullptr;
  StoreRotation::operator=(StoreRotation(std::move(addresses)));
  cluster_id_ = cluster_id;
  next_refresh_ = kLongAgo;
}

void StoreList::Refresh(const std::shared_ptr<CqLoop>& loop,
                        const std::shared_ptr<grpc::Channel>& channel) {
  if (loop->Now() < next_refresh_ || (call_ != nullptr && call_->channel == channel.get())) return;
  CancelCall();
  call_ = std::make_shared<Call>();
  call_->channel = channel.get();
  call_->reader =
      v1::Cluster::Stub(channel).AsyncMembers(&call_->context, v1::MembersRequest(), loop->queue());
  auto finished = [this, loop, call = call_](bool) {
    if (call->cancelled) return;
    call_ = nullptr;
    if (!call->status.ok() || (cluster_id_ != 0 && call->response.cluster_id() != cluster_id_))
      return;
    next_refresh_ = loop->Now() + std::chrono::minutes(1);
    for (const auto& store : call->response.stores()) Add(store.address());
  };
  call_->reader->Finish(&call_->response, &call_->status, CqOnce::Make(std::move(finished)));
}

}  // namespace kvd::client
