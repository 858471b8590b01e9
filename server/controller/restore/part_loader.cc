#include "server/controller/restore/part_loader.h"

#include <algorithm>
#include <optional>
#include <tuple>

#include "proto/types/error.h"

namespace kvd::node {

StoreId PartLoader::ChooseStore(const ClusterFacts& facts) const {
  constexpr int64_t kPartsPerStore = 2;
  constexpr Duration kAvoidedFor = std::chrono::seconds(10);
  std::optional<std::tuple<MonotonicTime, int64_t, StoreId>> best;
  for (StoreId store : facts.responding) {
    auto failed = failed_at_.find(store);
    bool avoided =
        failed != failed_at_.end() && context_.loop->Now() - failed->second < kAvoidedFor;
    std::tuple<MonotonicTime, int64_t, StoreId> rank(
        avoided ? failed->second : kLongAgo, std::ranges::count(slots_, store, &Slot::store),
        store);
    if (!best || rank < *best) best = rank;
  }
  return best && std::get<1>(*best) < kPartsPerStore ? std::get<2>(*best) : StoreId();
}

void PartLoader::Tick() {
  const ClusterFacts& facts = context_.facts();
  for (size_t i = 0; i < slots_.size() && failure_.ok(); ++i) {
    Slot& slot = slots_[i];
    const internal::v1::RestorePart& part = record_.parts(static_cast<int>(i));
    if (part.done() || slot.call != nullptr || context_.loop->Now() < slot.retry_at) continue;
    slot.store = ChooseStore(facts);
    if (!slot.store) return;
    internal::v1::BackupTask task;
    task.set_target(record_.target());
    task.set_bytes_per_second(record_.bytes_per_second());
    *task.mutable_load()->mutable_source() = record_.source();
    *task.mutable_load()->mutable_keys() = part.keys();
    task.mutable_load()->set_change_id(record_.change_id());
    task.mutable_load()->set_round(record_.round());
    slot.call = CallBackupTask(context_.loop, context_.caller, slot.store, std::move(task),
                               std::bind_front(&PartLoader::OnOutcome, this, i));
  }
}

void PartLoader::OnOutcome(size_t part, const BackupTaskOutcome& outcome) {
  constexpr size_t kFailuresFinal = 3;
  Slot& slot = slots_[part];
  if (outcome.ok()) {
    slot = {};
    internal::v1::RestorePart* loaded = record_.mutable_parts(static_cast<int>(part));
    loaded->MergeFrom(outcome->loaded());
    loaded->set_done(true);
    return Tick();
  }
  const MonotonicTime now = context_.loop->Now();
  const absl::Status& error = outcome.status();
  if (slot.error.ok()) slot.failing_since = now;
  slot.failures = slot.error.code() == error.code() ? slot.failures + 1 : 1;
  slot.error = error;
  slot.retry_at = now + std::clamp<Duration>(now - slot.failing_since, milliseconds(100),
                                             std::chrono::seconds(2));
  slot.call.reset();
  failed_at_[std::exchange(slot.store, {})] = now;
  bool permanent = absl::IsDataLoss(error) || absl::IsInvalidArgument(error) ||
                   absl::IsOutOfRange(error) || ReasonOf(error) == ErrorReason::kQuotaExceeded;
  // A detached restore waits until the operator has repaired the target, or cancels it.
  bool too_long = !record_.detached() && now - slot.failing_since >= std::chrono::seconds(30);
  if (slot.failures >= kFailuresFinal && (permanent || too_long)) failure_.Update(error);
}

absl::Status PartLoader::problem() const {
  absl::Status problem;
  for (const Slot& slot : slots_) problem.Update(slot.error);
  return problem;
}

}  // namespace kvd::node
