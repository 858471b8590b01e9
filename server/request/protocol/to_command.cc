// Writes: from the request to the command that goes into the group's log, and from the command's
// result to the response.
#include <set>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/limits.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/crc32c.h"
#include "proto/types/cluster_identity.h"
#include "proto/types/error.h"
#include "proto/types/lease_records.h"
#include "server/group/state/ordered_key.h"
#include "server/request/protocol/translate.h"

namespace kvd::service {

using shard::Command;
using shard::Operation;

namespace {

absl::Status BadChecksum(std::string_view field, std::string_view key) {
  return CorruptionError(absl::StrCat(ToAbsl(field), " does not match the checksum sent with it"),
                         key);
}

// Whether the client has sent a checksum. 0 may be one; another value without `has_crc32c` is.
template <class Message>
bool HasChecksum(const Message& message) {
  return message.has_crc32c() || message.crc32c() != 0;
}

// Each of these fills in one operation, from a request of its own or from a part of a batch.

// The checksum that is stored is made here. One that was sent must equal it: so damage on the way
// is found.
template <class Put>
absl::Status TakePut(Put* put, std::string* key, Operation* op) {
  op->type = Operation::Type::kPut;
  op->key = std::move(*key);
  op->value = std::move(*put->mutable_value());
  op->ttl_ms = put->ttl_ms();
  op->crc32c = ValueChecksum(op->key, op->value);
  if (HasChecksum(*put) && put->crc32c() != op->crc32c) return BadChecksum("value", op->key);
  return absl::OkStatus();
}

template <class Append>
absl::Status TakeAppend(Append* append, std::string* key, Operation* op) {
  op->type = Operation::Type::kAppend;
  op->keeps_lifetime = true;
  op->key = std::move(*key);
  op->value = std::move(*append->mutable_suffix());
  if (HasChecksum(*append) && append->crc32c() != ValueChecksum(op->key, op->value)) {
    return BadChecksum("suffix", op->key);
  }
  return absl::OkStatus();
}

void TakeDelete(std::string* key, Operation* op) {
  op->type = Operation::Type::kDelete;
  op->key = std::move(*key);
}

void TakeIncrement(int64_t delta, std::string* key, Operation* op) {
  op->type = Operation::Type::kIncrement;
  op->keeps_lifetime = true;
  op->key = std::move(*key);
  op->delta = delta;
}

absl::Status TakeTtl(std::string_view field, uint64_t ttl_ms, Operation* op) {
  op->ttl_ms = ttl_ms;
  if (ttl_ms == 0) return LimitError(field, 1, 0, "ms");
  return ttl_ms > kTtlMillisMax ? LimitError(field, kTtlMillisMax, ttl_ms, "ms") : absl::OkStatus();
}

absl::Status TakeTtlChange(const v1::BatchOperation::ChangeTtl& change, std::string* key,
                           Operation* op) {
  op->type = change.has_extend_ms() ? Operation::Type::kExtendTtl : Operation::Type::kSetTtl;
  op->keeps_lifetime = true;
  op->key = std::move(*key);
  if (change.has_set_ms()) return TakeTtl("change_ttl.set_ms", change.set_ms(), op);
  if (change.has_extend_ms()) return TakeTtl("change_ttl.extend_ms", change.extend_ms(), op);
  if (change.remove()) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("change_ttl: key ", Printable(op->key), " needs set_ms, extend_ms or remove"));
}

// The stored checksum is computed at the commit, when the key is known.
absl::Status TakeOrderedPut(v1::BatchOperation::OrderedPut* put, std::string* key, Operation* op) {
  if (!shard::IsOrderedPlaceholder(*key))
    return absl::InvalidArgumentError(
        "ordered_put: was forwarded without a placeholder; finish the upgrade");
  op->ordered = true;
  op->key = std::move(*key);
  op->value = std::move(*put->mutable_value());
  op->ttl_ms = put->ttl_ms();
  const std::string_view prefix(op->key.data(), op->key.size() - shard::kOrderedSuffixBytes);
  if (HasChecksum(*put) && put->crc32c() != ValueChecksum(prefix, op->value))
    return BadChecksum("value", prefix);
  return absl::OkStatus();
}

absl::Status TakeConditions(google::protobuf::RepeatedPtrField<v1::Condition>* from,
                            std::vector<shard::Condition>* to) {
  to->reserve(static_cast<size_t>(from->size()));
  for (v1::Condition& in : *from) {
    shard::Condition& out = to->emplace_back();
    out.key = std::move(*in.mutable_key());
    switch (in.test_case()) {
      case v1::Condition::kValueEquals:
        out.test = shard::Condition::Test::kValueEquals;
        out.value = std::move(*in.mutable_value_equals());
        break;
      case v1::Condition::kVersionEquals:
        out.test = shard::Condition::Test::kVersionEquals;
        out.version = Timestamp(in.version_equals());
        break;
      case v1::Condition::kPutVersionEquals:
        out.test = shard::Condition::Test::kPutVersionEquals;
        out.version = Timestamp(in.put_version_equals());
        break;
      case v1::Condition::kAbsent:
        out.test = in.absent() ? shard::Condition::Test::kAbsent : shard::Condition::Test::kPresent;
        break;
      case v1::Condition::kUnchanged:
        out.test = shard::Condition::Test::kUnchanged;
        out.version = Timestamp(in.unchanged().since());
        out.end = std::move(*in.mutable_unchanged()->mutable_end());
        break;
      case v1::Condition::TEST_NOT_SET:
        return absl::InvalidArgumentError(
            absl::StrCat("conditions: no test given for key ", Printable(out.key)));
    }
  }
  return absl::OkStatus();
}

absl::Status TakeOperations(google::protobuf::RepeatedPtrField<v1::BatchOperation>* from,
                            std::vector<Operation>* to) {
  to->reserve(static_cast<size_t>(from->size()));
  for (v1::BatchOperation& in : *from) {
    Operation* out = &to->emplace_back();
    absl::Status status;
    switch (in.operation_case()) {
      case v1::BatchOperation::kPut:
        status = TakePut(in.mutable_put(), in.mutable_key(), out);
        out->keeps_lifetime = in.put().keep_lifetime();
        break;
      case v1::BatchOperation::kAppend:
        status = TakeAppend(in.mutable_append(), in.mutable_key(), out);
        break;
      case v1::BatchOperation::kDelete: TakeDelete(in.mutable_key(), out); break;
      case v1::BatchOperation::kIncrement:
        TakeIncrement(in.increment().delta(), in.mutable_key(), out);
        break;
      case v1::BatchOperation::kExpiringIncrement:
        TakeIncrement(in.expiring_increment().delta(), in.mutable_key(), out);
        status = TakeTtl("expiring_increment.ttl_ms", in.expiring_increment().ttl_ms(), out);
        break;
      case v1::BatchOperation::kChangeTtl:
        status = TakeTtlChange(in.change_ttl(), in.mutable_key(), out);
        break;
      case v1::BatchOperation::kOrderedPut:
        status = TakeOrderedPut(in.mutable_ordered_put(), in.mutable_key(), out);
        break;
      case v1::BatchOperation::OPERATION_NOT_SET:
        status = UnsupportedError(
            absl::StrCat("operations: no operation given for key ", Printable(in.key())));
    }
    if (!status.ok()) return status;
  }
  return absl::OkStatus();
}

// Marks the puts for which lease::Attach has added a record.
absl::Status MarkLeased(std::vector<Operation>* operations) {
  std::set<std::string> attached;
  for (const Operation& op : *operations) {
    if (op.type != Operation::Type::kPut || !IsOwnKey(op.key)) continue;
    auto record = lease::ParseRecordKey(op.key);
    if (record) attached.insert(std::move(record->key));
  }
  for (Operation& op : *operations) {
    if (op.type != Operation::Type::kPut) continue;
    op.leased = attached.contains(op.key);
    if (op.keeps_lifetime && (op.leased || op.ttl_ms != 0)) {
      return absl::InvalidArgumentError(absl::StrCat("keep_lifetime: the put of key ",
                                                     Printable(op.key), " also sets ",
                                                     op.leased ? "lease_id" : "ttl_ms"));
    }
  }
  return absl::OkStatus();
}

// FillCommand: for each operation that writes.

absl::Status FillCommand(v1::PutRequest* put, Command* c) {
  if (put->lease_id() != 0) return LimitError("lease_id", 0, put->lease_id(), "");
  absl::Status status = TakePut(put, put->mutable_key(), &c->operations.emplace_back());
  return status.ok() ? TakeConditions(put->mutable_conditions(), &c->conditions) : status;
}

absl::Status FillCommand(v1::AppendRequest* append, Command* c) {
  absl::Status status = TakeAppend(append, append->mutable_key(), &c->operations.emplace_back());
  return status.ok() ? TakeConditions(append->mutable_conditions(), &c->conditions) : status;
}

absl::Status FillCommand(v1::DeleteRequest* request, Command* c) {
  TakeDelete(request->mutable_key(), &c->operations.emplace_back());
  return TakeConditions(request->mutable_conditions(), &c->conditions);
}

absl::Status FillCommand(v1::IncrementRequest* increment, Command* c) {
  TakeIncrement(increment->delta(), increment->mutable_key(), &c->operations.emplace_back());
  return TakeConditions(increment->mutable_conditions(), &c->conditions);
}

absl::Status FillCommand(v1::DeleteRangeRequest* request, Command* c) {
  c->kind = shard::CommandKind::kDeleteRange;
  c->range = {request->range().start(), request->range().end()};
  c->limit = request->limit();
  return absl::OkStatus();
}

absl::Status FillCommand(v1::BatchRequest* batch, Command* c) {
  absl::Status status = TakeConditions(batch->mutable_conditions(), &c->conditions);
  if (status.ok()) status = TakeOperations(batch->mutable_operations(), &c->operations);
  if (status.ok()) status = TakeOperations(batch->mutable_otherwise(), &c->otherwise);
  if (status.ok()) status = MarkLeased(&c->operations);
  if (status.ok()) status = MarkLeased(&c->otherwise);
  return status;
}

// What another store has encoded is taken as it is.
absl::Status FillCommand(v1::TransactionStepRequest* request, Command* c) {
  auto step = shard::DecodeCommand(request->step());
  if (!step.ok()) return step.status();
  using Kind = shard::TransactionStepKind;
  Kind kind = step->transaction->kind;
  bool sent = kind == Kind::kPrepare || kind == Kind::kResolve || kind == Kind::kSettle;
  if (step->kind != shard::CommandKind::kTransaction || !sent)
    return absl::InvalidArgumentError("transaction_step.step: not a valid transaction step");
  *c = *std::move(step);
  request->clear_step();
  return absl::OkStatus();
}

absl::Status FillCommand(v1::EtcdWriteRequest* request, Command* c) {
  c->kind = shard::CommandKind::kEtcd;
  c->payload = std::move(*request->mutable_command());
  c->etcd = etcd::ParseCommand(c->payload);
  if (c->etcd != nullptr) return absl::OkStatus();
  return absl::InvalidArgumentError("etcd_write.command: malformed");
}

// FillResponse: for each response that a write may have.

void FillResponse(const shard::CommandResult& result, v1::WriteResponse* response) {
  response->set_applied(result.conditions_held);
  response->set_version(result.version.value());
  response->set_failed_condition(result.failed_condition);
  response->set_current_version(result.current_version.value());
  if (result.items.empty()) return;
  response->set_existed(result.items[0].existed);
  response->set_counter(result.items[0].counter);
  response->set_length(result.items[0].length);
}

void FillResponse(const shard::CommandResult& result, v1::DeleteRangeResponse* response) {
  response->set_deleted(result.deleted);
  response->set_more(result.more);
  response->set_resume_key(result.resume_key);
}

void FillResponse(const shard::CommandResult& result, v1::TransactionStepResponse* response) {
  response->set_answer(result.answer);
}

void FillResponse(const shard::CommandResult& result, v1::EtcdResponse* response) {
  response->set_answer(result.answer);
}

void FillResponse(const shard::CommandResult& result, v1::BatchResponse* response) {
  response->set_conditions_held(result.conditions_held);
  response->set_version(result.version.value());
  response->set_failed_condition(result.failed_condition);
  response->set_current_version(result.current_version.value());
  response->set_earlier_attempt(result.earlier_attempt.value());
  for (const shard::OperationResult& in : result.items) {
    auto* out = response->add_items();
    out->set_existed(in.existed);
    out->set_counter(in.counter);
    out->set_length(in.length);
  }
}

}  // namespace

