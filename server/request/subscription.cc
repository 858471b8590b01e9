#include "server/request/subscription.h"

#include <utility>
#include <vector>

namespace kvd::watch {

void WatchDirectory::FailPending(const absl::Status& error) const {
  // A callback may destroy other subscriptions.
  std::vector<std::weak_ptr<Subscription>> all;
  all.reserve(subscriptions.size());
  for (Subscription* subscription : subscriptions) all.push_back(subscription->weak_from_this());
  for (const auto& weak : all) {
    if (auto live = weak.lock(); live != nullptr && live->pending_ != nullptr)
      std::exchange(live->pending_, nullptr)(error);
  }
}

Subscription::Subscription(Loop* loop, service::Dispatcher* dispatcher,
                           std::shared_ptr<WatchDirectory> directory, v1::WatchRequest request)
    : loop_(loop),
      dispatcher_(dispatcher),
      directory_(std::move(directory)),
      entry_(directory_->subscriptions.insert(directory_->subscriptions.end(), this)),
      request_(std::move(request)) {
  Use(std::make_shared<SharedWatch>(loop_, dispatcher_, request_));
  request_.clear_after();
  request_.clear_resume();
  // Owners share a reader, whose polls count for the first one.
  const uint64_t owner = request_.header().owner();
  request_.mutable_header()->clear_owner();
  key_ = request_.SerializeAsString();
  request_.mutable_header()->set_owner(owner);
}

Subscription::~Subscription() {
  directory_->subscriptions.erase(entry_);
  Use(nullptr);
}

void Subscription::Use(std::shared_ptr<SharedWatch> reader) {
  if (reader != nullptr) reader->AddWatcher();
  std::shared_ptr<SharedWatch> previous = std::exchange(reader_, std::move(reader));
  if (previous == nullptr || previous->RemoveWatcher() != 0) return;
  auto listed = directory_->readers.find(key_);
  if (listed != directory_->readers.end() && listed->second.lock() == previous)
    directory_->readers.erase(listed);
}

void Subscription::ChooseReader() {
  auto entry = directory_->readers.find(key_);
  std::shared_ptr<SharedWatch> listed =
      entry != directory_->readers.end() ? entry->second.lock() : nullptr;
  if (listed != nullptr && listed->Suits(position_)) return Use(std::move(listed));
  if (!reader_->Suits(position_)) {
    request_.set_resume(Encode(position_));
    return Use(std::make_shared<SharedWatch>(loop_, dispatcher_, request_));
  }
  if (listed == nullptr || listed->failed() || listed->position() < reader_->position())
    directory_->readers[key_] = reader_;
}

absl::StatusOr<WatchPagePtr> Subscription::Named(const WatchPagePtr& page) {
  absl::Status covered = guard_.Advance(dispatcher_->history(), page->end);
  if (!covered.ok()) return covered;
  if (DecodeHistoryName(page->response.resume()) == guard_.name()) return page;
  auto renamed = std::make_shared<WatchPage>(*page);
  renamed->response.set_resume(Encode(page->end, guard_.name()));
  return renamed;
}

// A client may learn of a promotion before this store has received the new history.
bool Subscription::MayAwaitPromotion() const {
  constexpr Duration kHistoryDelayMax = std::chrono::seconds(3);
  return dispatcher_->role().peer_cluster_id() != 0 &&
         guard_.name().nonce != dispatcher_->history().name().nonce &&
         loop_->Now() < began_ + kHistoryDelayMax;
}

void Subscription::Next(SharedWatch::Callback callback) {
  if (absl::Status covered = guard_.Check(dispatcher_->history()); !covered.ok()) {
    if (!MayAwaitPromotion()) return callback(covered);
    pending_ = std::move(callback);
    recheck_ = loop_->After(milliseconds(50), [this] {
      if (pending_ != nullptr) shared_from_this()->Next(std::exchange(pending_, nullptr));
    });
    return;
  }
  if (position_.at) ChooseReader();
  if (position_ < reader_->position()) {
    WatchPagePtr page = reader_->Retained(position_);
    position_ = page->end;
    return callback(Named(page));
  }
  pending_ = std::move(callback);
  reader_->Await(position_, [weak = weak_from_this()](const absl::StatusOr<WatchPagePtr>& page) {
    auto self = weak.lock();
    if (self == nullptr || self->pending_ == nullptr) return;
    SharedWatch::Callback callback = std::exchange(self->pending_, nullptr);
    if (page.ok()) {
      self->position_ = (*page)->end;
      return callback(self->Named(*page));
    }
    // The reader may lack history that this watcher does not need.
    const ChangePoint& read = self->reader_->position();
    bool ahead = read.at && read < self->position_;
    ahead&& absl::IsOutOfRange(page.status()) ? self->Next(callback) : callback(page);
  });
}

}  // namespace kvd::watch
