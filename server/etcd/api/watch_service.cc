// The service Watch: the watches of one stream, their ids, and progress.
#include <algorithm>
#include <deque>

#include "etcd/watch.pb.h"
#include "server/etcd/api/services.h"
#include "server/group/etcd/errors.h"

namespace kvd::etcd {
namespace {

// In a response that is for no single watch.
constexpr int64_t kNoWatch = -1;

// For a header that has none: no client may take it for progress.
constexpr int64_t kNoRevision = -1;

// As Go prints an error of gRPC: clients compare the text.
std::string AsGoError(const absl::Status& status) {
  const char* code = absl::IsPermissionDenied(status)    ? "PermissionDenied"
                     : absl::IsUnauthenticated(status)   ? "Unauthenticated"
                     : absl::IsResourceExhausted(status) ? "ResourceExhausted"
                                                         : "InvalidArgument";
  return absl::StrCat("rpc error: code = ", code, " desc = ", status.message());
}

bool IsFiltered(const pb::WatchCreateRequest& watch, const mvccpb::Event& event) {
  auto filter = event.type() == mvccpb::Event::PUT ? pb::WatchCreateRequest::NOPUT
                                                   : pb::WatchCreateRequest::NODELETE;
  return std::count(watch.filters().begin(), watch.filters().end(), filter) != 0;
}

size_t WaitingBytes(const Message& request) { return 256 + request.ByteSizeLong(); }

class WatchStream : public Exchange {
 public:
  using Exchange::Exchange;

  void Receive(MessagePtr request) override {
    if (ended()) return;
    if (absl::Status fits = AddWaiting(WaitingBytes(*request)); !fits.ok()) return End(fits);
    waiting_.push_back(std::move(static_cast<pb::WatchRequest&>(*request)));
    if (!std::exchange(asking_, true)) AskRevision();
  }

  void EndOfRequests() override {
    requests_ended_ = true;
    EndIfRefused();
  }

  void OnDrained() override {
    if (!std::exchange(was_full_, false)) return;
    for (const auto& [id, watch] : watches_) api().hub().Resume(watch.in_hub);
  }

 private:
  struct Open {
    pb::WatchCreateRequest request;
    admission::Holdings::Hold hold;
    WatchId in_hub = 0;
    bool idle = true;  // since the last progress notification was due
  };

  void OnEnd(const absl::Status&) override {
    for (const auto& [id, watch] : watches_) api().hub().Remove(watch.in_hub);
    watches_.clear();
    progress_timer_.reset();
  }

  // One read of the keyspace's revision serves all requests that came before it.
  void AskRevision() {
    auto serve = [this, count = waiting_.size()](wire::EtcdAnswer& answer) {
      for (size_t i = 0; i < count && !ended(); ++i, waiting_.pop_front()) {
        pb::WatchRequest& request = waiting_.front();
        RemoveWaiting(WaitingBytes(request));
        if (request.has_create_request()) Create(request.mutable_create_request(), answer);
        if (request.has_cancel_request()) Close(request.cancel_request().watch_id(), {});
        if (request.has_progress_request()) AskProgress(answer.revision());
      }
      asking_ = !waiting_.empty() && !ended();
      asking_ ? AskRevision() : EndIfRefused();
    };
    api().client().Read({}, Freshness::kStale, OrEnd(shared_from_this(), serve));
  }

  // Empty, or why the watch is refused.
  std::string Check(const pb::WatchCreateRequest& request, admission::Holdings::Hold* hold) {
    // An older rule of rights must not stay in force for the other watches.
    CheckRights();
    Needed needed(api().view().prefix, request);
    absl::Status allowed = Admit(needed, request);
    if (absl::IsUnavailable(allowed)) End(allowed);
    if (!allowed.ok()) return Refuse(allowed);
    const std::string& end = request.range_end();
    if (!end.empty() && end != std::string(1, '\0') && request.key() >= end)
      return "mvcc: watcher range is empty";
    if (request.watch_id() != 0 && watches_.contains(request.watch_id()))
      return "mvcc: duplicate watch ID provided on the WatchStream";
    if (ticket() == nullptr) return "";
    // The stream, the hub and its index each keep copies of the range.
    constexpr size_t kWatchBytes = 1 << 10, kRequestCopies = 5;
    auto taken = ticket()->Take(admission::Held::kWatches,
                                kWatchBytes + kRequestCopies * request.ByteSizeLong());
    if (!taken.ok()) return Refuse(Exhausted(taken.status().message()));
    *hold = *std::move(taken);
    return "";
  }

