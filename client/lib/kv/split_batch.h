// A batch that is not to be atomic as a whole: what one group has of it is applied together.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "client/lib/session/session.h"
#include "kvd/client.h"

namespace kvd::client {

// Keeps itself alive until it is over. Lives on the session's loop.
class SplitBatch : public std::enable_shared_from_this<SplitBatch> {
 public:
  using Done = std::function<void(absl::StatusOr<OrderedBatchResult>)>;

  // Both given outlive it. `step`: how long each request may take.
  SplitBatch(Loop* loop, Session* session, Duration step, std::vector<Operation> operations,
             Done done)
      : loop_(loop),
        session_(session),
        step_(step),
        operations_(std::move(operations)),
        done_(std::move(done)) {
    result_.items.resize(operations_.size());
  }

  void Start();

 private:
  using Piece = std::vector<size_t>;  // positions of operations

  void Locate(const std::string& key);
  void Send(Piece piece);
  void OnAnswer(const Piece& piece, const absl::StatusOr<ResponseItem>& answer);
  void Finish();

  Loop* const loop_;
  Session* const session_;
  const Duration step_;
  const std::vector<Operation> operations_;
  const Done done_;
  size_t locates_ = 0;
  int running_ = 0;
  absl::Status status_;
  OrderedBatchResult result_;
  std::map<size_t, std::string> ordered_keys_;  // by the position of the operation
};

}  // namespace kvd::client
