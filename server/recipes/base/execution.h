// One operation of a Runner, through all its tries. Lives on the runner's loop.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "server/recipes/base/runner.h"

namespace kvd::served {

class Execution : public std::enable_shared_from_this<Execution> {
 public:
  Execution(Runner* runner, uint64_t id, uint64_t owner, Body body, OutcomeCallback done);

  void Identify(const v1::Writer& writer, Idempotence idempotence);
  // `planned` receives the plan before the outcome.
  void PlanWith(const v1::TransactionPlan& known, std::function<void(v1::TransactionPlan)> planned);

  // Runs the body.
  void Continue();
  // See Runner::Settle.
  void Fence(absl::Status status);

 private:
  bool Acquire(const std::string& key);
  void LeaveLine();
  void Commit();
  void Send(RequestItem request, void (Execution::*handle)(const ResponseItem&));
  void OnCommitted(const ResponseItem& response);
  void OnConflict(const v1::BatchResponse& batch);
  void OnFenced(const ResponseItem& response);
  void Recover(uint64_t timestamp);
  void Finish(absl::Status status);

  Runner& runner_;
  const uint64_t id_;
  const uint64_t owner_;
  const MonotonicTime began_;
  Body body_;
  const OutcomeCallback done_;
  v1::Writer writer_;
  Idempotence idempotence_;
  std::function<void(v1::TransactionPlan)> planned_;
  ReadCache reads_;
  std::optional<Transaction> transaction_;  // of the last run of the body
  std::string line_;                        // the key of Serialize, while it holds or awaits it
  int failed_tries_ = 0;
  uint64_t reservation_ = 0;
  // The version that the primary key's condition has found, and how often in succession.
  uint64_t primary_version_ = 0;
  int primary_failures_ = 0;
  Outcome outcome_;
  Lifetime lifetime_;
};

}  // namespace kvd::served
