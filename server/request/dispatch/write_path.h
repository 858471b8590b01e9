// A write at the leader of its group: waits for locks and reservations, and then submits a command
// to the group, or begins a transaction if other groups have some of its keys.
#pragma once

#include <memory>
#include <string>

#include "server/request/dispatch/request_waiting.h"
#include "server/request/txn/reservations.h"
#include "server/request/txn/transactions.h"

namespace kvd::service {

// Whether the group's leader is still the keeper of leases that began a write.
bool Lasts(const lease::Office& office, const shard::DataGroup& group);

class WritePath {
 public:
  WritePath(const DispatchContext* context, RequestRouting* routing, RequestWaiting* waiting);

  // Requires: the route has a replica on this loop.
  void ExecuteWrite(const RequestPtr& request, const Route& route);
  // Looks after the group's parts of transactions.
  void TendTransactions(GroupId group);
  // Fails the transactions in progress. No other call may follow.
  void Stop() { transactions_.reset(); }

 private:
  // Whether the write can't be carried out at once: it was held, refused or sent on, or `several`
  // is set, as other groups have some of its keys.
  bool IsHindered(const RequestPtr& request, const Route& route, bool* several);
  // Whether a condition is on a range of which the group has a part alone.
  bool HasRangeElsewhere(const shard::Command& command, const Route& route);
  // Has the leader of the group that serves `key` carry out a step of a write over several groups.
  void SendStep(const std::string& key, const shard::Command& step,
                const v1::Reservation& reservation, Transactions::Answer answer);
  // Whether the write now waits for another transaction's reservation.
  bool AwaitReservation(const RequestPtr& request, GroupId group);
  void ExecuteStep(const Route& route, shard::Command step, const v1::Reservation& reservation,
                   shard::CommandCallback done);
  void EndReservation(GroupId group, uint64_t id);

  const DispatchContext& context_;
  RequestRouting& routing_;
  RequestWaiting& waiting_;
  Reservations reservations_;
  std::unique_ptr<Transactions> transactions_;
};

}  // namespace kvd::service
