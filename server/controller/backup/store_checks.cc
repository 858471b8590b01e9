#include "server/controller/backup/store_checks.h"

#include <algorithm>

#include "server/controller/backup/schedule_rules.h"

namespace kvd::node {
namespace {

constexpr Duration kStoreCheckSpacing = milliseconds(250);
constexpr uint64_t kStoreCheckSecondsMin = 5;
constexpr uint64_t kStoreCheckSecondsMax = 60;

}  // namespace

void StoreChecks::Tick(const ScheduleRecord& record, const ClusterFacts& facts) {
  if (loop_->Now() < next_check_) return;
  next_check_ = loop_->Now() + kStoreCheckSpacing;
  const uint64_t every_s = IntervalOf(record);
  // Health reports a silent store by itself.
  std::erase_if(stores_, [&](const auto& item) {
    return every_s == 0 ||
           !std::binary_search(facts.responding.begin(), facts.responding.end(), item.first);
  });
  if (every_s == 0 || !record.has_chain()) return;
  for (StoreId store : facts.responding) {
    Checked& checked = stores_[store];
    uint64_t interval_s = std::clamp(checked.failures == 0 ? every_s : 0, kStoreCheckSecondsMin,
                                     kStoreCheckSecondsMax);
    if (checked.running || checked.at + std::chrono::seconds(interval_s) > loop_->Now()) continue;
    internal::v1::BackupTask task;
    task.set_target(record.schedule().target());
    *task.mutable_check() = record.chain().handle();
    checked.running = CallBackupTask(
        loop_, caller_, store, task, [this, &checked](const BackupTaskOutcome& outcome) {
          checked = {.at = loop_->Now(),
                     .failures = outcome.ok() ? 0 : checked.failures + 1,
                     .error = std::string(outcome.status().message())};
        });
    return;
  }
}

std::vector<std::string> StoreChecks::Errors() const {
  constexpr size_t kErrorsMax = 10;
  std::vector<std::string> errors;
  for (const auto& [store, checked] : stores_) {
    if (checked.failures >= 2 && errors.size() < kErrorsMax) errors.push_back(checked.error);
  }
  return errors;
}

}  // namespace kvd::node
