// A second connection to a store, for copies of heartbeats and of their responses. On a slow link,
// one large entry can occupy the main stream for longer than an election timeout. Lives on its
// loop.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "proto/foundation/runtime/grpc/channel.h"
#include "raft/transport/grpc/outgoing_link.h"

namespace kvd::raft {

class BypassLink {
 public:
  // `damaged` outlives it.
  BypassLink(CqLoop* loop, uint64_t* damaged, const std::string& address, const Security& security,
             Duration patience, std::function<internal::v1::Hello()> hello)
      : queue_(kQueueBytesMax, patience) {
    auto bypass_hello = [hello = std::move(hello)] {
      internal::v1::Hello marked = hello();
      marked.set_bypass(true);
      return marked;
    };
    link_ = std::make_shared<OutgoingLink>(
        loop, damaged, internal::v1::RaftTransport::NewStub(MakeChannel(address, security)),
        &queue_, std::move(bypass_hello), [](internal::v1::MessageBatch*) { return ""; },
        [this](bool, const std::string&) { ended_ = true; });
    link_->Start();
  }
  ~BypassLink() { link_->Stop(); }

  bool ended() const { return ended_; }
  void Send(const GroupMessage& message) { queue_.outbox.Add(message); }
  void Flush() { link_->Flush(); }

 private:
  static constexpr size_t kQueueBytesMax = 1 << 20;

  PeerQueue queue_;
  std::shared_ptr<OutgoingLink> link_;
  bool ended_ = false;
};

}  // namespace kvd::raft
