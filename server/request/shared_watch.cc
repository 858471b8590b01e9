#include "server/request/shared_watch.h"

#include <algorithm>
#include <utility>

namespace kvd::watch {
namespace {

// A watcher may wait for a reader that is this far behind it.
constexpr uint64_t kReaderLagMillisMax = 1'000;

// One response with the changes of consecutive pages from `from` on.
WatchPagePtr JoinPages(const std::vector<WatchPagePtr>& pages, const ChangePoint& from) {
  const WatchPagePtr& last = pages.back();
  const Events& events = last->response.events();
  if (pages.size() == 1 && last->end >= from && (events.empty() || PointOf(events[0]) >= from))
    return last;
  auto joined = std::make_shared<WatchPage>();
  v1::WatchResponse& response = joined->response;
  for (const WatchPagePtr& page : pages) {
    for (const v1::WatchEvent& event : page->response.events()) {
      if (PointOf(event) >= from) *response.add_events() = event;
    }
  }
  joined->end = std::max(last->end, from);
  response.set_resolved(joined->end.resolved().value());
  response.set_resume(Encode(joined->end));
  response.set_searching(last->response.searching());
  *response.mutable_header() = last->response.header();
  response.mutable_header()->set_token(response.resolved());
  joined->bytes = response.ByteSizeLong();
  return joined;
}

}  // namespace

SharedWatch::SharedWatch(Loop* loop, service::Dispatcher* dispatcher,
                         const v1::WatchRequest& request)
    : dispatcher_(dispatcher),
      reader_(std::make_shared<WatchReader>(loop, dispatcher, request)),
      page_bytes_(request.page_bytes() != 0 ? request.page_bytes()
                                            : dispatcher->options().watch.message_bytes) {}

bool SharedWatch::Suits(const ChangePoint& from) const {
  if (failed_ || !position_.at || from < retained_from_) return false;
  if (from <= position_) return true;
  // Within a large write, or in a search, a little history can take long.
  return position_.key.empty() && !searching_ &&
         MillisOf(from.at) <= MillisOf(position_.at) + kReaderLagMillisMax;
}

WatchPagePtr SharedWatch::Retained(const ChangePoint& from) const {
  auto next = std::partition_point(retained_.begin(), retained_.end(),
                                   [&from](const WatchPagePtr& page) { return page->end <= from; });
  std::vector<WatchPagePtr> pages = {*next};
  size_t bytes = (*next)->bytes;
  for (++next; next != retained_.end() && bytes + (*next)->bytes <= page_bytes_; ++next) {
    bytes += (*next)->bytes;
    pages.push_back(*next);
  }
  return JoinPages(pages, from);
}

void SharedWatch::Await(const ChangePoint& from, Callback callback) {
  waiters_.push_back({from, std::move(callback)});
  if (waiters_.size() >= watchers_) {
    retained_.clear();
    retained_bytes_ = 0;
    retained_from_ = position_;
  }
  if (waiters_.size() > 1) return;
  reader_->Next([weak = weak_from_this()](auto response) {
    if (auto self = weak.lock()) self->OnResponse(std::move(response));
  });
}

void SharedWatch::OnResponse(absl::StatusOr<v1::WatchResponse> response) {
  std::vector<Waiter> waiters = std::exchange(waiters_, {});
  if (!response.ok()) {
    failed_ = true;
    for (Waiter& waiter : waiters) waiter.callback(response.status());
    return;
  }
  auto page = std::make_shared<WatchPage>();
  page->response = *std::move(response);
  v1::ResponseHeader* header = page->response.mutable_header();
  header->set_cluster_id(dispatcher_->identity().cluster.value());
  header->set_store_id(dispatcher_->identity().store.value());
  header->set_token(page->response.resolved());
  page->end = *DecodeChangePoint(page->response.resume());
  page->response.set_resume(Encode(page->end, dispatcher_->history().name()));
  dispatcher_->NoteWatched();
  page->bytes = page->response.ByteSizeLong();
  position_ = page->end;
  searching_ = page->response.searching();
  Retain(page);
  const std::vector<WatchPagePtr> pages = {page};
  for (Waiter& waiter : waiters) waiter.callback(JoinPages(pages, waiter.from));
}

void SharedWatch::Retain(const WatchPagePtr& page) {
  retained_.push_back(page);
  retained_bytes_ += page->bytes;
  size_t bytes_max = watchers_ > 1 ? dispatcher_->options().watch.read_ahead_bytes_max : 0;
  while (retained_bytes_ > bytes_max) {
    retained_from_ = retained_.front()->end;
    retained_bytes_ -= retained_.front()->bytes;
    retained_.pop_front();
  }
}

}  // namespace kvd::watch
