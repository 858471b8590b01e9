#include "proto/network/grpc/grpc_network.h"

#include <algorithm>
#include <cstdlib>
#include <iostream>

#include "proto/foundation/base/limits.h"
#include "proto/foundation/base/status_message.h"
#include "proto/items/items.h"
#include "proto/items/request_id.h"
#include "proto/items/seal.h"
#include "proto/network/queue_progress.h"
#include "proto/types/error.h"
#include "proto/types/released_errors.h"

namespace kvd::client {
namespace {

// What leaves in one message; a request at its limit still fits.
constexpr size_t kMessageBytesTarget = 1 << 20;
constexpr size_t kMessageItemsMax = 1024;
// So many are worth a message before the end of the turn. Writes also share a sync.
constexpr size_t kEarlyGetsMin = 32;
constexpr size_t kEarlyRequestsMin = 128;
static_assert(kMessageItemsMax <= kPipelineItemsMax);

}  // namespace

absl::Status FromGrpc(const grpc::Status& status) {
  if (status.ok()) return absl::OkStatus();
  if (!status.error_details().empty()) return ParseStatus(status.error_details());
  // gRPC reports a failed connection attempt only in a long text, of which the cause is kept.
  constexpr std::string_view kBeforeCause = "Failed to connect to remote host: ";
  const std::string text = status.error_message();
  const size_t at = text.find(kBeforeCause);
  if (at == std::string::npos || !text.starts_with("failed to connect"))
    return WithReleasedReason({static_cast<absl::StatusCode>(status.error_code()), text});
  return WithReason(
      absl::UnavailableError("cannot connect: " + text.substr(at + kBeforeCause.size())),
      ErrorReason::kUnreachable);
}

// Kept alive by the operations under way.
class GrpcNetwork::Stream : public std::enable_shared_from_this<Stream> {
 public:
  Stream(CqLoop* loop, const std::shared_ptr<grpc::Channel>& channel, bool sealed,
         std::shared_ptr<TransferProbe> probe)
      : loop_(loop), sealed_(sealed), probe_(std::move(probe)), stub_(v1::Kv::NewStub(channel)) {}

  bool closed() const { return closed_; }
  // The store has answered: calls are sent at once.
  bool established() const { return established_; }

  void Start() {
    stream_ = stub_->PrepareAsyncPipeline(&context_, loop_->queue());
    stream_->StartCall(Tag([this](bool ok) {
      if (!ok) return Close();
      // Nothing is written before the server has answered: until then a failure certainly means
      // that nothing was executed.
      stream_->ReadInitialMetadata(Tag([this](bool ok) {
        if (!ok) return Close();
        established_ = true;
        Read();
        Write();
      }));
    }));
  }

  void Call(RequestItem item, Duration timeout,
            std::function<void(absl::StatusOr<ResponseItem>)> done) {
    uint64_t id = next_id_++;
    Pending& pending = pending_.try_emplace(pending_.end(), id)->second;
    pending.caller_id = item.id();
    pending.done = std::move(done);
    item.set_id(id);
    size_t early_min = item.has_get() ? kEarlyGetsMin : kEarlyRequestsMin;
    if (sealed_) Seal(&item);
    pending.begin = loop_->Now();
    pending.timeout = timeout;
    ExpireAt(pending.begin + TimeoutOf(pending));
    waiting_.push_back(std::move(item));
    // If all requests travelled in one message, the client and the store would work only in turns.
    bool half = waiting_.size() >= std::max(early_min, pending_.size() / 2);
    if (half && established_ && !writing_ && !closed_) return Write();
    WriteSoon();
  }

  void Stop() { context_.TryCancel(); }

 private:
  struct Pending {
    uint64_t caller_id = 0;
    bool sent = false;
    MonotonicTime begin;
    Duration timeout;
    TransferProbe::Transfer upload;  // set if its message was large
    std::function<void(absl::StatusOr<ResponseItem>)> done;
  };

  CqTag* Tag(std::function<void(bool)> f) {
    return loop_->StreamTag([self = shared_from_this(), f = std::move(f)](bool ok) { f(ok); });
  }

  // Another store may respond while this connection is still being established.
  Duration TimeoutOf(const Pending& call) const {
    return established_ ? call.timeout : std::min<Duration>(call.timeout, kConnectPatience);
  }

  // One timer serves all calls. Timeouts are rare, so it is not reset when a call completes.
  void ExpireAt(MonotonicTime when) {
    if (timer_ != nullptr && timer_due_ <= when) return;
    timer_due_ = when;
    timer_ = loop_->After(when - loop_->Now(), [this] { shared_from_this()->Expire(); });
  }

