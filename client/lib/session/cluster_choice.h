// Chooses the cluster that a client uses, among a primary and its standbys:
// docs/internals/clients/failover.md. All parts of a client share it. Thread-safe, without I/O.
#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "kvd/v1/kv.pb.h"
#include "proto/foundation/base/ids.h"
#include "proto/foundation/runtime/mutex.h"

namespace kvd::client {

// The outcomes of a survey, by configured address. A silent address has no entry.
using Survey = std::map<std::string, absl::StatusOr<v1::LocateResponse>>;

// The result of the surveys so far.
struct Binding {
  uint64_t generation = 0;  // rises when `chosen`, the cluster or the addresses change
  bool chosen = false;      // requests may be sent
  absl::Status obstacle;    // why none is chosen: FAILED_PRECONDITION if a cluster has responded
  ClusterId cluster;        // 0: the first one that responds
  std::vector<std::string> addresses;  // the first one has responded
  uint64_t forced_moves = 0;
  bool has_others = true;      // a configured address may belong to another cluster
  bool has_relatives = false;  // the cluster has standbys or a peer
  bool may_be_promoting = false;
  bool several = false;  // more than one cluster has responded

  // Whether a request should be sent again after a survey. The store at `address`, in the cluster
  // `at`, has refused it with an error for which MayMeanFailover holds.
  bool Repeats(const absl::Status& refusal, ClusterId at, const std::string& address) const;
};

// For work whose earlier reads may have seen writes that the new primary lacks.
inline absl::Status ForcedMoveError() {
  return absl::AbortedError(
      "the client has moved to a cluster that may lack writes of the former one");
}

// Whether the cluster has standbys or a peer.
bool HasRelatives(const v1::ClusterRole& role);
// Whether another cluster may serve a request that was refused with this error.
bool MayMeanFailover(const absl::Status& error);

class ClusterChoice {
 public:
  // `fixed`: the client's explicit cluster ID, or 0. `on_chosen` takes an address of the first
  // cluster and of each later one, before any user can see that choice.
  ClusterChoice(std::vector<std::string> addresses, ClusterId fixed,
                std::function<void(const std::string&)> on_chosen = nullptr);

  const std::vector<std::string>& configured() const { return configured_; }
  uint64_t generation() const { return generation_; }
  Binding binding() const;
  uint64_t forced_moves() const;

  // Whether this outcome of one address makes the rest of a survey unnecessary.
  bool IsConclusive(const absl::StatusOr<v1::LocateResponse>& outcome) const;
  void Take(Survey survey);

 private:
  using Roles = std::vector<std::pair<ClusterId, v1::ClusterRole>>;

  // The responding clusters, in the order of their addresses.
  Roles NoteResponses(const Survey& survey) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // The configured address of the role's peer that has not responded; empty if there is none.
  std::string SilentPeer(const v1::ClusterRole& role, const Survey& survey,
                         const Roles& roles) const;
  void ChooseFirst(const Survey& survey, const Roles& roles, Binding* next) const;
  void Follow(const Roles& roles, Binding* next) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Describe(const Survey& survey, const Roles& roles, Binding* next) const
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const std::vector<std::string> configured_;
  const ClusterId fixed_;
  const std::function<void(const std::string&)> on_chosen_;
  std::atomic<uint64_t> generation_{0};
  mutable Mutex mutex_;
  Binding binding_ ABSL_GUARDED_BY(mutex_);
  // The newest of each cluster, because a store learns of a change later than its groups.
  std::map<ClusterId, v1::ClusterRole> roles_ ABSL_GUARDED_BY(mutex_);
  std::map<ClusterId, std::vector<std::string>> stores_ ABSL_GUARDED_BY(mutex_);
  std::map<std::string, ClusterId> owners_ ABSL_GUARDED_BY(mutex_);  // of configured addresses
};

using SharedChoice = std::shared_ptr<ClusterChoice>;

}  // namespace kvd::client
