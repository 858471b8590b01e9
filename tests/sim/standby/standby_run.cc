#include "tests/sim/standby/standby_run.h"

#include <algorithm>
#include <cstdio>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "proto/foundation/base/check.h"

namespace kvd::sim {
namespace {

WorldOptions SiteOptions(uint64_t seed, Scheduler* scheduler) {
  return {.seed = seed,
          .stores = 3 + static_cast<int>(seed % 7 / 5),
          .clients = 0,
          .cores = seed % 4 == 0 ? 4u : 3u,
          .scheduler = scheduler};
}

v1::ChangeStandbyRequest PromotionRequest(bool planned, bool replaces = false) {
  v1::ChangeStandbyRequest request;
  request.mutable_promote()->set_planned(planned);
  request.mutable_promote()->set_replace_primary(replaces);
  return request;
}

v1::ChangeStandbyRequest FollowRequest(Site* primary) {
  v1::ChangeStandbyRequest request;
  request.mutable_follow()->set_discard(true);
  request.mutable_follow()->set_history_percent(100);
  for (const std::string& address : primary->PeerAddresses())
    request.mutable_follow()->add_addresses(address);
  return request;
}

bool AwaitsClock(const v1::StandbyStatus& status) {
  return absl::StrContains(status.error(), "time is before") && status.failing_s() >= 10;
}

}  // namespace

StandbyRun::StandbyRun(uint64_t seed, bool verbose, StandbyReport* report)
    : seed_(seed),
      verbose_(verbose),
      report_(*report),
      random_(seed ^ 0x57a9db),
      first_(SiteOptions(seed, nullptr), report),
      second_(SiteOptions(seed * 31 + 1'000'003, &first_.world().scheduler()), report) {
  const Duration delay = milliseconds(random_.Chance(0.5) ? 0 : random_.Below(80));
  first_.Connect(&second_, delay);
  second_.Connect(&first_, delay);
  if (!random_.Chance(0.2)) return;
  report_.Count(StandbyReport::kSlowLink);
  for (Site* site : {&first_, &second_})
    site->world().network().peer.bytes_per_second = random_.Between(20'000, 200'000);
}

void StandbyRun::Run() {
  for (Site* site : {primary_, standby_}) site->world().MaybeGrow();
  ScheduleLinkFault();
  for (uint64_t reigns = random_.Chance(0.5)   ? 1
                         : random_.Chance(0.7) ? 2
                                               : 3;
       reigns > 0; --reigns) {
    if (!RunReign()) return report_.Count(StandbyReport::kEarlyEnd);
  }
  primary_->AwaitExpiries();
  report_.Count(StandbyReport::kInheritedExpiry, history_.CountInheritedExpiries());
  for (Site* site : {primary_, standby_}) {
    site->CheckDiscards();
    site->Settle(/*verify=*/true);
    site->world().TakeReads();
    site->world().Check();
    report_.Count(StandbyReport::kBulkChange, site->world().report().bulk_committed);
    report_.Count(StandbyReport::kMove, site->world().report().moved);
    report_.Count(StandbyReport::kCrash, site->world().report().crashes);
    report_.Count(StandbyReport::kLostDisk, site->world().report().disks_lost);
    report_.Count(StandbyReport::kDamagedState, site->world().report().states_damaged);
    report_.Count(StandbyReport::kFullDisk, site->world().report().disks_filled);
    report_.Count(StandbyReport::kClockJump, site->world().report().clock_jumps);
  }
}

bool StandbyRun::RunReign() {
  for (Site* site : {primary_, standby_}) site->StartClients();
  StartFaults();
  Elapse(0, 1000);
  const bool hasty = random_.Chance(0.15);
  if (!Follow(hasty)) return false;
  Elapse(0, hasty ? 200 : 2000);
  if (random_.Chance(0.2)) ExchangeAddresses(primary_, standby_);
  if (!hasty && random_.Chance(0.2)) AbortPromotion();
  if (!hasty && primary_->HasShortRetention() && random_.Chance(0.4)) LoseHistory();
  const bool planned = !hasty && random_.Chance(0.45);
  const bool with_flag = !planned && random_.Chance(0.5);
  const Status::Promotion promotion = Promote(planned, with_flag);
  // A planned promotion may have completed before it could be aborted.
  const bool replaces = with_flag || !promotion.forced();
  const MonotonicTime promoted = Now();
  standby_->traffic().ReadAll();
  standby_->traffic().ReadAll(Timestamp(promotion.timestamp() - 1));
  const auto request = primary_->traffic().TakeRepeatable();
  // An earlier write may belong to the tail that this cluster has discarded as a standby.
  const Timestamp began = std::exchange(last_promotion_, Timestamp(promotion.timestamp()));
  if (request && request->version > began && request->version <= Timestamp(promotion.kept()))
    standby_->traffic().Repeat(*request);
  Elapse(100, 1500);
  if (replaces && standby_->traffic().HasWriteAfter(Timestamp(promotion.timestamp())))
    ExchangeAddresses(standby_, primary_);
  for (Site* site : {primary_, standby_}) site->StopClients();
  StopFaults();
  if (!CheckRoles(replaces)) return false;
  for (Site* site : {primary_, standby_}) site->Settle(/*verify=*/false);
  if (may_follow_late_ && primary_->Follows()) return false;
  CheckReign(promotion, promoted);
  std::swap(primary_, standby_);
  return true;
}

void StandbyRun::StartFaults() {
  faults_ = true;
  for (Site* site : {primary_, standby_}) site->StartFaults();
}

void StandbyRun::StopFaults() {
  Trace("the faults end");
  faults_ = holds_cut_ = false;
  for (Site* site : {primary_, standby_}) site->StopFaults();
  for (Site* site : {primary_, standby_}) site->world().Recover();
}

void StandbyRun::ScheduleLinkFault() {
  first_.world().scheduler().After(milliseconds(random_.Between(100, 1500)), [this] {
    standby_->world().network().peer_cut = holds_cut_ || (faults_ && random_.Chance(0.1));
    ScheduleLinkFault();
  });
}

StandbyRun::Status StandbyRun::Insist(Site* site,
                                      const std::optional<v1::ChangeStandbyRequest>& change,
                                      const std::function<bool(const Status&)>& done) {
  const MonotonicTime calm_at = Now() + std::chrono::seconds(8);
  const MonotonicTime deadline = calm_at + std::chrono::seconds(200);
  for (bool calm = false;; Elapse(20, 200)) {
    const absl::StatusOr<Status> status = site->Ask(change);
    if (verbose_) Trace(status.ok() ? status->ShortDebugString() : status.status().ToString());
    if (status.ok() && done(*status)) return *status;
    KVD_CHECK_MSG(Now() < deadline && !absl::IsInternal(status.status()),
                  absl::StrCat("no progress: ", status.status().ToString(), "\nprimary: ",
                               primary_->Describe(), "standby: ", standby_->Describe()));
    if (Now() >= calm_at && !std::exchange(calm, true)) StopFaults();
  }
}

bool StandbyRun::Follow(bool hasty) {
  Trace("follow");
  v1::ChangeStandbyRequest request = FollowRequest(primary_);
  request.mutable_follow()->set_discard_cluster_id(kCluster.value());
  Insist(standby_, request, [](const Status& status) { return !status.addresses().empty(); });
  bool copied = false;
  discarded_upto_ = Timestamp();
  const Status status = Insist(standby_, {}, [&](const Status& now) {
    discarded_upto_ = std::max(standby_->DiscardedUpto(), discarded_upto_);
    copied = copied || now.state() == Status::COPYING;
    return (now.state() == Status::FOLLOWING && now.promotable() &&
            (hasty || Timestamp(now.replicated()) >= discarded_upto_)) ||
           AwaitsClock(now);
  });
  following_since_ = Now();
  if (!copied && status.has_promotion()) report_.Count(StandbyReport::kRollback);
  return !AwaitsClock(status);
}

void StandbyRun::AbortPromotion() {
  Trace("a planned promotion that is aborted");
  if (!standby_->Ask(PromotionRequest(/*planned=*/true)).ok()) return;
  Elapse(0, 600);
  // The promotion cannot complete without the primary.
  standby_->world().network().peer_cut = holds_cut_ = true;
  Elapse(0, 500);
  v1::ChangeStandbyRequest abort;
  abort.set_abort(true);
  Status status = Insist(standby_, {}, [](const Status&) { return true; });
  const bool accepted = !status.addresses().empty() && standby_->Ask(abort).ok();
  holds_cut_ = false;
  if (!accepted) return;
  Insist(standby_, {}, [](const Status& now) { return now.state() != Status::PROMOTING; });
  Insist(primary_, {}, [](const Status& now) { return now.state() == Status::PRIMARY; });
  report_.Count(StandbyReport::kAbortedPromotion);
  Elapse(200, 1000);
}

void StandbyRun::LoseHistory() {
  Trace("the primary releases its history");
  standby_->world().network().peer_cut = holds_cut_ = true;
  Elapse(200, 500);
  v1::ChangeStandbyRequest forget;
  forget.set_forget(kCluster.value());
  primary_->Ask(forget).IgnoreError();
  Elapse(3000, 4500);
  standby_->world().network().peer_cut = holds_cut_ = false;
  for (const MonotonicTime end = Now() + std::chrono::seconds(3); Now() < end; Elapse(10, 50)) {
    const absl::StatusOr<Status> status = standby_->Ask();
    if (!status.ok() || status->state() != Status::COPYING) continue;
    report_.Count(StandbyReport::kRepeatedCopy);
    return Elapse(0, random_.Chance(0.5) ? 50 : 3000);
  }
}

v1::StandbyStatus::Promotion StandbyRun::Promote(bool planned, bool replaces) {
  Trace(planned ? "planned promotion" : "forced promotion");
  if (!planned && random_.Chance(0.5)) {
    standby_->world().network().peer_cut = holds_cut_ = true;
    Elapse(0, 1000);
  }
  const absl::StatusOr<Status> before = standby_->Ask();
  if (!planned && before.ok() && before->state() == Status::COPYING)
    report_.Count(StandbyReport::kPromotionDuringCopy);
  const Status status = Insist(standby_, PromotionRequest(planned, replaces),
                               [](const Status& now) { return now.state() == Status::PRIMARY; });
  KVD_CHECK(!planned || !status.promotion().forced());
  KVD_CHECK_MSG(!before.ok() || status.promotion().kept() >= before->replicated(),
                "a promotion has kept less than the status had promised");
  report_.Count(status.promotion().forced() ? StandbyReport::kForcedPromotion
                                            : StandbyReport::kPlannedPromotion);
  if (faults_) report_.Count(StandbyReport::kPromotionUnderFaults);
  return status.promotion();
}

void StandbyRun::ExchangeAddresses(Site* newer, Site* older) {
  Trace("a follow with exchanged addresses");
  // A request without a response is checked too: the cluster must remain the primary.
  const absl::Status status = newer->Ask(FollowRequest(older)).status();
  KVD_CHECK_MSG(!status.ok(), "a cluster follows an older one: " + newer->Describe());
  may_follow_late_ = may_follow_late_ || !absl::IsFailedPrecondition(status);
  if (absl::IsFailedPrecondition(status)) report_.Count(StandbyReport::kExchangedAddresses);
}

bool StandbyRun::CheckRoles(bool replaces) {
  // No notice reaches a former primary that has replaced all the stores which its standby knew.
  std::vector<std::string> known;
  auto is_unreachable = [&] {
    return std::ranges::none_of(primary_->world().stores(), [&known](const auto& one) {
      return !one.second->lost() &&
             std::ranges::contains(known, PeerAddressOf(NodeAt(one.second->address())));
    });
  };
  Insist(standby_, {}, [&](const Status& now) {
    if (may_follow_late_ && primary_->Follows()) return true;
    KVD_CHECK_MSG(now.role().kind() == v1::ClusterRole::PRIMARY, now.ShortDebugString());
    known.assign(now.role().peer_addresses().begin(), now.role().peer_addresses().end());
    KVD_CHECK(!known.empty());
    return is_unreachable() ||
           (!now.replacement_pending() && now.other_primaries().empty() == replaces);
  });
  if (is_unreachable()) return false;
  bool follows = false;
  Insist(primary_, {}, [&](const Status& now) {
    follows = may_follow_late_ && !now.addresses().empty();
    if (follows) return true;
    const bool replaced = now.role().kind() == v1::ClusterRole::REPLACED;
    KVD_CHECK_MSG(replaced == replaces, now.ShortDebugString());
    return now.other_primaries().empty() == replaces;
  });
  report_.Count(replaces ? StandbyReport::kReplacedPrimary : StandbyReport::kTwoPrimaries);
  if (replaces && !follows) primary_->traffic().ExpectRefusals();
  return !follows;
}

void StandbyRun::CheckReign(const Status::Promotion& promotion, MonotonicTime promoted) {
  const std::string context = absl::StrCat("seed ", seed_, ", ", promotion.ShortDebugString());
  history_.Extend(primary_->TakeLedger());
  History fork = history_.Fork(Timestamp(promotion.kept()), Timestamp(promotion.timestamp()));
  const VersionLedger stored = standby_->Stored();
  fork.Extend(standby_->TakeLedger());
  fork.CheckStored(stored, context);
  for (const StandbyTraffic::Write& write : primary_->traffic().TakeWrites()) {
    const bool lost = promotion.forced() && write.version > Timestamp(promotion.kept());
    (lost ? history_ : fork).CheckWrite(write, context + ", former primary");
    if (lost) report_.Count(StandbyReport::kLostWrite);
  }
  for (const StandbyTraffic::Write& write : standby_->traffic().TakeWrites()) {
    if (write.began >= following_since_) fork.CheckWrite(write, context + ", new primary");
  }
  for (const WorldRead& read : primary_->world().TakeReads()) {
    if (read.limit == 0) history_.CheckRead(read, context + ", former primary");
    report_.Count(StandbyReport::kPrimaryRead);
  }
  for (const WorldRead& read : standby_->world().TakeReads()) {
    if (read.limit != 0) continue;
    // A replica that lags can still serve a timestamp of the discarded history.
    const bool discarded = read.past && read.at < discarded_upto_;
    if (read.began >= following_since_ && !discarded) fork.CheckRead(read, context + ", standby");
    if (read.keys.empty() && read.range == KeyRange()) History::CheckSum(read, context);
    report_.Count(read.began < promoted ? StandbyReport::kStandbyRead
                                        : StandbyReport::kPrimaryRead);
  }
  history_ = std::move(fork);
}

void StandbyRun::Elapse(uint64_t min_ms, uint64_t max_ms) {
  first_.world().Elapse(milliseconds(random_.Between(min_ms, max_ms)));
}

void StandbyRun::Trace(std::string_view event) const {
  if (!verbose_) return;
  const std::chrono::duration<double> time = Now().time_since_epoch();
  std::fprintf(stderr, "%.3f s, %lu events: %s\n", time.count(),
               first_.world().scheduler().events(), std::string(event).c_str());
}

}  // namespace kvd::sim