  std::string Refuse(const absl::Status& error) {
    refusal_ = error;
    if (ticket() != nullptr) ticket()->NoteOutcome(error);
    return AsGoError(error);
  }

  void Create(pb::WatchCreateRequest* request, const wire::EtcdAnswer& now) {
    if (request->key().empty()) request->set_key(std::string(1, '\0'));
    pb::WatchResponse created;
    created.set_created(true);
    admission::Holdings::Hold hold;
    created.set_cancel_reason(Check(*request, &hold));
    created.set_canceled(!created.cancel_reason().empty());
    int64_t id = created.canceled() ? kNoWatch : request->watch_id();
    if (id == 0) {
      while (watches_.contains(next_id_)) ++next_id_;
      id = next_id_++;
    }
    created.set_watch_id(id);
    Send(&created, now.revision());
    if (created.canceled() || ended()) return;
    int64_t from = request->start_revision() != 0 ? request->start_revision() : now.revision() + 1;
    Open& open = watches_[id];
    open.request.Swap(request);
    open.hold = std::move(hold);
    int64_t compacted =
        std::max(now.status().compact_revision(), api().client().view().compacted.load());
    if (from < compacted) return OnCompacted(id, compacted);
    open.in_hub = api().hub().Add(
        {open.request.key(), open.request.range_end(), std::max<int64_t>(from, 1),
         open.request.prev_kv(), [this](size_t bytes) { return MayDeliver(bytes); },
         [this, id](const Events& events, int64_t revision) { OnEvents(id, events, revision); },
         [this, id](int64_t revision) { OnCompacted(id, revision); },
         [this](Task read) { RunInTurn(std::move(read)); },
         [this, id](const absl::Status& error) { Close(id, AsGoError(error)); }},
        now.revision());
    if (open.request.progress_notify() && progress_timer_ == nullptr) NotifyLater();
  }

  bool MayDeliver(size_t bytes) {
    bool has_room = HasRoom(bytes);
    was_full_ = was_full_ || !has_room;
    return has_room;
  }

  void Close(int64_t id, const std::string& reason) {
    auto watch = watches_.extract(id);
    if (!watch) return;
    api().hub().Remove(watch.mapped().in_hub);
    pb::WatchResponse response;
    response.set_watch_id(id);
    response.set_canceled(true);
    response.set_cancel_reason(reason);
    Send(&response);
  }

  // As in etcd the id stays taken until the client cancels it.
  void OnCompacted(int64_t id, int64_t compact_revision) {
    watches_.at(id).in_hub = 0;
    pb::WatchResponse response;
    response.set_watch_id(id);
    response.set_canceled(true);
    response.set_compact_revision(compact_revision);
    Send(&response, kNoRevision);
  }

  // Cancels the watches whose rights are gone.
  void CheckRights() {
    if (!RightsAreOutdated()) return;
    std::map<int64_t, absl::Status> refused;
    for (const auto& [id, watch] : watches_) {
      absl::Status allowed = Readmit(watch.request);
      if (!allowed.ok()) refused[id] = allowed;
    }
    for (const auto& [id, status] : refused) {
      // After UNAVAILABLE, clients log in again and resume all watches of the stream.
      if (absl::IsUnauthenticated(status) || absl::IsUnavailable(status))
        return End(absl::UnavailableError(status.message()));
      Close(id, AsGoError(refusal_ = status));
    }
    EndIfRefused();
  }

  // Patroni ignores cancellations. It would wait for ever on a stream that can have no more events.
  void EndIfRefused() {
    if (requests_ended_ && waiting_.empty() && watches_.empty() && !refusal_.ok()) End(refusal_);
  }

