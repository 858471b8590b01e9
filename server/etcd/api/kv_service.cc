// The services KV and Import.
#include <algorithm>
#include <set>

#include "server/etcd/api/lease_access.h"
#include "server/etcd/api/services.h"
#include "server/etcd/requests/check_request.h"
#include "server/group/etcd/errors.h"

namespace kvd::etcd {
namespace {

template <class Test>
bool AllOperations(const pb::TxnRequest& txn, Test test) {
  return std::all_of(txn.success().begin(), txn.success().end(), test) &&
         std::all_of(txn.failure().begin(), txn.failure().end(), test);
}

bool OnlyReads(const pb::RequestOp& op) {
  return op.has_request_range() ||
         (op.has_request_txn() && AllOperations(op.request_txn(), OnlyReads));
}

// etcd lets a transaction without operations read stale keys; kvd does not.
bool MayBeStale(const pb::TxnRequest& txn) {
  return txn.success_size() + txn.failure_size() > 0 &&
         AllOperations(txn, [](const auto& op) { return op.request_range().serializable(); });
}

void CollectLeases(const pb::RequestOp& op, std::set<int64_t>* leases) {
  if (op.request_put().lease() != 0) leases->insert(op.request_put().lease());
  for (const pb::RequestOp& nested : op.request_txn().success()) CollectLeases(nested, leases);
  for (const pb::RequestOp& nested : op.request_txn().failure()) CollectLeases(nested, leases);
}

// Somewhat above the limit, it is etcd's gRPC library that refuses a request.
absl::Status CheckSize(const pb::RequestOp& op, size_t bytes_max) {
  constexpr size_t kGrpcMarginBytes = 512 << 10;
  size_t bytes = op.ByteSizeLong();
  if (bytes <= bytes_max) return absl::OkStatus();
  if (bytes <= bytes_max + kGrpcMarginBytes) return Invalid("request is too large");
  return absl::ResourceExhaustedError(absl::StrCat("grpc: received message larger than max (",
                                                   bytes, " vs. ", bytes_max + kGrpcMarginBytes,
                                                   ")"));
}

void OnRange(const pb::RangeRequest& request, const ExchangePtr& x) {
  absl::Status valid = CheckRangeRequest(request);
  if (!valid.ok()) return x->End(valid);
  x->api().lists().Read(&request, {x->ticket(), [call = x.get()] { return call->EndIfLate(); }},
                        [x](const absl::Status& status, pb::RangeResponse* response) {
                          status.ok() ? AnswerRange(response, x) : x->End(status);
                        });
}

void OnPut(pb::PutRequest& request, const ExchangePtr& x) {
  pb::RequestOp operation;
  operation.mutable_request_put()->Swap(&request);
  Execute(std::move(operation), x, [x](pb::ResponseOp* response, int64_t revision) {
    x->Answer(response->mutable_response_put(), revision);
  });
}

void OnDeleteRange(pb::DeleteRangeRequest& request, const ExchangePtr& x) {
  pb::RequestOp operation;
  operation.mutable_request_delete_range()->Swap(&request);
  Execute(std::move(operation), x, [x](pb::ResponseOp* response, int64_t revision) {
    x->Answer(response->mutable_response_delete_range(), revision);
  });
}

void OnTxn(pb::TxnRequest& request, const ExchangePtr& x) {
  pb::RequestOp operation;
  operation.mutable_request_txn()->Swap(&request);
  Execute(std::move(operation), x, [x](pb::ResponseOp* response, int64_t revision) {
    x->Answer(response->mutable_response_txn(), revision);
  });
}

void OnCompact(const pb::CompactionRequest& request, const ExchangePtr& x) {
  wire::EtcdCommand command;
  *command.mutable_compact() = request;
  auto answer = [x, compacted = request.revision()](const wire::EtcdAnswer& done) {
    x->api().client().NoteCompacted(compacted);
    pb::CompactionResponse response;
    x->Answer(&response, done.revision());
  };
  x->api().client().Write(command, OrEnd(x, answer));
}

void OnLoad(v1::LoadRequest& request, const ExchangePtr& x) {
  absl::Status valid = CheckLoad(request, x->api().view().prefix);
  if (!valid.ok()) return x->End(valid);
  wire::EtcdCommand command;
  command.mutable_load()->Swap(&request);
  x->api().client().Write(command, OrEnd(x, [x](wire::EtcdAnswer& answer) {
                            x->Answer(answer.mutable_load(), answer.revision());
                          }));
}

}  // namespace

void Execute(pb::RequestOp operation, const ExchangePtr& exchange,
             std::function<void(pb::ResponseOp*, int64_t)> done) {
  Api& api = exchange->api();
  absl::Status valid =
      CheckOperation(operation, api.view().prefix, api.options().txn_operations_max);
  valid.Update(CheckSize(operation, api.options().request_bytes_max));
  if (!valid.ok()) return exchange->End(valid);
  KeyspaceClient::Done answered = OrEnd(exchange, [done = std::move(done)](auto& answer) {
    done(answer.mutable_operation(), answer.revision());
  });
  if (operation.has_request_txn() && OnlyReads(operation)) {
    wire::EtcdQuery query;
    *query.mutable_txn() = operation.request_txn();
    query.set_may_defer(true);
    Freshness freshness = MayBeStale(query.txn()) ? Freshness::kStale : Freshness::kLinearizable;
    auto read = [&api, operation = std::move(operation), answered](auto& answer) {
      if (!answer.ok() || !answer->deferred()) return answered(answer);
      wire::EtcdCommand command;
      *command.mutable_operation() = operation;
      api.client().Write(command, answered);
    };
    return api.client().Read(std::move(query), freshness, std::move(read), 0, exchange->ticket());
  }
  std::set<int64_t> leases;
  if (!MayUseAllKeys(exchange->caller().peer, exchange->api().view().prefix, acl::Right::kWrite))
    CollectLeases(operation, &leases);
  wire::EtcdCommand command;
  command.mutable_operation()->Swap(&operation);
  if (leases.empty()) return api.client().Write(command, std::move(answered), exchange->ticket());
  // Else the key would keep the lease's owner from revoking it.
  RequireLeases({leases.begin(), leases.end()}, acl::Right::kWrite, exchange,
                [&api, command, answered, exchange] {
                  api.client().Write(command, answered, exchange->ticket());
                });
}

void ServeKv(Api* api) {
  api->Serve<pb::RangeRequest>("etcdserverpb.KV.Range", OnRange);
  api->Serve<pb::PutRequest>("etcdserverpb.KV.Put", OnPut);
  api->Serve<pb::DeleteRangeRequest>("etcdserverpb.KV.DeleteRange", OnDeleteRange);
  api->Serve<pb::TxnRequest>("etcdserverpb.KV.Txn", OnTxn);
  api->Serve<pb::CompactionRequest>("etcdserverpb.KV.Compact", OnCompact);
  api->Serve<v1::LoadRequest>("kvd.etcd.v1.Import.Load", OnLoad);
}

}  // namespace kvd::etcd
