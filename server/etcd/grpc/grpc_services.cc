#include "server/etcd/grpc/grpc_services.h"

#include <grpcpp/impl/codegen/proto_utils.h>
#include <grpcpp/impl/rpc_service_method.h>

#include "absl/strings/str_cat.h"
#include "server/etcd/api/methods.h"
#include "server/etcd/grpc/grpc_call.h"
#include "server/grpc/auth/gate.h"

namespace kvd::etcd {

// As generated code does it.
GrpcServices::Table::Table(const Api& api) {
  using grpc::internal::RpcMethod;
  for (Method method : Methods()) {
    paths_.push_back(absl::StrCat("/", method->service()->full_name(), "/", method->name()));
    streams_.push_back(api.Lasts(method));
    AddMethod(new grpc::internal::RpcServiceMethod(
        paths_.back().c_str(), streams_.back() ? RpcMethod::BIDI_STREAMING : RpcMethod::NORMAL_RPC,
        nullptr));
    MarkMethodRaw(static_cast<int>(streams_.size()) - 1);
  }
}

GrpcServices::GrpcServices(const Api& api) : table_(std::make_unique<Table>(api)) {}
GrpcServices::~GrpcServices() = default;

grpc::Service* GrpcServices::service() { return table_.get(); }

void GrpcServices::Accept(const Lane* lane, const std::function<bool(Method)>& takes) {
  auto responses = std::make_shared<service::ResponseBatch>(lane->router->loop());
  for (int number = 0; number < static_cast<int>(Methods().size()); ++number) {
    Method method = Methods()[static_cast<size_t>(number)];
    if (!takes(method)) continue;
    GrpcMethod accepted{
        table_.get(),
        lane,
        number,
        method,
        google::protobuf::MessageFactory::generated_factory()->GetPrototype(method->input_type()),
        responses};
    // Further calls wait in gRPC. Debian's gRPC searches all acceptors of a queue at each event.
    int ahead = method->service()->name() == "KV" ? 8 : 1;
    for (int i = 0; i < ahead; ++i)
      table_->IsStream(number) ? AcceptStream(accepted) : AcceptUnary(accepted);
  }
}

Caller CallerOf(const GrpcMethod& method, const grpc::ServerContext& context) {
  Caller caller;
  const auto& metadata = context.client_metadata();
  auto required = metadata.find("hasleader");
  caller.requires_leader = required != metadata.end() && required->second == "true";
  std::optional<std::string> selected = method.lane->connections->Find(context);
  caller.keyspace = selected.value_or("");
  if (!selected) caller.refusal = absl::UnavailableError("the connection is closed");
  if (auto named = metadata.find(kKeyspaceMetadata); named != metadata.end())
    caller.SelectKeyspace({named->second.data(), named->second.size()});
  const service::Gate* gate = method.lane->gate;
  // The router resolves the peer, once it has its token.
  caller.peer = gate != nullptr ? gate->Identify(context) : service::PeerOf(nullptr, context);
  if (gate == nullptr) return caller;
  auto token = metadata.find("token");
  if (caller.peer.tls && token != metadata.end())
    caller.peer.token.assign(token->second.data(), token->second.size());
  return caller;
}

MessagePtr Parse(const GrpcMethod& method, grpc::ByteBuffer* bytes) {
  MessagePtr request(method.request->New());
  bool parsed = grpc::SerializationTraits<Message>::Deserialize(bytes, request.get()).ok();
  return parsed ? std::move(request) : nullptr;
}

grpc::ByteBuffer Serialize(const Message& message) {
  grpc::ByteBuffer bytes;
  bool owns = false;
  (void)grpc::SerializationTraits<Message>::Serialize(message, &bytes, &owns);
  return bytes;
}

grpc::Status ToGrpcStatus(const absl::Status& status) {
  return {static_cast<grpc::StatusCode>(status.code()), std::string(status.message())};
}

absl::Status MalformedRequest() {
  return absl::InvalidArgumentError("the request is not a valid message of the method's type");
}

}  // namespace kvd::etcd
