// Tells the former primary of this cluster's promotion, and receives such notices from promoted
// standbys. Exists for one term of the controller's leader, and lives on the store's loop.
#pragma once

#include <map>

#include "proto/foundation/runtime/lifetime.h"
#include "server/controller/standby/offer_call.h"
#include "server/controller/standby/role_assigner.h"

namespace kvd::node {

class Takeovers {
 public:
  // Both outlive it.
  Takeovers(const StandbyContext* context, const RoleAssigner* assigner)
      : context_(*context), assigner_(*assigner) {}

  // Sends a notice if one is due. Several times a second.
  void Tick();
  // Calls back once, even if this object is destroyed meanwhile.
  void Receive(const internal::v1::OfferRequest& request, const OfferDone& done);
  // The cluster with this nonce is a standby of this one again.
  void NoteFollower(uint64_t nonce) { received_.erase(nonce); }
  // Ends the notices to and from the cluster. Returns whether there were any.
  bool Forget(uint64_t cluster_id, StandbyRecord* record) const;
  // Requires: the status lists the standbys.
  void Describe(v1::StandbyStatus* status) const;

 private:
  struct Received {
    internal::v1::Takeover notice;
    MonotonicTime at;
  };
  // The last response of the notified cluster.
  struct Response {
    uint64_t promoted = 0;  // the timestamp in the notice
    MonotonicTime at = kLongAgo;
    bool writable = false;
    bool replaced = false;
  };

  void OnResponse(const internal::v1::Takeover& notified, const internal::v1::StandbyOffer& offer);

  const StandbyContext& context_;
  const RoleAssigner& assigner_;
  std::map<uint64_t, Received> received_;  // by nonce
  Response response_;
  bool sending_ = false;
  size_t address_ = 0;
  MonotonicTime next_notice_ = kLongAgo;
  Lifetime lifetime_;
};

}  // namespace kvd::node
