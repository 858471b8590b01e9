#include "server/etcd/requests/request_summary.h"

#include <typeinfo>

#include "etcd/kv.pb.h"
#include "etcd/lease.pb.h"
#include "server/request/protocol/request_cost.h"

namespace kvd::etcd {
namespace {

using google::protobuf::Message;
namespace pb = etcdserverpb;

template <class Request>
const Request* RequestAs(const Message& message) {
  return typeid(message) == typeid(Request) ? static_cast<const Request*>(&message) : nullptr;
}

template <class Request>
void NoteFirstRange(const Request& request, RequestSummary* summary) {
  if (!summary->key.empty()) return;
  summary->key = admission::KeyStart(request.key());
  if constexpr (requires { request.range_end(); })
    summary->end = admission::KeyStart(request.range_end());
}

void SummarizeTxn(const pb::TxnRequest& txn, RequestSummary* summary) {
  admission::Cost& cost = summary->cost;
  cost.requests +=
      std::max(txn.success_size(), txn.failure_size()) / service::kOperationsPerRequest;
  if (!txn.compare().empty()) NoteFirstRange(txn.compare(0), summary);
  for (const auto* branch : {&txn.success(), &txn.failure()}) {
    for (const pb::RequestOp& op : *branch) {
      NoteFirstRange(op.request_range(), summary);
      NoteFirstRange(op.request_put(), summary);
      NoteFirstRange(op.request_delete_range(), summary);
      if (op.has_request_txn()) SummarizeTxn(op.request_txn(), summary);
      if (op.has_request_put() || op.has_request_delete_range())
        cost.work = admission::WorkClass::kWrite;
      cost.reads_values =
          cost.reads_values || op.has_request_range() || op.request_delete_range().prev_kv();
    }
  }
}

}  // namespace

RequestSummary Summarize(const Message& request) {
  RequestSummary summary{admission::WriteCost(1, request.ByteSizeLong())};
  if (const auto* range = RequestAs<pb::RangeRequest>(request)) {
    // Ranges reserves the memory page by page.
    summary.cost.work = admission::WorkClass::kRead;
    NoteFirstRange(*range, &summary);
  } else if (const auto* put = RequestAs<pb::PutRequest>(request)) {
    NoteFirstRange(*put, &summary);
  } else if (const auto* deletion = RequestAs<pb::DeleteRangeRequest>(request)) {
    summary.cost.reads_values = deletion->prev_kv();
    NoteFirstRange(*deletion, &summary);
  } else if (RequestAs<pb::LeaseGrantRequest>(request) == nullptr &&
             RequestAs<pb::LeaseRevokeRequest>(request) == nullptr) {
    summary.cost.work = admission::WorkClass::kRead;
    if (const auto* txn = RequestAs<pb::TxnRequest>(request)) SummarizeTxn(*txn, &summary);
  }
  return summary;
}

}  // namespace kvd::etcd
