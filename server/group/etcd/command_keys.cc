#include "server/group/etcd/command_keys.h"

#include <algorithm>

#include "kvd/internal/v1/etcd.pb.h"
#include "server/group/etcd/keyspace_reader.h"

namespace kvd::etcd {
namespace {

using etcdserverpb::RequestOp;
using KeyVisitor = absl::FunctionRef<void(std::string_view)>;

template <class Request>
bool VisitKey(const Request& request, KeyVisitor f) {
  f(request.key());
  return request.range_end().empty();
}

bool VisitKeys(const RequestOp& op, KeyVisitor f) {
  if (op.has_request_put()) {
    f(op.request_put().key());
    return true;
  }
  if (op.has_request_delete_range()) return VisitKey(op.request_delete_range(), f);
  // A read at a revision looks up that revision's record.
  if (op.has_request_range())
    return VisitKey(op.request_range(), f) && op.request_range().revision() <= 0;
  const etcdserverpb::TxnRequest& txn = op.request_txn();
  auto visit = [f](const RequestOp& nested) { return VisitKeys(nested, f); };
  return std::all_of(txn.compare().begin(), txn.compare().end(),
                     [f](const auto& compare) { return VisitKey(compare, f); }) &&
         std::all_of(txn.success().begin(), txn.success().end(), visit) &&
         std::all_of(txn.failure().begin(), txn.failure().end(), visit);
}

bool HasPut(const RequestOp& op) {
  const etcdserverpb::TxnRequest& txn = op.request_txn();
  return op.has_request_put() || std::any_of(txn.success().begin(), txn.success().end(), HasPut) ||
         std::any_of(txn.failure().begin(), txn.failure().end(), HasPut);
}

void VisitPuts(const RequestOp& op, KeyVisitor f) {
  if (op.has_request_put()) f(op.request_put().key());
  for (const RequestOp& nested : op.request_txn().success()) VisitPuts(nested, f);
  for (const RequestOp& nested : op.request_txn().failure()) VisitPuts(nested, f);
}

}  // namespace

CommandPtr ParseCommand(std::string_view bytes) {
  auto command = std::make_shared<internal::v1::EtcdCommand>();
  return command->ParseFromArray(bytes.data(), static_cast<int>(bytes.size())) ? command : nullptr;
}

bool ForEachKey(const internal::v1::EtcdCommand& command, KeyVisitor f) {
  if (!command.has_operation()) return command.has_grant();
  std::string prefix = EtcdPrefixOf(command.keyspace());
  return VisitKeys(command.operation(), [&](std::string_view key) { f(StoredKey(prefix, key)); });
}

bool ReadsRanges(const internal::v1::EtcdCommand& command) {
  return command.has_operation() && !command.operation().has_request_put() &&
         !VisitKeys(command.operation(), [](std::string_view) {});
}

bool AddsData(const internal::v1::EtcdCommand& command) {
  const auto& events = command.load().events();
  auto is_put = [](const mvccpb::Event& event) { return event.type() != mvccpb::Event::DELETE; };
  return command.has_grant() || !command.load().leases().empty() ||
         std::any_of(events.begin(), events.end(), is_put) || HasPut(command.operation());
}

void ForEachPutKey(const internal::v1::EtcdCommand& command, KeyVisitor f) {
  std::string prefix = EtcdPrefixOf(command.keyspace());
  VisitPuts(command.operation(), [&](std::string_view key) { f(StoredKey(prefix, key)); });
  for (const mvccpb::Event& event : command.load().events()) {
    if (event.type() != mvccpb::Event::DELETE) f(StoredKey(prefix, event.kv().key()));
  }
}

}  // namespace kvd::etcd