absl::StatusOr<Command> ToCommand(RequestItem* item) {
  Command command;
  const v1::RequestHeader* header = HeaderOf(*item);
  if (header == nullptr) return UnsupportedError("request: the item is empty");
  command.writer = {ClientId(header->writer().client_id()), Sequence(header->writer().sequence())};
  command.attempt = std::max<uint32_t>(header->writer().attempt(), 1);
  command.token = Timestamp(header->writer().token());
  if (command.writer && !command.writer.sequence) {
    return LimitError("header.writer.sequence", 1, 0, "");
  }
  absl::Status status = WithOperation(*item, [&](auto operation) {
    if constexpr (!kv::IsCommand<decltype(operation)>)
      return absl::InvalidArgumentError("request: expected a write, got a read");
    else
      return FillCommand(operation.MutableRequestOf(item), &command);
  });
  if (!status.ok()) return status;
  status = shard::Validate(command);
  if (!status.ok()) return status;
  return command;
}

absl::Status FitToClusterVersion(uint32_t version, Command* command) {
  if (version >= kTtlChangeClusterVersion) return absl::OkStatus();
  for (const auto* operations : {&command->operations, &command->otherwise}) {
    for (const Operation& op : *operations) {
      if (!op.ordered && !op.changes_ttl() && !op.is_expiring_increment()) continue;
      return absl::FailedPreconditionError(
          absl::StrCat(op.ordered ? "ordered puts" : "TTL operations",
                       " need cluster version 21: finish the upgrade"));
    }
  }
  if (version >= kPutVersionClusterVersion) return absl::OkStatus();
  for (const shard::Condition& condition : command->conditions) {
    if (condition.test != shard::Condition::Test::kPutVersionEquals) continue;
    return absl::FailedPreconditionError(
        "conditions.put_version_equals needs cluster version 8: finish the upgrade");
  }
  for (auto* operations : {&command->operations, &command->otherwise}) {
    for (Operation& op : *operations) op.keeps_lifetime = op.leased = false;
  }
  return absl::OkStatus();
}

void ToResponse(const RequestItem& item, const shard::CommandResult& result, ResponseItem* out) {
  WithOperation(item, [&](auto operation) {
    if constexpr (kv::IsCommand<decltype(operation)>)
      FillResponse(result, operation.MutableResponseOf(out));
  });
}

}  // namespace kvd::service
