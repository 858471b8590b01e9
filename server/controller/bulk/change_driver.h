// Takes one bulk change from phase to phase: sends the phase's steps to the groups, and proposes
// the command that ends it. All durable state is in the record, so any leader of the controller can
// start a driver at any time. Lives on the store's loop.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include "proto/foundation/runtime/lifetime.h"
#include "server/cluster/bulk/bulk_machine.h"
#include "server/cluster/bulk/step_sender.h"
#include "server/controller/quotas/quota_role.h"

namespace kvd::node {

// See RecipeService::MarkCollections.
using MarkCollections = std::function<void(const std::vector<std::string>&, uint64_t,
                                           std::function<void(const absl::Status&)>)>;

class ChangeDriver {
 public:
  // All outlive the driver.
  struct Context {
    Loop* loop;
    GroupCaller* caller;
    const BulkMachine* machine;
    const shardctrler::State* cluster;
    QuotaRole* quotas;
    MarkCollections mark_collections;
    // Logs a command. Never calls back before it returns.
    std::function<void(const BulkCommand&, std::function<void(const absl::Status&)>)> propose;
    // Called when prepared_at() of a job's output becomes known.
    std::function<void()> on_prepared;
  };

  ChangeDriver(const Context* context, uint64_t change_id)
      : context_(context), change_id_(change_id), last_call_(context->loop->Now()) {}

  // Follows the record, and checks timeouts. Call after each command and several times a second.
  // Requires: the change is active.
  void Advance();
  // Restarts the timeout of the change.
  void Touch() { last_call_ = context_->loop->Now(); }
  void NoteProgress(const internal::v1::BulkStagingReport& report);

  // As far as stores have reported them to this leader.
  uint64_t staged_rows() const;
  // Of a job's output, whose job logs the decision: the commit timestamp while all parts are
  // locked, and otherwise 0.
  Timestamp prepared_at() const { return IsCurrent() && !proposing_ ? prepared_at_ : Timestamp(); }
  bool checks_quotas() const { return checks_quotas_; }
  // The last error of a step in this phase; empty if there was none.
  const std::string& problem() const { return problem_; }

 private:
  using Parts = google::protobuf::RepeatedPtrField<BulkPart>;
  using Answer = absl::StatusOr<OutputAnswer>;
  using OnAnswer = std::function<void(const BulkPart&, const Answer&)>;

  const BulkRecord& record() const { return *context_->machine->Find(change_id_); }
  bool IsRetired(const BulkPart& part) const;
  // Whether the record is still in the phase whose steps are in flight.
  bool IsCurrent() const;
  void StartPhase(bool was_staging);
  void CheckTimeouts();

  void Open();
  void OnOpened(const BulkPart& target, const Answer& answer);
  void CheckQuotas(bool was_staging);
  // Continues with `then`, unless the phase ends first.
  void Mark(const std::vector<std::string>& prefixes, uint64_t marked_at,
            const std::function<void(const absl::Status&)>& then);
  void Probe();
  void Prepare();
  // Returns false, and ends the phase, if the part has lost its rows or refused the step.
  bool CheckStaged(const BulkPart& part, const Answer& answer);
  void Commit();
  void Publish();
  void Discard();
  void FindDecision();

  // Sends a step to each part until it succeeds or is refused. A retired group yields NOT_FOUND.
  // Calls `all` after the last `each`, unless that has proposed a command.
  void SendAll(OutputStepKind kind, const Parts& parts, const OnAnswer& each,
               const std::function<void()>& all);
  OutputStep StepFor(OutputStepKind kind, const BulkPart& part) const;
  void Propose(BulkCommand command);
  void Reopen();
  void Cancel(const std::string& reason);

  const Context* const context_;
  const uint64_t change_id_;
  MonotonicTime last_call_;
  std::map<uint32_t, uint64_t> staged_;  // by part

  // The phase, the attempt, and whether the change is in doubt. Empty: the phase must be started.
  using Position = std::tuple<BulkRecord::Phase, uint64_t, bool>;
  Position PositionNow() const;
  std::optional<Position> position_;
  std::shared_ptr<ChangeCheck> quota_check_;  // from locking until the groups have committed

  // The state of the phase.
  bool checks_quotas_ = false;
  std::unique_ptr<StepSender> sender_;
  bool proposing_ = false;
  std::optional<MonotonicTime> reopen_at_;
  std::unique_ptr<Timer> mark_again_;
  Lifetime phase_;
  BulkCommand::Opened opened_;
  uint64_t prepared_rows_ = 0;
  Timestamp highest_;
  Timestamp prepared_at_;
  std::string problem_;
  Lifetime lifetime_;
};

}  // namespace kvd::node
