#include "server/daemon/grpc_port.h"

#include <grpcpp/health_check_service_interface.h>

#include <chrono>
#include <utility>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/check.h"
#include "proto/foundation/runtime/grpc/channel.h"  // deadlines by the steady clock

namespace kvd::server {

absl::StatusOr<std::unique_ptr<GrpcPort>> GrpcPort::Take(const std::string& listen) {
  auto bound = Listener::Bind(listen);
  if (!bound.ok()) {
    return absl::UnavailableError(absl::StrCat(
        "--listen ", listen, " cannot be used: ", std::string(bound.status().message())));
  }
  return std::unique_ptr<GrpcPort>(new GrpcPort(*std::move(bound)));
}

GrpcPort::GrpcPort(std::unique_ptr<Listener> listener) : listener_(std::move(listener)) {
  // gRPC's own service has threads that would poll the loops' connections; ours runs on the loop.
  grpc::EnableDefaultHealthCheckService(false);
  builder_ = std::make_unique<grpc::ServerBuilder>();
}

absl::Status GrpcPort::TakeEtcd(const std::string& listen) {
  auto bound = Listener::Bind(listen);
  if (!bound.ok()) {
    return absl::UnavailableError(absl::StrCat(
        "--etcd-listen ", listen, " cannot be used: ", std::string(bound.status().message())));
  }
  etcd_listener_ = *std::move(bound);
  etcd_listener_->set_keyspaces(&keyspaces_);
  listener_->set_keyspaces(&keyspaces_);
  return absl::OkStatus();
}

std::unique_ptr<grpc::ServerCompletionQueue> GrpcPort::AddQueue() {
  return builder_->AddCompletionQueue();
}

absl::Status GrpcPort::Serve(const std::vector<grpc::Service*>& services,
                             const service::PortSecurity& security) {
  for (grpc::Service* service : services) builder_->RegisterService(service);
  ApplyLimits(*builder_, {.streams_max = etcd_listener_ != nullptr ? ListenerLimits::kEtcdStreamsMax
                                                                   : ListenerLimits::kStreamsMax});
  listener_->AddTo(*builder_, security);
  if (etcd_listener_ != nullptr) etcd_listener_->AddTo(*builder_, security);
  server_ = builder_->BuildAndStart();
  builder_.reset();
  if (server_ == nullptr) return absl::InternalError("the gRPC server cannot be started");
  listener_->Start();
  if (etcd_listener_ != nullptr) etcd_listener_->Start();
  return absl::OkStatus();
}

std::shared_ptr<grpc::Channel> GrpcPort::InProcessChannel() {
  grpc::ChannelArguments arguments;
  arguments.SetMaxReceiveMessageSize(-1);
  return server_->InProcessChannel(arguments);
}

void GrpcPort::Stop() {
  listener_->Stop();
  if (etcd_listener_ != nullptr) etcd_listener_->Stop();
  server_->Shutdown(std::chrono::steady_clock::now() + std::chrono::milliseconds(300));
}

}  // namespace kvd::server
