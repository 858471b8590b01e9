#include "server/group/usage_meter.h"

#include <algorithm>

#include "proto/foundation/runtime/loop_worker.h"
#include "proto/types/error.h"

namespace kvd::shard {
namespace {

// The pause after a scan, as a multiple of its duration.
constexpr int kUrgentScanPause = 2;
constexpr int kOrdinaryScanPause = 50;
constexpr Duration kMeterInterval = milliseconds(200);
constexpr Duration kUsageQueryLifetime = std::chrono::seconds(10);

// A scan with the snapshots that it reads. The worker releases them.
template <class Scan>
struct SnapshotJob {
  std::shared_ptr<const storage::Engine> engine;
  std::unique_ptr<storage::View> versions;
  std::unique_ptr<storage::View> stored;
  std::unique_ptr<Scan> scan;
};

// Calls `done` with the result, unless the replica has stopped.
template <class Scan, class Done>
void RunSnapshotJob(const ReplicaState& replica, SnapshotJob<Scan> job, Done done) {
  auto result = std::make_shared<absl::StatusOr<std::decay_t<decltype(job.scan->result())>>>();
  auto step = [job = std::move(job), result] {
    MayWaitForDisk even_without_a_worker;
    if (job.scan->Step()) return true;
    *result = job.scan->result();
    if (!job.scan->status().ok()) *result = job.scan->status();
    return false;
  };
  LoopWorker(replica.loop, replica.options.copy_reader)
      .Run(std::move(step), replica.lifetime.Bind([&replica, result, done] {
        if (replica.attached) done(*result);
      }));
}

}  // namespace

UsageMeter::UsageMeter(ReplicaState* replica, Timestamps* timestamps)
    : replica_(*replica), timestamps_(timestamps) {
  replica_.usage.on_due = [this] { Wake(); };
}

void UsageMeter::SetQuotas(const std::vector<QuotaShare>& shares) {
  replica_.usage.SetQuotas(shares);
  replica_.UpdateMeteredRanges();
}

void UsageMeter::OnRoleChange() {
  queries_.clear();
  replica_.quota_guard.Clear();
  replica_.UpdateMeteredRanges();
}

void UsageMeter::Wake() {
  if (!replica_.attached || scanning_ || std::exchange(waking_, true)) return;
  replica_.loop->Post(replica_.lifetime.Bind([this] {
    waking_ = false;
    Run();
  }));
}

void UsageMeter::Run() {
  if (!replica_.attached || replica_.usage.empty()) return;
  MonotonicTime now = replica_.loop->Now();
  uint64_t millis = std::max(timestamps_->PhysicalMillis(), kRecentHistoryMillis);
  // Undo windows, backups and jobs hold the safe point back for all users, so their history counts
  // for none.
  const auto retention_ms = static_cast<uint64_t>(replica_.retention / milliseconds(1));
  const Timestamp retained = std::min(TimestampFromMillis(millis - std::min(millis, retention_ms)),
                                      replica_.meta.etcd.pin());
  UsageHorizons horizons{replica_.meta.clock, std::max(replica_.meta.safe_point, retained),
                         TimestampFromMillis(millis - kRecentHistoryMillis)};
  std::optional<UsageMap::Due> due = replica_.usage.Next(horizons, now);
  Duration wait = UntilNext(now, kMeterInterval);
  if (due && !scanning_ && replica_.EngineIsCurrent()) {
    MonotonicTime start =
        last_scan_ended_ + last_scan_took_ * (due->urgent ? kUrgentScanPause : kOrdinaryScanPause);
    if (start <= now) {
      Scan(*due, horizons);
    } else {
      wait = std::min(wait, start - now);
    }
  }
  timer_ = replica_.loop->After(wait, [this] { Run(); });
}

void UsageMeter::Scan(const UsageMap::Due& due, const UsageHorizons& horizons) {
  SnapshotJob<UsageScan> job{replica_.shared_engine, replica_.engine->Snapshot(), nullptr, nullptr};
  job.scan = std::make_unique<UsageScan>(job.versions.get(), replica_.group, due.range, horizons,
                                         due.bytes_max);
  scanning_ = true;
  replica_.usage.Begin(due);
  auto done = [this, began = replica_.loop->Now(), term = replica_.term](const auto& result) {
    scanning_ = false;
    last_scan_ended_ = replica_.loop->Now();
    // Most of a longer time was spent waiting for the worker, or in a pause of the process.
    last_scan_took_ = std::min<Duration>(last_scan_ended_ - began, milliseconds(500));
    if (result.ok()) {
      replica_.usage.Finish(*result, last_scan_ended_);
    } else if (replica_.leads && replica_.term == term) {
      return replica_.Unread(result.status());
    }
    Wake();
  };
  RunSnapshotJob(replica_, std::move(job), done);
}

absl::Status UsageMeter::StartQuery(const ChangeQuery& query) {
  std::vector<OutputRecord> parts;
  for (const auto& [owner, record] : replica_.meta.outputs.records()) {
    if (std::ranges::count(query.tokens, record.token) != 0) parts.push_back(record);
  }
  if (parts.size() != query.tokens.size()) return absl::NotFoundError("the rows are not staged");
  if (!replica_.EngineIsCurrent()) return absl::UnavailableError("the replica cannot be read");
  OpenQuery& open = queries_[query.id];
  for (const std::string& prefix : query.prefixes) {
    if (query.exact) open.round = replica_.usage.Hurry(prefix);
  }
  SnapshotJob<EffectScan> job{replica_.shared_engine,
                              query.exact ? replica_.engine->Snapshot() : nullptr,
                              replica_.engine->base().Snapshot(), nullptr};
  job.scan = std::make_unique<EffectScan>(EffectScan::Sources{job.stored.get(), job.versions.get(),
                                                              replica_.group, replica_.meta.clock},
                                          std::move(parts), query.prefixes);
  RunSnapshotJob(replica_, std::move(job),
                 [this, id = query.id, term = replica_.term](const auto& effects) {
                   if (replica_.term != term || !queries_.contains(id)) return;
                   queries_.at(id).effects = effects;
                   if (!effects.ok())
                     queries_.at(id).effects = replica_.Unreadable(effects.status());
                 });
  return absl::OkStatus();
}

absl::StatusOr<ChangeEffects> UsageMeter::Measure(const ChangeQuery& query) {
  if (query.tokens.empty() && !query.exact) return ChangeEffects();
  MonotonicTime now = replica_.loop->Now();
  std::erase_if(queries_, [now](const auto& item) {
    return item.second.asked_at + kUsageQueryLifetime < now;
  });
  if (!queries_.contains(query.id)) {
    if (absl::Status started = StartQuery(query); !started.ok()) return started;
  }
  OpenQuery& open = queries_.at(query.id);
  open.asked_at = now;
  auto is_measured = [&](const std::string& prefix) {
    return !Accounts().contains(prefix) || Accounts().at(prefix).IsMeasured(open.round);
  };
  if (open.effects && std::ranges::all_of(query.prefixes, is_measured)) return *open.effects;
  return BusyError("the storage under a quota is being measured", 20);
}

}  // namespace kvd::shard