  void Expire() {
    constexpr Duration kScanIntervalMin = milliseconds(5);
    timer_.reset();
    MonotonicTime now = loop_->Now(), next = MonotonicTime::max();
    std::vector<Pending> expired;
    for (auto it = pending_.begin(); it != pending_.end();) {
      const auto& [id, call] = *it;
      // A call that is not sent in time must never be sent: its deadline may have passed.
      MonotonicTime since =
          call.sent ? std::max({call.begin, progress_.AdvancedAt(id), probe_->alive_at()})
                    : call.begin;
      MonotonicTime end = since + TimeoutOf(call);
      if (end <= now) {
        expired.push_back(std::move(pending_.extract(it++).mapped()));
      } else {
        next = std::min(next, end);
        ++it;
      }
    }
    if (!pending_.empty()) ExpireAt(std::max(next, now + kScanIntervalMin));
    // Retries to a peer that reads nothing would accumulate.
    std::erase_if(waiting_, [this](const auto& item) { return !pending_.contains(item.id()); });
    for (const Pending& call : expired) {
      call.done(call.sent ? OutcomeUnknownError("did not respond in time")
                          : absl::UnavailableError("is unreachable"));
    }
  }

  // Requests that are made in the same turn leave together.
  void WriteSoon() {
    if (!established_ || writing_ || write_posted_) return;
    write_posted_ = true;
    loop_->Post([self = shared_from_this()] {
      self->write_posted_ = false;
      if (!self->writing_ && !self->closed_) self->Write();
    });
  }

  void Write() {
    request_.Clear();
    size_t bytes = 0;
    size_t taken = 0;
    while (taken < waiting_.size() && taken < kMessageItemsMax && bytes < kMessageBytesTarget) {
      RequestItem& item = waiting_[taken++];
      auto it = pending_.find(item.id());
      if (it == pending_.end()) continue;  // timed out before it left
      size_t item_bytes = item.ByteSizeLong();
      if (bytes != 0 && bytes + item_bytes > kRequestBytesMax) {
        --taken;
        break;
      }
      it->second.sent = true;
      bytes += item_bytes;
      *request_.add_items() = std::move(item);
    }
    waiting_.erase(waiting_.begin(), waiting_.begin() + static_cast<ptrdiff_t>(taken));
    if (request_.items().empty()) return;
    request_.set_announce(true);
    if (bytes >= kAnnouncedBytesMin) {
      const TransferProbe::Transfer upload = probe_->Begin(bytes);
      for (const RequestItem& item : request_.items()) pending_.at(item.id()).upload = upload;
    }
    writing_ = true;
    stream_->Write(request_, Tag([this](bool ok) {
                     writing_ = false;
                     // The read fails too, and then the store's status is known.
                     if (!ok) return reading_ ? void() : Close();
                     if (!waiting_.empty()) Write();
                   }));
  }

  void Read() {
    stream_->Read(&response_, Tag([this](bool ok) {
      reading_ = false;
      if (!ok) return Close(/*has_ended=*/true);
      responded_ = true;
      MonotonicTime now = loop_->Now();
      download_ =
          response_.announced_bytes() == 0 ? nullptr : probe_->Begin(response_.announced_bytes());
      progress_.ForgetBefore(pending_.empty() ? next_id_ : pending_.begin()->first);
      for (ResponseItem& item : *response_.mutable_items()) {
        if (sealed_ && !(item.has_sealed() && Unseal(&item))) return Close();
        // These requests wait for other clients, not in the queue.
        const bool waited = item.has_changes() || item.has_acquire() || item.has_take() ||
                            item.has_get_leader() || item.has_change_index();
        if (!item.has_error() && !waited) progress_.NoteResponse(item.id(), now);
        auto it = pending_.find(item.id());
        if (it == pending_.end()) continue;
        item.set_id(it->second.caller_id);
        bool rejected = item.error().code() == grpc::StatusCode::UNAUTHENTICATED;
        rejected_ = rejected_ || rejected;
        accepted_ = accepted_ || (!rejected_ && !item.has_error());
        auto call = pending_.extract(it);
        if (rejected && accepted_ && !sealed_) {
          // The credentials of this stream were revoked. The next stream may have new ones.
          call.mapped().done(absl::UnavailableError(item.error().message()));
        } else {
          call.mapped().done(std::move(item));
        }
      }
      if (rejected_ && pending_.empty()) return Close();
      if (!closed_) Read();
    }));
    reading_ = true;
  }

