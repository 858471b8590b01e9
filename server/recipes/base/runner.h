// Runs operations as optimistic transactions, with the requests that a client of 0.4.0 could send.
// See docs/internals/recipes.md. Lives on the context's loop.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "server/recipes/base/call.h"
#include "server/recipes/base/transaction.h"

namespace kvd::served {

// An error discards the writes. The result without writes is linearizable, errors included.
using Body = std::function<absl::Status(Transaction&)>;

// How an operation is applied only once, if its call has a writer.
struct Idempotence {
  // The same in every attempt. Either each commit reads or requires this key and writes it, or the
  // key never exists: see OutcomeKey. Empty: the operation may be repeated.
  std::string primary;
  // If `primary` is not written: a key that each commit writes below cluster version 23.
  std::string witness;
  // Produces the result of an earlier attempt. Its reads are at the timestamp of that commit, and
  // its writes are discarded.
  Body recover;
};

// A key that no other write names. It only gets an outcome version, which no read sees.
std::string OutcomeKey(const std::string& prefix, const v1::Writer& writer);

struct Outcome {
  absl::Status status;
  // Whether this attempt, or an earlier one, has written.
  bool applied = false;
  // Of that commit; otherwise of the validated reads.
  uint64_t timestamp = 0;
};
using OutcomeCallback = std::function<void(const Outcome&)>;

class Execution;

class Runner {
 public:
  explicit Runner(const Context* context) : context_(*context) {}

  const Context& context() const { return context_; }

  // None of these calls back after the runner's destruction, and all may call back immediately.
  // Runs a transaction of the store's own. Its reads count against the owner with this ID.
  void Run(uint64_t owner, Body body, OutcomeCallback done);
  // Runs a transaction with the call's writer. An outcome that is not applied is not final for a
  // retry: the call must be run again, or passed to Settle.
  void Try(const CallPtr& call, Idempotence idempotence, Body body, OutcomeCallback done);
  // Concludes a call that has not written. For a retry, this finds an earlier attempt, or else
  // ensures that none is applied later. `done` gets the earlier outcome, or `status`.
  void Settle(const CallPtr& call, Idempotence idempotence, absl::Status status,
              OutcomeCallback done);
  // Try and Settle. Each run of a body begins with an empty response, which it fills in. Without
  // `done`, the call then responds.
  void Serve(const CallPtr& call, Idempotence idempotence, Body body,
             OutcomeCallback done = nullptr);
  // Runs the body without committing, for a client's transaction, and responds. `plan_of` returns
  // the plan in the call's response.
  void Plan(const CallPtr& call, const v1::TransactionPlan& known, Body body,
            std::function<v1::TransactionPlan*(ResponseItem&)> plan_of);

  // The number of transactions that wait in Transaction::Serialize for this key.
  size_t Waiting(const std::string& key) const;

 private:
  friend class Execution;

  std::shared_ptr<Execution> Add(uint64_t owner, Body body, OutcomeCallback done);

  const Context& context_;
  std::map<uint64_t, std::shared_ptr<Execution>> executions_;
  uint64_t last_id_ = 0;
  // For each key of Serialize, the IDs of its holder and of the waiting executions.
  std::map<std::string, std::deque<uint64_t>> lines_;
};

}  // namespace kvd::served
