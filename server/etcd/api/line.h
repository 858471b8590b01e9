// The line of a lock or an election. As in etcd's client, so that both can be mixed, each lease has
// a key NAME/LEASE, and the key that was created first holds the lock, or leads.
#pragma once

#include <string>

#include "etcd/election.pb.h"
#include "server/etcd/api/api.h"

namespace kvd::etcd {

namespace election = v3electionpb;

// Reads the oldest key of a line, or the youngest.
pb::RangeRequest LineOf(const std::string& name, pb::RangeRequest::SortOrder order);
// A transaction that succeeds if the key was created at this revision; 0: if it is missing.
pb::RequestOp IfCreated(const std::string& key, int64_t revision);
// Makes `op` a put of the place's key, with its lease.
void SetPut(const election::LeaderKey& place, const std::string& value, pb::RequestOp* op);
// A transaction that deletes the place's key, unless that was created anew.
pb::RequestOp Leaving(const election::LeaderKey& place);

// A call that waits in a line until its key is the oldest.
class Waiter : public Exchange {
 public:
  using Exchange::Exchange;

 protected:
  // `value` lives as long as the call. Null: a key that exists keeps its value.
  void Join(const std::string& name, int64_t lease, const std::string* value);
  virtual void OnFirst(const election::LeaderKey& place, int64_t revision) = 0;

 private:
  void Look();
  void OnEnd(const absl::Status& status) override;
  void Leave();

  election::LeaderKey place_;
  WatchId watch_ = 0;
  bool gave_up_ = false;
};

}  // namespace kvd::etcd
