// Each adds the methods of a service to the table of an Api.
#pragma once

#include <functional>
#include <map>

#include "server/etcd/api/api.h"

namespace kvd::etcd {

// KV and Import.
void ServeKv(Api* api);
void ServeRangeStream(Api* api);
void ServeWatch(Api* api);
void ServeLease(Api* api);
// Lock and Election.
void ServeRecipes(Api* api);
// Maintenance's methods that read all keys: Snapshot, Hash and HashKV.
void ServeCopies(Api* api);

// Checks and executes a put, a delete or a transaction for a call. If that fails the call ends,
// and `done` is not called.
void Execute(pb::RequestOp operation, const ExchangePtr& exchange,
             std::function<void(pb::ResponseOp*, int64_t revision)> done);
// Grants a lease to the caller. Its id is chosen if `request` has none.
void GrantLease(pb::LeaseGrantRequest request, Exchange* exchange, KeyspaceClient::Done done);
// Seconds to live, by id.
using LeaseList = std::map<int64_t, int64_t>;
void ListLeases(KeyspaceClient* client, Freshness freshness,
                const std::function<void(const absl::Status&, const LeaseList&)>& done);
// A callback for the keyspace's client that ends the call on an error, and else calls `then`.
KeyspaceClient::Done OrEnd(ExchangePtr exchange, std::function<void(wire::EtcdAnswer&)> then);

// Ends the call. May take the contents of `response`, which has its revision in the header.
void AnswerRange(pb::RangeResponse* response, const ExchangePtr& exchange);

}  // namespace kvd::etcd
