// What clients of etcd's API were told in a simulated cluster. The events of one watch of all keys
// are the history; everything else must fit it.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "etcd/kv.pb.h"
#include "etcd/mvcc.pb.h"

namespace kvd::sim {

struct EtcdHistory {
  // A request that was answered, as a transaction.
  struct Answered {
    etcdserverpb::TxnRequest request;
    etcdserverpb::TxnResponse response;
    // The highest revision that any client had been told before it began; 0 for a stale read.
    int64_t known = 0;
  };
  struct Watched {
    std::string prefix;
    bool prev_kv = false;
    std::vector<mvccpb::Event> events;
  };

  int64_t first_revision = 1;  // of the empty keyspace
  std::vector<Answered> answered;
  // The first has all keys and previous values. Each has all events up to the last revision.
  std::vector<Watched> watches;

  // Empty, or the first thing that is wrong.
  std::string Check() const;
};

}  // namespace kvd::sim
