#include "server/controller/standby/key_saver.h"

#include <algorithm>

#include "proto/types/cluster_identity.h"
#include "server/controller/standby/standby_rules.h"

namespace kvd::node {
namespace {

// The last timestamp of a millisecond, which no write of the new primary reaches by counting.
uint64_t SavingTimestamp(const StandbyRecord& record) {
  return TimestampFromMillis(MillisOf(Timestamp(record.written_upto() + 1)) + 1).value() - 1;
}

}  // namespace

uint64_t SavingSeconds(const StandbyContext& context) {
  if (context.facts().version < kSavedKeysClusterVersion || !HasCompleteCopy(context.record()))
    return 0;
  return context.cluster->settings()[shardctrler::Setting::kUndoWindowSeconds];
}

void KeySaver::Tick() {
  const StandbyRecord& record = context_.record();
  if (!record.has_intent() || record.role().epoch() != epoch_) runner_.reset();
  if (record.saved().empty() || !context_.log->idle()) return;
  const ClusterFacts& facts = context_.facts();
  auto has_ended = [now = facts.now.value(), wanted = facts.wanted.value(),
                    disk_low = facts.disk_low](const Saved& saved) {
    return saved.until() <= now || (disk_low && saved.timestamp() <= wanted);
  };
  if (std::ranges::none_of(record.saved(), has_ended)) return;
  context_.log->Update([has_ended](StandbyRecord* changed) {
    auto& saved = *changed->mutable_saved();
    saved.erase(std::remove_if(saved.begin(), saved.end(), has_ended), saved.end());
    return absl::OkStatus();
  });
}

std::optional<KeySaver::Saved> KeySaver::Save(uint64_t kept) {
  const StandbyRecord& record = context_.record();
  const uint64_t window_s = SavingSeconds(context_);
  if (window_s == 0 || !DiscardsWrites(record, kept)) return Saved();
  if (!runner_ || kept != kept_) {
    epoch_ = record.role().epoch();
    kept_ = kept;
    internal::v1::StandbyRound round;
    round.set_timestamp(record.role().replicated());
    round.set_snapshot(true);
    round.add_remaining();
    internal::v1::PullVersions pull;
    pull.set_saved_at(SavingTimestamp(record));
    pull.mutable_versions()->set_after(kept);
    runner_.emplace(
        &context_, round, [pull](GroupId) { return pull; },
        [this](const absl::Status&) { on_progress_(); });
  }
  runner_->Tick();
  if (!runner_->done()) return std::nullopt;
  Saved saved;
  saved.set_timestamp(SavingTimestamp(record));
  saved.set_kept(kept);
  saved.set_bytes(runner_->bytes());
  saved.set_until((context_.facts().now + TimestampFromMillis(window_s * 1000).value()).value());
  return saved;
}

}  // namespace kvd::node