  void OnEvents(int64_t id, const Events& events, int64_t revision) {
    ExchangePtr alive = shared_from_this();
    CheckRights();
    auto watch = watches_.find(id);
    if (watch == watches_.end()) return;
    const pb::WatchCreateRequest& request = watch->second.request;
    pb::WatchResponse response;
    response.set_watch_id(id);
    // The response borrows the events, which other watches get too.
    auto send = [&](bool fragment) {
      response.set_fragment(fragment);
      Send(&response, revision);
      response.mutable_events()->UnsafeArenaExtractSubrange(0, response.events_size(), nullptr);
    };
    size_t bytes = 0;
    for (const mvccpb::Event* event : events) {
      if (IsFiltered(request, *event)) continue;
      size_t more = request.fragment() ? event->ByteSizeLong() : 0;
      bool full = bytes + more >= api().options().request_bytes_max && response.events_size() > 0;
      if (full) send(/*fragment=*/true);
      bytes = (full ? 0 : bytes) + more;
      response.mutable_events()->UnsafeArenaAddAllocated(const_cast<mvccpb::Event*>(event));
    }
    if (response.events().empty()) return;
    send(/*fragment=*/false);
    watch->second.idle = false;
    sent_ = std::max(sent_, revision);
  }

  void AskProgress(int64_t revision) {
    CheckRights();
    Needed needed(api().view().prefix, pb::WatchProgressRequest::default_instance());
    absl::Status allowed = Admit(needed, pb::WatchProgressRequest::default_instance());
    if (!allowed.ok()) return End(allowed);
    progress_wanted_ = std::max(progress_wanted_, revision);
    if (progress_owed_++ == 0) TellProgress();
  }

  // A client resumes behind the revision that it is told: no watch may lack an event up to there,
  // nor have got one beyond it.
  void TellProgress() {
    WatchHub& hub = api().hub();
    int64_t revision = std::max({progress_wanted_, sent_, hub.revision()});
    for (const auto& [id, watch] : watches_) {
      if (watch.in_hub == 0 || hub.Delivered(watch.in_hub) >= revision) continue;
      return hub.AfterDelivery([self = Share(this)] { self->TellProgress(); });
    }
    // A client applies a response for kNoWatch to all its watches. One that starts at a future
    // revision would then resume below its start, so only the others get progress, each by its id.
    auto starts_later = [revision](const auto& watch) {
      return watch.second.request.start_revision() > revision + 1;
    };
    bool for_all = std::none_of(watches_.begin(), watches_.end(), starts_later);
    for (; progress_owed_ > 0 && for_all; --progress_owed_) SendProgress(kNoWatch, revision);
    if (std::exchange(progress_owed_, 0) == 0) return;
    for (const auto& watch : watches_) {
      if (watch.second.in_hub != 0 && !starts_later(watch)) SendProgress(watch.first, revision);
    }
  }

  void SendProgress(int64_t id, int64_t revision) {
    pb::WatchResponse response;
    response.set_watch_id(id);
    Send(&response, revision);
  }

  void NotifyLater() {
    progress_timer_ = api().client().loop()->After(api().options().progress_interval, [this] {
      WatchHub& hub = api().hub();
      for (auto& [id, watch] : watches_) {
        bool due = std::exchange(watch.idle, true) && watch.request.progress_notify();
        if (due && watch.in_hub != 0 && HasRoom(0) && hub.Delivered(watch.in_hub) == hub.revision())
          SendProgress(id, hub.revision());
      }
      NotifyLater();
    });
  }

  std::deque<pb::WatchRequest> waiting_;
  bool asking_ = false;
  bool requests_ended_ = false;
  absl::Status refusal_;  // of the latest watch that was refused for its rights or a limit
  std::map<int64_t, Open> watches_;
  int64_t next_id_ = 0;
  bool was_full_ = false;  // the hub holds a watch back for lack of room
  int64_t sent_ = 0;       // the highest revision in a response with events
  int64_t progress_wanted_ = 0;
  int progress_owed_ = 0;  // responses
  std::unique_ptr<Timer> progress_timer_;
};

}  // namespace

void ServeWatch(Api* api) { api->ServeStream<WatchStream>("etcdserverpb.Watch.Watch"); }

}  // namespace kvd::etcd
