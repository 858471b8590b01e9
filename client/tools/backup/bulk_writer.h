// Writes many operations, in batches of which several are under way at a time. One thread.
#pragma once

#include <deque>
#include <future>
#include <vector>

#include "kvd/client.h"
#include "proto/foundation/base/budget.h"
#include "proto/types/etcd_keyspace.h"

namespace kvd::backup {

class BulkWriter {
 public:
  // `client` outlives it.
  explicit BulkWriter(Client* client) : client_(client) {}

  // Operations between two Flush calls are applied in any order, and must name different keys. A
  // put with a `ttl` is sent by itself: a batch has none.
  absl::Status Add(Operation operation, std::chrono::milliseconds ttl = {}) {
    size_t weight = kOperationWeight + operation.key.size() + operation.value.size();
    if (ttl.count() != 0) {
      client_->AsyncPut(operation.key, operation.value, {.ttl = ttl, .deadline = kDeadline},
                        Expect<WriteResult>(weight));
    } else {
      // A batch can change only one etcd keyspace.
      if (!batch_.empty() && KeyspaceOfKey(operation.key) != KeyspaceOfKey(batch_.back().key))
        Send();
      batch_.push_back(std::move(operation));
      if ((batch_weight_ += weight) >= batch_weight_max_) Send();
    }
    return AwaitRoom(kBatchesUnderWay * batch_weight_max_);
  }
  // Waits until all are applied.
  absl::Status Flush() {
    if (!batch_.empty()) Send();
    return AwaitRoom(0);
  }

 private:
  // In bytes: a batch has at most 1,024 operations.
  static constexpr size_t kOperationWeight = 256;
  static constexpr size_t kBatchWeight = 256 << 10;
  static constexpr size_t kBatchesUnderWay = 24;
  static constexpr std::chrono::minutes kDeadline{1};

  template <class Result>
  std::function<void(absl::StatusOr<Result>)> Expect(size_t weight) {
    auto answer = std::make_shared<std::promise<absl::Status>>();
    under_way_.emplace_back(answer->get_future(), weight);
    sent_weight_ += weight;
    return [answer](const absl::StatusOr<Result>& result) { answer->set_value(result.status()); };
  }

  void Send() {
    client_->AsyncBatch(batch_, {.atomic = false, .deadline = kDeadline}, {},
                        Expect<BatchResult>(batch_weight_));
    batch_.clear();
    batch_weight_ = 0;
  }

  absl::Status AwaitRoom(size_t weight_max) {
    absl::Status status;
    for (; sent_weight_ > weight_max; under_way_.pop_front()) {
      status.Update(under_way_.front().first.get());
      sent_weight_ -= under_way_.front().second;
    }
    return status;
  }

  Client* const client_;
  const size_t batch_weight_max_ = Budget(kBatchWeight, 8 * kOperationWeight);
  std::vector<Operation> batch_;
  size_t batch_weight_ = 0;
  std::deque<std::pair<std::future<absl::Status>, size_t>> under_way_;
  size_t sent_weight_ = 0;
};

}  // namespace kvd::backup
