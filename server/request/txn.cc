#include "server/request/txn.h"

#include <memory>
#include <utility>

#include "proto/foundation/base/limits.h"

namespace kvd::service {
namespace {

struct Call {
  v1::TxnRequest request;  // its keys to read, and to compare
  v1::TxnResponse response;
  admission::Waits* waits = nullptr;
  TxnCallback done;
};
using CallPtr = std::shared_ptr<Call>;

void ReadKeys(Dispatcher* dispatcher, const CallPtr& call) {
  RequestItem item;
  v1::MultiGetRequest* get = item.mutable_multi_get();
  get->mutable_header()->set_cluster_id(call->request.header().cluster_id());
  get->mutable_header()->set_owner(call->request.header().owner());
  get->mutable_keys()->Swap(call->request.mutable_gets());
  get->mutable_read()->set_consistency(v1::ReadOptions::SNAPSHOT);
  get->mutable_read()->set_timestamp(call->response.timestamp());
  dispatcher->Execute(std::move(item), [call](ResponseItem out) {
    absl::Status status = ErrorOf(out);
    call->waits->Add(out.timing());
    // What was written stays.
    if (!status.ok() && call->response.items_size() != 0) {
      status = OutcomeUnknownError("the transaction was applied, but its reads failed: " +
                                   std::string(status.message()));
    }
    if (status.ok()) {
      v1::MultiGetResponse& read = *out.mutable_multi_get();
      call->response.mutable_gets()->Swap(read.mutable_items());
      call->response.set_timestamp(read.read_timestamp());
      call->response.mutable_header()->Swap(read.mutable_header());
    }
    call->done(status, &call->response);
  });
}

void OnApplied(Dispatcher* dispatcher, const CallPtr& call, ResponseItem* out) {
  absl::Status status = ErrorOf(*out);
  call->waits->Add(out->timing());
  if (!status.ok()) return call->done(status, &call->response);
  v1::BatchResponse& batch = *out->mutable_batch();
  v1::TxnResponse& response = call->response;
  response.mutable_header()->Swap(batch.mutable_header());
  response.set_succeeded(batch.conditions_held());
  response.set_timestamp(batch.version() != 0 ? batch.version() : response.header().token());
  response.mutable_items()->Swap(batch.mutable_items());
  auto failed = static_cast<int>(batch.failed_condition());
  if (!batch.conditions_held() && failed < call->request.compare_size()) {
    response.set_conflict_key(call->request.compare(failed).key());
    response.set_conflict_version(batch.current_version());
  }
  if (call->request.gets().empty()) return call->done(status, &response);
  ReadKeys(dispatcher, call);
}

}  // namespace

void RunTxn(Dispatcher* dispatcher, v1::TxnRequest* request, admission::Waits* waits,
            TxnCallback done) {
  auto call = std::make_shared<Call>();
  call->waits = waits;
  call->done = std::move(done);
  if (static_cast<size_t>(request->gets_size()) > kMultiGetKeysMax) {
    return call->done(
        LimitError("gets", kMultiGetKeysMax, static_cast<uint64_t>(request->gets_size()), "keys"),
        &call->response);
  }
  for (const std::string& key : request->gets()) {
    absl::Status valid = CheckKey("gets", key);
    if (!valid.ok()) return call->done(valid, &call->response);
  }
  bool writes = !request->success().empty() || !request->failure().empty();
  bool reads_alone = !writes && request->compare().empty();
  RequestItem item;
  v1::BatchRequest* batch = item.mutable_batch();
  *batch->mutable_header() = request->header();
  // What writes nothing may as well be done again.
  if (!writes) batch->mutable_header()->clear_writer();
  *batch->mutable_conditions() = request->compare();
  batch->mutable_operations()->Swap(request->mutable_success());
  batch->mutable_otherwise()->Swap(request->mutable_failure());
  call->request.Swap(request);
  if (reads_alone) {
    call->response.set_succeeded(true);
    return ReadKeys(dispatcher, call);
  }
  dispatcher->Execute(std::move(item),
                      [dispatcher, call](ResponseItem out) { OnApplied(dispatcher, call, &out); });
}

}  // namespace kvd::service
