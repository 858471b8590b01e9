#include "client/lib/kv/watcher.h"

#include <algorithm>

#include "client/lib/connection/grpc_network.h"
#include "client/lib/kv/client_impl.h"
#include "proto/types/change_point.h"
#include "proto/types/error.h"
#include "proto/util/crc32c.h"

namespace kvd::client {
namespace {

using std::chrono::steady_clock;

// How often a store tells how far a watch is, and when one that says nothing is left.
constexpr std::chrono::milliseconds kProgress(2'000);
constexpr std::chrono::seconds kQuietMax(10);
// Of one look for a store that answers: then it is seen whether the watch is still wanted.
constexpr std::chrono::seconds kSearchMax(3);
// The time for a stream's first message doubles after each timeout: it needs every group's leader.
constexpr std::chrono::milliseconds kOpenTimeMin(1'000);
constexpr std::chrono::milliseconds kOpenTimeMax(8'000);
constexpr std::chrono::milliseconds kPause(50);
// Messages that wait to be taken: then no more are read, and the store waits too.
constexpr size_t kGivenMax = 4;

v1::WatchRequest RequestOf(const ClientOptions& client, const WatchOptions& options) {
  v1::WatchRequest request;
  request.mutable_header()->set_cluster_id(client.cluster_id);
  request.mutable_range()->set_start(options.start);
  request.mutable_range()->set_end(options.end);
  request.set_after(options.after);
  request.set_resume(options.resume);
  request.set_previous(options.previous);
  request.set_keys_only(options.keys_only);
  request.set_only(static_cast<v1::WatchRequest::Kind>(options.only));
  request.set_value_matches(options.value_matches);
  request.set_progress_ms(static_cast<uint64_t>(kProgress.count()));
  return request;
}

// gRPC reports a broken connection as UNAVAILABLE, CANCELLED or UNKNOWN, depending on the moment.
bool MayResume(const absl::Status& status) {
  return IsPassing(status) || absl::IsResourceExhausted(status) || absl::IsCancelled(status) ||
         absl::IsUnknown(status);
}

absl::Status CheckValue(const std::string& key, const v1::Version& version) {
  if (ValueChecksum(key, version.value()) == version.crc32c()) return absl::OkStatus();
  return CorruptionError("the value received does not match its checksum", key);
}

}  // namespace

WatchFeed::WatchFeed(const ClientOptions& client, const Security& security,
                     const WatchOptions& options, Watcher::Seen seen)
    : seen_(std::move(seen)),
      stores_(client.addresses, kSearchMax, security),
      finder_(&stores_, client.cluster_id),
      request_(RequestOf(client, options)),
      open_time_(kOpenTimeMin) {
  // Next may time out before any store has responded.
  told_.resume = options.resume;
  if (options.resume.empty() && options.after != 0)
    told_.resume = watch::Encode(watch::ChangePoint::After(Timestamp(options.after)));
}

Timestamp WatchFeed::StartNow(std::chrono::milliseconds wait) {
  AnyStore::Time end = steady_clock::now() + AtMostTimeMax(wait);
  while (steady_clock::now() < end) {
    std::unique_ptr<Stream> stream;
    v1::WatchResponse first;
    absl::Status status = Open(end, &stream, &first);
    if (status.ok()) {
      // The first message has no events. Run opens its own stream at this position.
      request_.set_resume(first.resume());
      told_.resume = first.resume();
      told_.resolved = first.resolved();
      return Timestamp(first.resolved());
    }
    if (!MayResume(status)) break;
    std::this_thread::sleep_for(kPause);
  }
  return {};
}

absl::Status WatchFeed::Open(AnyStore::Time end, std::unique_ptr<Stream>* stream,
                             v1::WatchResponse* message) {
  bool late = false;
  absl::Status status = stores_.Try(
      [&](const auto& channel, AnyStore::Time until) {
        v1::Kv::Stub stub(channel);
        grpc::Status first = ReadFirst<v1::WatchResponse>(
            [&](auto* context, auto* queue) {
              return stub.PrepareAsyncWatch(context, request_, queue);
            },
            until, stream, message);
        late = late || first.error_code() == grpc::StatusCode::DEADLINE_EXCEEDED;
        return first;
      },
      std::min(end, std::max(stores_.Deadline(), steady_clock::now() + open_time_)),
      {.takes = open_time_});
  if (status.ok()) return status;
  if (late) open_time_ = std::min(2 * open_time_, kOpenTimeMax);
  // The time may have run out before every store was tried.
  stores_.Skip();
  return status;
}

void WatchFeed::End() {
  {
    std::lock_guard lock(mutex_);
    ended_ = true;
    if (stream_ != nullptr) stream_->Cancel();
  }
  changed_.notify_all();
}

bool WatchFeed::ended() {
  std::lock_guard lock(mutex_);
  return ended_;
}

void WatchFeed::Run() {
  while (!ended()) {
    (void)finder_.Find();
    std::unique_ptr<Stream> stream;
    v1::WatchResponse message;
    absl::Status status = Open(AnyStore::Time::max(), &stream, &message);
    bool from_now = request_.after() == 0 && request_.resume().empty();
    if (uint64_t start = start_max_; from_now && start != 0 && start < message.resolved()) {
      request_.set_after(start);
      continue;
    }
    if (status.ok()) status = ReadAll(stream.release(), &message);
    // While no store answers, the watch waits for one.
    if (!status.ok() && !MayResume(status)) {
      Give(status);
      return;
    }
    std::this_thread::sleep_for(kPause);
  }
}

absl::Status WatchFeed::ReadAll(Stream* stream, v1::WatchResponse* message) {
  std::shared_ptr<Stream> kept(stream);
  {
    std::lock_guard lock(mutex_);
    if (ended_) return absl::OkStatus();
    stream_ = kept;
  }
  absl::Status status;
  do {
    auto changes = Take(message);
    if (!changes.ok()) {
      status = changes.status();
    } else if (!Give(*std::move(changes))) {
      break;
    }
  } while (status.ok() && stream->Read(message, steady_clock::now() + kQuietMax));
  {
    std::lock_guard lock(mutex_);
    stream_ = nullptr;
    if (ended_) return absl::OkStatus();
  }
  if (status.ok()) status = FromGrpc(stream->Finish());
  // One that ends without a word is left as well.
  if (status.ok()) status = absl::UnavailableError("the store ended the watch");
  if (MayResume(status)) stores_.Skip();
  return status;
}

absl::StatusOr<Changes> WatchFeed::Take(v1::WatchResponse* message) {
  Changes out;
  out.changes.reserve(static_cast<size_t>(message->events_size()));
  for (v1::WatchEvent& event : *message->mutable_events()) {
    Change& change = out.changes.emplace_back();
    v1::Version* version = event.mutable_version();
    absl::Status valid;
    if (!request_.keys_only() && !event.deleted()) valid = CheckValue(event.key(), *version);
    if (!request_.keys_only() && event.has_previous())
      valid.Update(CheckValue(event.key(), event.previous()));
    if (!valid.ok()) return valid;
    change.deleted = event.deleted();
    change.value = std::move(*version->mutable_value());
    change.version = version->version();
    change.expires_at = version->expires_at();
    if (event.has_previous())
      change.previous = std::move(*event.mutable_previous()->mutable_value());
    change.key = std::move(*event.mutable_key());
  }
  out.resolved = message->resolved();
  out.resume = message->resume();
  request_.clear_after();
  request_.set_resume(message->resume());
  return out;
}

bool WatchFeed::Give(absl::StatusOr<Changes> changes) {
  if (seen_ != nullptr) {
    if (ended()) return false;
    seen_(std::move(changes));
    return !ended();
  }
  std::unique_lock lock(mutex_);
  // One that tells only how far the watch is takes the last one's place.
  bool nothing_new = changes.ok() && changes->changes.empty() && !given_.empty() &&
                     given_.back().ok() && given_.back()->changes.empty();
  if (nothing_new) given_.pop_back();
  changed_.wait(lock, [this] { return ended_ || given_.size() < kGivenMax; });
  if (ended_) return false;
  given_.push_back(std::move(changes));
  changed_.notify_all();
  return true;
}

absl::StatusOr<Changes> WatchFeed::Next(std::chrono::milliseconds wait) {
  if (seen_ != nullptr)
    return absl::FailedPreconditionError("this watch delivers its changes to a callback");
  auto until = steady_clock::now() + AtMostTimeMax(wait);
  std::unique_lock lock(mutex_);
  while (true) {
    if (!changed_.wait_until(lock, until, [this] { return !given_.empty(); })) return told_;
    if (!given_.front().ok()) return given_.front();
    Changes next = *std::move(given_.front());
    given_.pop_front();
    changed_.notify_all();
    told_.resolved = next.resolved;
    told_.resume = next.resume;
    if (!next.changes.empty() || !std::exchange(begun_, true)) return next;
  }
}

WatcherImpl::~WatcherImpl() {
  if (process_.forked()) {
    // The thread is the parent's, and may have held what the feed has.
    thread_.detach();
    // NOLINTNEXTLINE(bugprone-unhandled-exception-at-new)
    new std::shared_ptr<WatchFeed>(std::move(feed_));
    return;
  }
  feed_->End();
  // A callback may end its own watch.
  thread_.get_id() == std::this_thread::get_id() ? thread_.detach() : thread_.join();
}

absl::StatusOr<Changes> WatcherImpl::Next(std::chrono::milliseconds wait) {
  return process_.forked() ? process_.Check() : feed_->Next(wait);
}

std::unique_ptr<Watcher> ClientImpl::Watch(const WatchOptions& options, Watcher::Seen seen) {
  auto feed = std::make_shared<WatchFeed>(options_, security_, options, std::move(seen));
  if (options.after == 0 && options.resume.empty() && !thread_->process().forked()) {
    Timestamp start = feed->StartNow(options_.deadline);
    // This task runs before every write that is submitted after Watch has returned.
    thread_->Post([session = thread_->session(), start, weak = std::weak_ptr<WatchFeed>(feed)] {
      // Stores of earlier versions do not raise their groups' clocks to the start. The token does.
      if (start) return session->NoteToken(start, /*fresh=*/false);
      session->OnNextWrite([weak](Timestamp token) {
        if (auto unstarted = weak.lock()) unstarted->StartNoLaterThan(token);
      });
    });
  }
  return std::make_unique<WatcherImpl>(std::move(feed));
}

}  // namespace kvd::client
