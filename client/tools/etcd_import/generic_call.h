// A blocking gRPC call of a method that has no generated stub. One thread.
#pragma once

#include <google/protobuf/message.h>
#include <grpcpp/generic/generic_stub.h>

#include <map>
#include <memory>
#include <string>

#include "client/lib/connection/any_store.h"

namespace kvd::etcd_import {

using Message = google::protobuf::Message;
using Clock = std::chrono::steady_clock;
using Metadata = std::map<std::string, std::string>;
using Channel = std::shared_ptr<grpc::Channel>;

class GenericCall {
 public:
  enum class Outcome { kMessage, kNotYet, kEnded };

  // `method`: "/package.Service/Method".
  GenericCall(const Channel& channel, const std::string& method, const Metadata& metadata,
              Clock::time_point deadline);
  // Cancels the call unless it has ended.
  ~GenericCall();

  // Read reports a failure. Requires: the last Read has not returned kNotYet.
  void Write(const Message& request, bool last = false);
  // Waits for a response, at most until `until`.
  Outcome Read(Message* response, Clock::time_point until = Clock::time_point::max());
  // Once. Requires: Read has returned kEnded.
  grpc::Status Finish();

 private:
  // Whether the operation under way has succeeded.
  bool Await();

  grpc::ClientContext context_;
  grpc::CompletionQueue queue_;
  std::unique_ptr<grpc::GenericClientAsyncReaderWriter> stream_;
  grpc::ByteBuffer received_;
  bool writable_ = false;
  bool reading_ = false;
  bool malformed_ = false;
  bool finished_ = false;
};

grpc::Status CallUnary(const Channel& channel, const std::string& method, const Metadata& metadata,
                       Clock::time_point deadline, const Message& request, Message* response);

}  // namespace kvd::etcd_import