  void Close(bool has_ended = false) {
    if (closed_) return;
    closed_ = true;
    download_ = nullptr;
    if (!has_ended) context_.TryCancel();
    stream_->Finish(&status_, Tag([this](bool) { FailAll(); }));
  }

  void FailAll() {
    timer_.reset();
    const absl::Status error = FromGrpc(status_);
    const std::string why(error.message().empty() ? "the connection was closed" : error.message());
    const absl::Status unsent =
        absl::IsUnavailable(error) ? WithMessage(error, why) : absl::UnavailableError(why);
    // A store that refuses the stream has read none of its requests.
    const bool refused =
        absl::IsResourceExhausted(error) && !status_.error_details().empty() && !responded_;
    for (const auto& [id, call] : std::exchange(pending_, {}))
      call.done(call.sent && !refused ? OutcomeUnknownError(why) : unsent);
  }

  CqLoop* const loop_;
  const bool sealed_;
  const std::shared_ptr<TransferProbe> probe_;
  TransferProbe::Transfer download_;  // set while an announced message arrives
  const std::unique_ptr<v1::Kv::Stub> stub_;
  grpc::ClientContext context_;
  std::unique_ptr<grpc::ClientAsyncReaderWriter<v1::PipelineRequest, v1::PipelineResponse>> stream_;
  grpc::Status status_;
  bool established_ = false;
  bool writing_ = false;
  bool write_posted_ = false;
  bool reading_ = false;
  bool responded_ = false;
  bool closed_ = false;
  // The store does not accept the token that the stream began with. A new stream has a new one.
  bool rejected_ = false;
  bool accepted_ = false;  // a request has succeeded with the stream's credentials
  uint64_t next_id_ = 1;
  std::map<uint64_t, Pending> pending_;
  QueueProgress progress_;
  std::unique_ptr<Timer> timer_;
  MonotonicTime timer_due_;
  std::vector<RequestItem> waiting_;
  v1::PipelineRequest request_;
  v1::PipelineResponse response_;
};

GrpcNetwork::~GrpcNetwork() { Stop(); }

void GrpcNetwork::Stop() {
  stopped_ = true;
  for (auto& [address, store] : stores_) {
    for (const Connection* connection : {&store.calls, &store.uploads}) {
      if (connection->stream != nullptr) connection->stream->Stop();
    }
    store.probe->Stop();
  }
}

GrpcNetwork::Store& GrpcNetwork::StoreAt(const std::string& address) {
  if (auto known = stores_.find(address); known != stores_.end()) return known->second;
  Store store{{SteadyChannel(address, security_), nullptr},
              {SteadyChannel(address, security_, ChannelUse::kUploads), nullptr},
              std::make_shared<TransferProbe>(loop_, address, security_)};
  return stores_.try_emplace(address, std::move(store)).first->second;
}

std::shared_ptr<grpc::Channel> GrpcNetwork::ChannelTo(const std::string& address, ChannelUse use) {
  return StoreAt(address).For(use).channel.Get(loop_->Now());
}

bool GrpcNetwork::WouldWait(const std::string& address, ChannelUse use) {
  SteadyChannel& channel = StoreAt(address).For(use).channel;
  (void)channel.Get(loop_->Now());
  return channel.WouldWait(loop_->Now());
}

void GrpcNetwork::Call(const std::string& address, RequestItem item, Duration timeout,
                       std::function<void(absl::StatusOr<ResponseItem>)> done) {
  static const bool traces = std::getenv("KVD_TRACE") != nullptr;
  const v1::RequestHeader* header = traces ? HeaderOf(item) : nullptr;
  if (header != nullptr && header->has_writer()) {
    const v1::Writer& writer = header->writer();
    std::cerr << absl::StrCat(
        "sending request=", RequestId(ClientId(writer.client_id()), Sequence(writer.sequence())),
        " attempt=", writer.attempt(), " to=", address, "\n");
  }
  if (stopped_) return done(absl::UnavailableError("the client is stopping"));
  const ChannelUse use = item.has_get() ? ChannelUse::kCalls : UseFor(item.ByteSizeLong());
  auto& stream = StoreAt(address).For(use).stream;
  bool established = stream != nullptr && stream->established() && !stream->closed();
  if (!established && WouldWait(address, use)) {
    loop_->Post([done = std::move(done)] { done(absl::UnavailableError("is unreachable")); });
    return;
  }
  if (stream == nullptr || stream->closed()) {
    stream = std::make_shared<Stream>(loop_, ChannelTo(address, use), sealed_, ProbeOf(address));
    stream->Start();
  }
  stream->Call(std::move(item), timeout, std::move(done));
}

}  // namespace kvd::client
