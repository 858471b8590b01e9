// Decides whose share of a store a caller uses.
#pragma once

#include <string_view>

#include "server/admission/request_queue.h"
#include "server/auth/peer.h"

namespace kvd::service {

// The owner is the authenticated user, or else `keyspace` if it is given, or else the connection.
// Requires: the gate, if there is one, has resolved `peer`.
inline admission::ConnectionPtr ConnectionOf(admission::RequestQueue& queue, const Peer& peer,
                                             std::string_view keyspace = {}) {
  using admission::OwnerKind;
  if (peer.rights != nullptr) return queue.Connect(OwnerKind::kUser, peer.name, peer.address);
  if (!keyspace.empty()) return queue.Connect(OwnerKind::kKeyspace, keyspace, peer.address);
  return queue.Connect(OwnerKind::kConnection, peer.address, peer.address);
}

// The same for the objects that are counted before a call has an owner.
inline std::string HolderOf(const Peer& peer) {
  return peer.rights != nullptr ? HolderOfUser(peer.name)
                                : admission::HolderOfAddress(peer.address);
}

}  // namespace kvd::service
