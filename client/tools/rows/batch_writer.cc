#include "client/tools/rows/batch_writer.h"

#include "proto/foundation/base/budget.h"
#include "proto/foundation/base/limits.h"
#include "proto/types/etcd_keyspace.h"

namespace kvd::backup {
namespace {

constexpr size_t kGuardedBytesMax = 4 << 20;
// Without a guard. Weights are in bytes: a batch has at most 1,024 operations.
constexpr size_t kOperationWeight = 256;
constexpr size_t kBatchWeight = 256 << 10;
constexpr size_t kBatchesInFlight = 24;
constexpr std::chrono::minutes kBatchDeadline{1};

}  // namespace

absl::Status BatchWriter::Add(Operation operation, std::chrono::milliseconds ttl) {
  const size_t weight_max = Budget(kBatchWeight, 8 * kOperationWeight);
  size_t weight = (guard_ ? 0 : kOperationWeight) + operation.key.size() + operation.value.size();
  absl::Status sent;
  if (ttl.count() != 0) {
    client_->AsyncPut(operation.key, operation.value, {.ttl = ttl, .deadline = kBatchDeadline},
                      [done = Expect(weight)](const auto& result) { done(result.status()); });
  } else {
    if (!batch_.empty() && EndsBefore(operation, weight)) sent = Send(operation.key);
    if (!sent.ok()) return sent;
    batch_.push_back(std::move(operation));
    batch_weight_ += weight;
    if (!guard_ && batch_weight_ >= weight_max) sent = Send("");
  }
  return sent.ok() ? AwaitRoom(kBatchesInFlight * weight_max) : sent;
}

absl::Status BatchWriter::Flush() {
  absl::Status sent = batch_.empty() ? absl::OkStatus() : Send(guard_ ? guard_->rest.end : "");
  return sent.ok() ? AwaitRoom(0) : sent;
}

bool BatchWriter::EndsBefore(const Operation& next, size_t weight) const {
  // A batch can change only one etcd keyspace.
  if (KeyspaceOfKey(next.key) != KeyspaceOfKey(batch_.back().key)) return true;
  return guard_ &&
         (batch_.size() == kSmallBatchOperationsMax || batch_weight_ + weight > kGuardedBytesMax);
}

absl::Status BatchWriter::Send(const std::string& end) {
  if (guard_) {
    WriteOptions options;
    options.conditions = {Condition::Unchanged(guard_->rest.start, end, guard_->unchanged_since)};
    auto result = client_->Batch(batch_, options);
    if (!result.ok()) return result.status();
    if (!result->conditions_held)
      return absl::AbortedError("other clients keep changing the range in etcd's keyspace");
    if (applied_.first_version == 0) applied_.first_version = result->version;
    for (const Operation& operation : batch_)
      ++(operation.type == Operation::Type::kDelete ? applied_.deleted : applied_.written);
    guard_->rest.start = end;
  } else {
    client_->AsyncBatch(
        batch_, {.atomic = false, .deadline = kBatchDeadline}, {},
        [done = Expect(batch_weight_)](const auto& result) { done(result.status()); });
  }
  batch_.clear();
  batch_weight_ = 0;
  return absl::OkStatus();
}

std::function<void(absl::Status)> BatchWriter::Expect(size_t weight) {
  auto response = std::make_shared<std::promise<absl::Status>>();
  in_flight_.emplace_back(response->get_future(), weight);
  sent_weight_ += weight;
  return [response](absl::Status status) { response->set_value(std::move(status)); };
}

absl::Status BatchWriter::AwaitRoom(size_t weight_max) {
  absl::Status status;
  for (; sent_weight_ > weight_max; in_flight_.pop_front()) {
    status.Update(in_flight_.front().first.get());
    sent_weight_ -= in_flight_.front().second;
  }
  return status;
}

}  // namespace kvd::backup
