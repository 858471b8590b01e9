// The gate's part in a scan or a watch: one request, and many answers.
#pragma once

#include <utility>

#include "kvd/v1/kv.pb.h"
#include "server/grpc/auth/gate.h"

namespace kvd::service {

class StreamPass {
 public:
  // `gate` may be null: then all is allowed. `request` outlives this.
  absl::Status Begin(Gate* gate, const Peer& peer, Gate::Message* request) {
    gate_ = gate;
    request_ = request;
    if (gate_ == nullptr) return absl::OkStatus();
    peer_ = peer;
    return gate_->Check(&peer_, request).value();
  }

  // Whether the answer may be sent.
  absl::Status Next(const Gate::Message& answer) {
    if (gate_ == nullptr) return absl::OkStatus();
    return gate_->CheckNext(&peer_, *request_, answer, std::exchange(first_, false));
  }

  // Progress reports do not count as requests, or idle watches would use up the user's rate limit.
  // The request pays for the first changes, so a watch that resumes at the limit makes progress.
  absl::Status Next(const v1::WatchResponse& response) {
    if (gate_ == nullptr) return absl::OkStatus();
    bool free = response.events().empty() || std::exchange(first_, false);
    return gate_->CheckNext(&peer_, *request_, response, free);
  }

 private:
  Gate* gate_ = nullptr;
  const Gate::Message* request_ = nullptr;
  Peer peer_;
  bool first_ = true;
};

}  // namespace kvd::service
