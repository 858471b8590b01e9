// One gRPC call of etcd's API, on the loop of its lane. Each owns itself, and asks gRPC for the
// next call of its method.
#pragma once

#include <grpcpp/server_context.h>
#include <grpcpp/support/byte_buffer.h>

#include <deque>
#include <string>
#include <vector>

#include "server/etcd/grpc/grpc_services.h"
#include "server/grpc/transport/response_batch.h"

namespace kvd::etcd {

// Methods are numbered as in Methods().
class GrpcServices::Table : public grpc::Service {
 public:
  explicit Table(const Api& api);

  using grpc::Service::RequestAsyncBidiStreaming;
  using grpc::Service::RequestAsyncUnary;
  // A method whose calls last is a stream to gRPC, also if it has one request and one response: so
  // it learns when its client goes.
  bool IsStream(int number) const { return streams_[static_cast<size_t>(number)]; }

 private:
  std::deque<std::string> paths_;
  std::vector<bool> streams_;
};

struct GrpcMethod {
  GrpcServices::Table* table;
  const GrpcServices::Lane* lane;
  int number;
  Method method;
  const Message* request;                             // its prototype
  std::shared_ptr<service::ResponseBatch> responses;  // of the lane
};

void AcceptUnary(const GrpcMethod& method);
void AcceptStream(const GrpcMethod& method);

// What both kinds of call need.
Caller CallerOf(const GrpcMethod& method, const grpc::ServerContext& context);
// Null if the bytes are malformed.
MessagePtr Parse(const GrpcMethod& method, grpc::ByteBuffer* bytes);
grpc::ByteBuffer Serialize(const Message& message);
grpc::Status ToGrpcStatus(const absl::Status& status);
absl::Status MalformedRequest();

}  // namespace kvd::etcd
