#include "server/controller/backup/schedule_driver.h"

#include <algorithm>
#include <tuple>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/check.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/utf8.h"
#include "server/controller/backup/schedule_rules.h"

namespace kvd::node {
namespace {

// Of one kind and chain, so that a full backup does not hold up the incremental ones.
constexpr int kTasksPerStoreMax = 2;
constexpr Duration kRetryDelayMin = milliseconds(100);
constexpr Duration kRetryDelayMax = std::chrono::seconds(2);
constexpr Duration kStoreAvoidedFor = std::chrono::seconds(10);
// Attempts go to different stores, so one misconfigured store does not end a chain.
constexpr int kFailuresFinal = 3;
// A fail-over takes less.
constexpr Duration kOutageAfter = std::chrono::seconds(5);

Duration RetentionCheckInterval(const v1::BackupSchedule& schedule) {
  return std::chrono::seconds(std::clamp<uint64_t>(schedule.keep_s() / 20, 1, 600));
}

}  // namespace

ScheduleDriver::~ScheduleDriver() {
  for (const MachineLog::Done& done : waiting_)
    done(absl::UnavailableError("the controller's leader has changed"));
}

void ScheduleDriver::Change(const std::function<void(ScheduleRecord*)>& change,
                            MachineLog::Done done) {
  if (ended_ || record_.removed())
    return done(absl::UnavailableError("the schedule is being removed or reloaded"));
  change(&record_);
  survey_.Refresh();
  changed_ = true;
  waiting_.push_back(std::move(done));
  Tick();
}

void ScheduleDriver::Tick() {
  if (ended_) return;
  const ClusterFacts& facts = context_.facts();
  Advance(facts);
  if (VerifySuspectedChain(facts, survey_.TakeDefectiveChain(), &record_)) changed_ = true;
  UpdateSlots(facts);
  store_checks_.Tick(record_, facts);
  survey_.Tick(record_, facts);
  if (changed_ && !logging_) Log();
  if (logging_ || ended_) return;
  // A task must not rely on a change that the next leader could lack.
  KVD_CHECK(!changed_);
  for (auto& [key, slot] : slots_) {
    if (slot.call != nullptr || context_.loop->Now() < slot.retry_at) continue;
    slot.store = ChooseStore(key, facts);
    if (!slot.store) continue;
    slot.call = CallBackupTask(context_.loop, context_.caller, slot.store,
                               MakeBackupTask(record_, facts, key),
                               std::bind_front(&ScheduleDriver::OnResponse, this, key));
  }
}

void ScheduleDriver::Advance(const ClusterFacts& facts) {
  auto newest_run = [this] {
    return std::max(record_.chain().run().timestamp(), record_.next().run().timestamp());
  };
  const uint64_t before = newest_run();
  const MonotonicTime now = context_.loop->Now();
  Failure failure = LongestFailure(/*of_backups=*/true);
  if (!AdvanceSchedule(facts, failure.duration < kOutageAfter ? "" : failure.message, &record_,
                       now - backup_began_ >= std::chrono::seconds(record_.schedule().every_s())))
    return;
  changed_ = true;
  if (newest_run() > before) backup_began_ = now;
}

void ScheduleDriver::Log() {
  if (std::exchange(warned_at_, record_.abandoned_at()) != record_.abandoned_at()) {
    context_.warn(absl::StrCat("the chain in ", record_.schedule().target(),
                               " was abandoned: ", record_.abandoned_reason()));
  }
  changed_ = false;
  logging_ = true;
  record_.set_revision(record_.revision() + 1);
  auto logged = [this, alive = lifetime_.Observe(), removes = record_.removed(),
                 waiting = std::exchange(waiting_, {})](const absl::Status& status) {
    for (const MachineLog::Done& done : waiting)
      done(absl::IsAborted(status) ? absl::UnavailableError(status.message()) : status);
    if (alive.expired()) return;
    logging_ = false;
    ended_ = removes || !status.ok();
    // Not from within the application of the entry.
    context_.loop->Post(alive.Bind([this] { Tick(); }));
  };
  context_.log->Propose(ScheduleMachine::kByte + record_.SerializeAsString(), logged);
}

void ScheduleDriver::UpdateSlots(const ClusterFacts& facts) {
  std::vector<BackupTaskKey> keys =
      TasksOf(record_, facts, context_.loop->Now() >= next_retention_check_);
  std::erase_if(slots_, [&keys](const auto& item) {
    return !std::binary_search(keys.begin(), keys.end(), item.first);
  });
  for (const BackupTaskKey& key : keys) slots_.try_emplace(key);
}

StoreId ScheduleDriver::ChooseStore(const BackupTaskKey& key, const ClusterFacts& facts) const {
  std::optional<std::string> first_key = FirstKeyOf(record_, key);
  std::optional<std::tuple<MonotonicTime, int, uint64_t, StoreId>> best;
  for (StoreId store : facts.StoresFor(first_key ? &*first_key : nullptr)) {
    int running = 0;
    for (const auto& [other, slot] : slots_) {
      if (slot.call != nullptr && slot.store == store && other.kind == key.kind &&
          other.chain == key.chain)
        ++running;
    }
    auto failed = failed_at_.find(store);
    bool avoided =
        failed != failed_at_.end() && context_.loop->Now() - failed->second < kStoreAvoidedFor;
    std::tuple rank(avoided ? failed->second : kLongAgo, running, context_.loop->random().Next(),
                    store);
    if (!best || rank < *best) best = rank;
  }
  return best && std::get<1>(*best) < kTasksPerStoreMax ? std::get<3>(*best) : StoreId();
}

void ScheduleDriver::OnResponse(const BackupTaskKey& key, const BackupTaskOutcome& outcome) {
  if (ended_) return;
  if (!outcome.ok()) return OnFailure(key, outcome.status());
  slots_.erase(key);
  if (key.kind == BackupTaskKey::kFindExpired)
    next_retention_check_ = context_.loop->Now() + RetentionCheckInterval(record_.schedule());
  if (TakeTaskResult(key, *outcome, context_.facts().now, &record_)) changed_ = true;
  Tick();
}

void ScheduleDriver::OnFailure(const BackupTaskKey& key, const absl::Status& status) {
  constexpr size_t kMessageBytesMax = 900;
  const MonotonicTime now = context_.loop->Now();
  Slot& slot = slots_.at(key);
  if (slot.error.ok()) slot.failing_since = now;
  slot.failing_for = now - slot.failing_since;
  slot.failures = slot.error.code() == status.code() ? slot.failures + 1 : 1;
  slot.error =
      absl::Status(status.code(), ToUtf8(FromAbsl(status.message()).substr(0, kMessageBytesMax)));
  slot.call.reset();
  slot.retry_at = now + std::clamp(slot.failing_for, kRetryDelayMin, kRetryDelayMax);
  failed_at_[slot.store] = now;
  if (slot.failures >= kFailuresFinal &&
      TakeTaskFailure(key, slot.error, context_.facts().now, &record_)) {
    changed_ = true;
    Tick();
  }
}

ScheduleDriver::Failure ScheduleDriver::LongestFailure(bool of_backups) const {
  Failure longest;
  for (const auto& [key, slot] : slots_) {
    if (slot.error.ok() || (of_backups && !key.makes_backup())) continue;
    if (!longest.message.empty() && slot.failing_for <= longest.duration) continue;
    const char* step = key.makes_backup()                       ? ""
                       : key.kind < BackupTaskKey::kFindExpired ? "verification: "
                                                                : "retention: ";
    longest = {absl::StrCat(step, slot.error.message()), slot.failing_for};
  }
  return longest;
}

}  // namespace kvd::node
