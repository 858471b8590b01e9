// The identity of a cluster in the form that stores send it in.
#pragma once

#include "kvd/internal/v1/raft.pb.h"
#include "proto/types/cluster_identity.h"

namespace kvd {

inline void ToWire(const ClusterIdentity& identity, internal::v1::Who* who) {
  who->set_version(identity.version);
  who->set_birth(identity.birth);
  who->set_reign(identity.reign);
  who->set_reign_mark(identity.reign_mark);
}

inline ClusterIdentity IdentityOf(const internal::v1::Who& who) {
  return {who.version(), who.birth(), who.reign(), who.reign_mark()};
}

}  // namespace kvd
