// The cluster's role as this store knows it, and the primary's time in a standby. The controller's
// responses carry both. Without them, the role comes from the replicas here. Lives on the store's
// loop.
#pragma once

#include <atomic>

#include "server/node/lane.h"

namespace kvd::node {

class KnownRole {
 public:
  // Both outlive it.
  KnownRole(const NodeContext& node, LaneSet* lanes) : node_(node), lanes_(lanes) {}

  // `sent`: the time of the report that `response` answers.
  void Take(const wire::ReportResponse& response, MonotonicTime sent);
  void Tick();

  const v1::ClusterRole& get() const { return lanes_->first_dispatcher().role(); }
  // Thread-safe.
  v1::ClusterRole::Kind kind() const { return kind_; }

 private:
  void Adopt(const v1::ClusterRole& role);

  const NodeContext& node_;
  LaneSet* const lanes_;
  std::atomic<v1::ClusterRole::Kind> kind_ = v1::ClusterRole::KIND_UNSPECIFIED;
  MonotonicTime next_look_ = kLongAgo;  // at the replicas
};

}  // namespace kvd::node
