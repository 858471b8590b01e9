// The gate's part in a scan or a watch: one request, and many answers.
#pragma once

#include <utility>

#include "server/grpc/auth/gate.h"

namespace kvd::service {

class StreamPass {
 public:
  // `gate` may be null: then all is allowed. `request` outlives this.
  absl::Status Begin(Gate* gate, const grpc::ServerContext& context, Gate::Message* request) {
    gate_ = gate;
    request_ = request;
    if (gate_ == nullptr) return absl::OkStatus();
    peer_ = gate_->Identify(context);
    return gate_->Check(&peer_, request).value();
  }

  // Whether the answer may be sent.
  absl::Status Next(const Gate::Message& answer) {
    if (gate_ == nullptr) return absl::OkStatus();
    return gate_->CheckNext(&peer_, *request_, answer, std::exchange(first_, false));
  }

 private:
  Gate* gate_ = nullptr;
  const Gate::Message* request_ = nullptr;
  Peer peer_;
  bool first_ = true;
};

}  // namespace kvd::service
