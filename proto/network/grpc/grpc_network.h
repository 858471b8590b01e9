// Requests to stores over gRPC: one Pipeline stream per address. What is submitted while a message
// is being written leaves together in the next one. Clients send by it, and stores, which forward
// requests to each other. Lives on its loop.
#pragma once

#include <grpcpp/channel.h>

#include <map>
#include <memory>
#include <string>

#include "kvd/v1/kv.grpc.pb.h"
#include "proto/foundation/runtime/grpc/channel.h"
#include "proto/foundation/runtime/grpc/cq_loop.h"
#include "proto/network/grpc/transfer_probe.h"
#include "proto/network/network.h"

namespace kvd::client {

class GrpcNetwork : public Network {
 public:
  // `sealed`: what is sent and answered has a checksum, see Sealed in kv.proto.
  explicit GrpcNetwork(CqLoop* loop, bool sealed = false, Security security = nullptr)
      : loop_(loop), sealed_(sealed), security_(std::move(security)) {}
  ~GrpcNetwork() override;

  void Call(const std::string& address, RequestItem item, Duration timeout,
            std::function<void(absl::StatusOr<ResponseItem>)> done) override;

  // The channel to an address, shared with the pipeline's. To be asked for anew for every call: one
  // that fails for long is replaced.
  std::shared_ptr<grpc::Channel> ChannelTo(const std::string& address,
                                           ChannelUse use = ChannelUse::kCalls);
  // Whether a call to an address would wait for a connection that does not come about soon.
  bool WouldWait(const std::string& address, ChannelUse use = ChannelUse::kCalls);
  // Shared by all calls to the address.
  const std::shared_ptr<TransferProbe>& ProbeOf(const std::string& address) {
    return StoreAt(address).probe;
  }
  const Security& security() const { return security_; }
  // Ends all streams; their calls fail.
  void Stop();

 private:
  class Stream;
  struct Connection {
    SteadyChannel channel;
    std::shared_ptr<Stream> stream;  // null until it is first called
  };
  struct Store {
    Connection calls;
    Connection uploads;
    std::shared_ptr<TransferProbe> probe;

    Connection& For(ChannelUse use) { return use == ChannelUse::kCalls ? calls : uploads; }
  };
  Store& StoreAt(const std::string& address);

  CqLoop* const loop_;
  const bool sealed_;
  const Security security_;
  std::map<std::string, Store> stores_;  // by address
  bool stopped_ = false;
};

// A gRPC status with its typed details as an absl::Status.
absl::Status FromGrpc(const grpc::Status& status);

}  // namespace kvd::client
