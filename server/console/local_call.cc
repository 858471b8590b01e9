#include "server/console/local_call.h"

#include <utility>

#include "absl/strings/numbers.h"
#include "proto/network/grpc/grpc_network.h"
#include "server/admission/cost.h"
#include "server/grpc/auth/relayed_peer.h"

namespace kvd::console {
namespace {

// The size of a large response; otherwise 0.
size_t AnnouncedBytes(const grpc::ClientContext& context) {
  auto field = context.GetServerInitialMetadata().find("kvd-answer-bytes");
  if (field == context.GetServerInitialMetadata().end()) return 0;
  absl::string_view text(field->second.data(), field->second.size());
  size_t bytes = 0;
  return absl::SimpleAtoi(text.substr(0, text.find(';')), &bytes) ? bytes : 0;
}

}  // namespace

void LocalCall::Start(const std::shared_ptr<grpc::Channel>& channel, const std::string& path,
                      const service::Peer& peer, const std::string& request) {
  service::RelayPeer(peer, &context_);
  loop_->Post([this, self = shared_from_this(), channel, path, bytes = grpc::Slice(request)] {
    stream_ = grpc::GenericStub(channel).PrepareCall(&context_, path, loop_->queue());
    stream_->StartCall(loop_->StreamTag([this, self, bytes](bool started) {
      if (!started) return Read();
      stream_->WriteLast(grpc::ByteBuffer(&bytes, 1), {},
                         loop_->StreamTag([self](bool) { self->AwaitResponse(); }));
    }));
  });
}

void LocalCall::AwaitResponse() {
  if (turns_.expired()) return Read();
  stream_->ReadInitialMetadata(loop_->StreamTag([this, self = shared_from_this()](bool read) {
    std::shared_ptr<admission::ResponseTurns> turns = turns_.lock();
    size_t bytes = read ? AnnouncedBytes(context_) : 0;
    if (bytes == 0 || turns == nullptr) return Read();
    turns->Await(owner_, bytes, [self, bytes] {
      self->turn_bytes_ = bytes;
      self->Read();
    });
  }));
}

void LocalCall::EndTurn() {
  std::shared_ptr<admission::ResponseTurns> turns = turns_.lock();
  if (turns != nullptr && turn_bytes_ != 0) turns->End(owner_, std::exchange(turn_bytes_, 0));
}

void LocalCall::Read() {
  stream_->Read(&buffer_, loop_->StreamTag([this, self = shared_from_this()](bool read) {
    if (!read) {
      return stream_->Finish(&status_, loop_->StreamTag([this, self](bool) {
        Deliver({.end = client::FromGrpc(status_)});
      }));
    }
    Event event;
    event.response.Swap(&buffer_);
    Deliver(std::move(event));
  }));
}

void LocalCall::Deliver(Event event) {
  bool cancelled = false;
  {
    MutexLock lock(&mutex_);
    event_ = std::move(event);
    cancelled = cancelled_;
  }
  if (cancelled) {
    EndTurn();
    Take();
  } else {
    wake_();
  }
}

std::optional<LocalCall::Event> LocalCall::Take() {
  std::optional<Event> event;
  bool reads = false;
  {
    MutexLock lock(&mutex_);
    event.swap(event_);
    reads = read_deferred_ || (event && !event->end);
    read_deferred_ = !unary_ && !cancelled_ && event &&
                     event->response.Length() >= admission::kLargeMessageBytes;
    reads = reads && !read_deferred_;
  }
  if (reads) loop_->Post([self = shared_from_this()] { self->Read(); });
  return event;
}

// The remaining events are discarded, so that the call finishes.
void LocalCall::Cancel() {
  {
    MutexLock lock(&mutex_);
    cancelled_ = true;
  }
  loop_->Post([self = shared_from_this()] {
    self->context_.TryCancel();
    self->EndTurn();
  });
  Take();
}

}  // namespace kvd::console
