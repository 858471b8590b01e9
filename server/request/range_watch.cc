#include "server/request/range_watch.h"

#include <utility>

#include "server/request/watch_reader.h"

namespace kvd::service {
namespace {

class RangeWatch {
 public:
  RangeWatch(Loop* loop, std::shared_ptr<watch::WatchReader> reader, served::WatchCallback callback)
      : loop_(loop), reader_(std::move(reader)), callback_(std::move(callback)) {
    ReadLater();
  }
  ~RangeWatch() { reader_->Stop(); }

 private:
  void ReadLater() {
    loop_->Post(lifetime_.Bind([this] {
      // The callback may destroy this object.
      std::shared_ptr(reader_)->Next([this](const absl::StatusOr<v1::WatchResponse>& response) {
        if (response.ok()) ReadLater();
        served::WatchCallback{callback_}(response);
      });
    }));
  }

  Loop* const loop_;
  const std::shared_ptr<watch::WatchReader> reader_;
  const served::WatchCallback callback_;
  Lifetime lifetime_;
};

}  // namespace

std::shared_ptr<void> WatchRange(Loop* loop, Dispatcher* dispatcher, v1::WatchRequest request,
                                 served::WatchCallback callback) {
  auto reader = std::make_shared<watch::WatchReader>(loop, dispatcher, std::move(request));
  return std::make_shared<RangeWatch>(loop, std::move(reader), std::move(callback));
}

}  // namespace kvd::service
