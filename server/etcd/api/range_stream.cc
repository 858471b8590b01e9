// KV.RangeStream: a range in several messages, read only as fast as the client receives them.
#include <limits>

#include "server/etcd/api/services.h"
#include "server/etcd/requests/check_request.h"

namespace kvd::etcd {
namespace {

absl::Status CheckStreamable(const pb::RangeRequest& r) {
  absl::Status status = CheckRangeRequest(r);
  if (r.sort_target() != pb::RangeRequest::KEY || r.sort_order() == pb::RangeRequest::DESCEND)
    status.Update(absl::UnimplementedError("RangeStream does not support custom sort orders"));
  if (r.min_mod_revision() != 0 || r.max_mod_revision() != 0 || r.min_create_revision() != 0 ||
      r.max_create_revision() != 0)
    status.Update(absl::UnimplementedError("RangeStream does not support revision filters"));
  return status;
}

class RangeStream : public Exchange {
 public:
  using Exchange::Exchange;

  void OnDrained() override {
    if (paused_ && HasRoom() && std::exchange(paused_, false)) ReadPage();
  }

 private:
  void Handle() override {
    const auto& range = request<pb::RangeRequest>();
    if (absl::Status valid = CheckStreamable(range); !valid.ok()) return End(valid);
    if (range.limit() > 0) limit_ = range.limit();
    if (range.count_only()) limit_ = 0;
    pages_ =
        std::make_shared<Pages>(&api().client(), FirstPageOf(range), FreshnessOf(range), ticket());
    ReadPage();
  }

  void ReadPage() {
    if (ended()) return;
    if (absl::Status allowed = Readmit(request<Message>()); !allowed.ok()) return End(allowed);
    pages_->Next(
        std::max<int64_t>(limit_ - count_, 0),
        OrEnd(shared_from_this(), [this](auto& answer) { SendPage(answer.mutable_page()); }));
  }

  void SendPage(wire::EtcdAnswer::Page* page) {
    pb::RangeStreamResponse response;
    pb::RangeResponse* part = response.mutable_range_response();
    part->mutable_kvs()->Swap(page->mutable_kvs());
    count_ += page->count();
    if (pages_->done()) {
      api().client().FillHeader(pages_->revision(), part->mutable_header());
      part->set_count(count_);
      part->set_more(limit_ != 0 && count_ > limit_);
      SendFilled(response);
      return End(absl::OkStatus());
    }
    if (!part->kvs().empty()) SendFilled(response);
    paused_ = !HasRoom();
    if (!paused_) ReadPage();
  }

  std::shared_ptr<Pages> pages_;
  int64_t limit_ = std::numeric_limits<int64_t>::max();
  int64_t count_ = 0;
  bool paused_ = false;
};

}  // namespace

void ServeRangeStream(Api* api) { api->ServeStream<RangeStream>("etcdserverpb.KV.RangeStream"); }

}  // namespace kvd::etcd
