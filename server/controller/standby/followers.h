// A primary's side of replication: offers timestamps to its standbys, keeps the history that they
// need, and becomes read-only for a planned promotion. Exists for one term of the controller's
// leader, and lives on the store's loop.
#pragma once

#include <map>

#include "server/controller/standby/offer_call.h"

namespace kvd::node {

class Followers {
 public:
  explicit Followers(const StandbyContext* context) : context_(*context) {}

  // Releases history that takes too much space. Several times a second.
  void Tick();
  // Calls back once, even if this object is destroyed meanwhile.
  void Offer(const internal::v1::OfferRequest& request, const OfferDone& done);
  void Describe(v1::StandbyStatus* status) const;

 private:
  struct Heard {
    MonotonicTime at;
    uint64_t replicated = 0;
  };

  const StandbyContext& context_;
  const MonotonicTime began_ = context_.loop->Now();
  std::map<uint64_t, Heard> heard_;  // by nonce
  // When each standby, by its cluster ID, last had writes that this cluster has lost.
  std::map<uint64_t, MonotonicTime> ahead_at_;
};

}  // namespace kvd::node
