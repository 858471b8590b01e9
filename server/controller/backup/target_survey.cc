#include "server/controller/backup/target_survey.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/utf8.h"
#include "server/controller/backup/schedule_rules.h"

namespace kvd::node {

void TargetSurvey::Refresh() {
  call_.reset();
  due_ = kLongAgo;
}

StoreId TargetSurvey::ChooseStore(const ClusterFacts& facts) {
  std::vector<StoreId> stores = facts.responding;
  if (!unreadable_) std::erase_if(stores, [this](StoreId id) { return refusing_.contains(id); });
  return stores[loop_->random().Below(stores.size())];
}

void TargetSurvey::Tick(const ScheduleRecord& record, const ClusterFacts& facts) {
  constexpr uint64_t kSecondsMin = 5, kSecondsMax = 600, kSecondsPerChain = 5;
  if (call_ != nullptr || record.last_full() == 0 || facts.responding.empty()) return;
  unreadable_ = std::ranges::includes(refusing_, facts.responding, std::less());
  std::string chains =
      absl::StrCat(record.last_full(), " ", record.abandoned_at(), " ", record.prune_below());
  if (loop_->Now() < due_ && chains == surveyed_) return;
  surveyed_ = std::move(chains);
  internal::v1::BackupTask task;
  task.set_target(record.schedule().target());
  *task.mutable_survey()->mutable_defects() = record.defects();
  const uint64_t every_s = IntervalOf(record);
  const uint64_t seconds = every_s == 0 ? kSecondsMax : std::min(10 * every_s, kSecondsMax);
  StoreId store = ChooseStore(facts);
  call_ = CallBackupTask(
      loop_, caller_, store, task, [this, seconds, store](const BackupTaskOutcome& outcome) {
        call_.reset();
        if (absl::IsFailedPrecondition(outcome.status())) {
          refusal_ = ToUtf8(FromAbsl(outcome.status().message()).substr(0, 900));
          if (refusing_.insert(store).second) return Refresh();
        } else if (outcome.ok()) {
          refusing_.clear();
          window_ = outcome->window();
          for (const v1::ChainDefect& defect : window_->defects())
            defective_chain_ = defect.archived() ? 0 : defect.chain();
        }
        due_ = loop_->Now() +
               std::chrono::seconds(outcome.ok()
                                        ? std::max(seconds, kSecondsPerChain * outcome->chains())
                                        : kSecondsMin + seconds / 10);
      });
}

std::optional<v1::RestorableWindow> TargetSurvey::Window(const ScheduleRecord& record) const {
  std::optional<v1::RestorableWindow> window = window_;
  const uint64_t chain = record.last_full();
  if (unreadable_) window.emplace();
  // An active schedule reports the cause as its failure.
  if (unreadable_ && record.schedule().paused()) {
    v1::ChainDefect* defect = window->add_defects();
    defect->set_chain(chain);
    defect->set_error("no store can read the target: " + refusal_);
  }
  if (!window || window->intervals().empty() ||
      std::ranges::count(window->defects(), chain, &v1::ChainDefect::chain) != 0)
    return window;
  auto& newest = *window->mutable_intervals()->rbegin();
  if (newest.last() >= chain) newest.set_last(std::max(newest.last(), record.restorable()));
  return window;
}

}  // namespace kvd::node
