#include "server/console/local_call.h"

#include <utility>

#include "proto/network/grpc/grpc_network.h"
#include "server/grpc/auth/relayed_peer.h"

namespace kvd::console {

void LocalCall::Start(const std::shared_ptr<grpc::Channel>& channel, const std::string& path,
                      const service::Peer& peer, const std::string& request) {
  service::RelayPeer(peer, &context_);
  loop_->Post([this, self = shared_from_this(), channel, path, bytes = grpc::Slice(request)] {
    stream_ = grpc::GenericStub(channel).PrepareCall(&context_, path, loop_->queue());
    stream_->StartCall(loop_->StreamTag([this, self, bytes](bool started) {
      if (!started) return Read();
      stream_->WriteLast(grpc::ByteBuffer(&bytes, 1), {},
                         loop_->StreamTag([self](bool) { self->Read(); }));
    }));
  });
}

void LocalCall::Read() {
  stream_->Read(&buffer_, loop_->StreamTag([this, self = shared_from_this()](bool read) {
    if (!read) {
      return stream_->Finish(&status_, loop_->StreamTag([this, self](bool) {
        Deliver({.end = client::FromGrpc(status_)});
      }));
    }
    grpc::Slice bytes;
    (void)buffer_.DumpToSingleSlice(&bytes);  // fails only for an empty buffer
    buffer_.Clear();
    Deliver({.response = std::string(bytes.begin(), bytes.end())});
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
    Take();
  } else {
    wake_();
  }
}

std::optional<LocalCall::Event> LocalCall::Take() {
  std::optional<Event> event;
  {
    MutexLock lock(&mutex_);
    event.swap(event_);
  }
  if (event && !event->end) loop_->Post([self = shared_from_this()] { self->Read(); });
  return event;
}

// The remaining events are discarded, so that the call finishes.
void LocalCall::Cancel() {
  {
    MutexLock lock(&mutex_);
    cancelled_ = true;
  }
  loop_->Post([self = shared_from_this()] { self->context_.TryCancel(); });
  Take();
}

}  // namespace kvd::console
