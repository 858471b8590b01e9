#include "server/node/store_reporter.h"

#include <algorithm>
#include <utility>

#include "proto/foundation/base/fault_point.h"
#include "proto/foundation/runtime/running_loop.h"
#include "raft/transport/wire/who.h"

namespace kvd::node {
namespace {

// What was refused somewhere makes the map be asked for before its time, but not more often.
constexpr Duration kReportIntervalMin = milliseconds(20);

}  // namespace

void StoreReporter::Tick() {
  if (keyspace_sync_.Tick(node_.loop->Now(), parts_.identity->cluster().version))
    next_report_ = kLongAgo;
  if (node_.loop->Now() >= next_report_) Report();
}

void StoreReporter::ReportSoon() {
  next_report_ = std::min(next_report_, node_.loop->Now() + kReportIntervalMin);
}

bool StoreReporter::FillReport(wire::ReportRequest* report) {
  reporting_held_.clear();
  for (const auto& [id, local] : node_.groups->all())
    reporting_held_[id] = node_.groups->ReplicaOf(id);
  report->set_store_id(node_.options.store.value());
  *report->mutable_routing() = node_.routing->Request();
  report->set_join_nonce(node_.options.nonce);
  report->set_version(node_.options.program_version);
  report->set_noted_version(parts_.identity->marked_version());
  report->set_follows(reported_term_ == 0 ? 0 : report_number_);
  // No two are of one moment, nor is one of a process before this one.
  report_number_ = static_cast<uint64_t>(node_.loop->Now().time_since_epoch().count());
  report->set_number(report_number_);
  bool whole = reported_term_ == 0 || reporting_held_ != reported_held_;
  if (!whole) return false;
  report->set_whole(true);
  report->set_address(node_.options.address);
  report->set_cores(node_.options.cores);
  for (const auto& [name, value] : node_.options.labels) (*report->mutable_labels())[name] = value;
  for (const auto& [group, replica] : reporting_held_) {
    auto* held = report->add_held();
    held->set_group_id(group.value());
    held->set_replica_id(replica.value());
  }
  return true;
}

void StoreReporter::Report() {
  KVD_CHECK_LOOP(node_.loop);
  if (reporting_) return;
  next_report_ = node_.loop->Now() + node_.options.report_interval;
  reporting_ = true;
  wire::StoreRequest request;
  FillReport(request.mutable_report());
  load_report_.Fill(node_.options.disk_space ? node_.options.disk_space() : DiskSpace(),
                    request.mutable_report());
  request.mutable_report()->mutable_store_load()->set_quota_period_us(
      node_.options.quota_period_us);
  parts_.recovery->FillMembers(request.mutable_report());
  for (auto& lane : parts_.lanes->all()) {
    if (lane->dispatcher().TakeWatched()) request.mutable_report()->set_watched(true);
  }
  keyspace_sync_.Fill(request.mutable_report()->mutable_keyspaces());
  request.mutable_report()->set_quotas(quota_sync_.Report());
  request.mutable_report()->set_wanted_safe_point(parts_.garbage->WantedSafePoint().value());
  request.mutable_report()->set_issued(node_.issued->Highest().value());
  if (node_.events->on_report) node_.events->on_report(request.mutable_report());
  KVD_FAULT_POINT(kReportLeaves);
  node_.caller->ToLeader(shardctrler::kControllerGroup, request, node_.options.report_interval,
                         [this, request](absl::StatusOr<wire::StoreResponse> answer) {
                           if (absl::IsUnavailable(answer.status()))
                             return ReportToAnybody(request);
                           reporting_ = false;
                           OnReported(std::move(answer));
                         });
}

// Every store that this one knows may be gone, with a newer store of the cluster at its address.
// Any store answers a report, or names the controller's leader.
void StoreReporter::ReportToAnybody(const wire::StoreRequest& report) {
  std::vector<std::string> addresses = node_.options.seeds;
  for (std::string& address :
       node_.routing->AddressesBehind(node_.options.store, node_.routing->stores().size()))
    addresses.push_back(std::move(address));
  std::erase(addresses, node_.options.address);
  auto ended = [this](absl::StatusOr<wire::StoreResponse> answer) {
    reporting_ = false;
    ErrorInfo info = InfoOf(answer.status());
    if (info.reason == ErrorReason::kNotLeader && info.leader) {
      node_.routing->NoteAddress(info.leader, info.leader_address);
      node_.routing->NoteLeader(shardctrler::kControllerGroup, info.leader);
      if (info.leader_address != node_.routing->AddressOf(info.leader))
        moved_leader_address_ = info.leader_address;
      ReportSoon();
    }
    OnReported(std::move(answer));
  };
  if (addresses.empty()) return ended(absl::UnavailableError("no other store is known"));
  std::string next = std::exchange(moved_leader_address_, "");
  if (next.empty()) next = addresses[asked_anybody_++ % addresses.size()];
  node_.caller->ToAddress(next, report, node_.options.report_interval, std::move(ended));
}

void StoreReporter::OnReported(absl::StatusOr<wire::StoreResponse> answer) {
  if (!answer.ok()) {
    if (absl::IsFailedPrecondition(answer.status()) &&
        ReasonOf(answer.status()) == ErrorReason::kNone) {
      parts_.standing->NoteRemoved();
    }
    // Whoever leads next knows nothing.
    reported_term_ = 0;
    load_report_.Reset();
    return;
  }
  const wire::ReportResponse& report = answer->report();
  // An answer without routing: this process was not admitted.
  if (!report.has_routing()) {
    reported_term_ = 0;
    return parts_.standing->HearOfItself(report.who().log_count(), report.who().life());
  }
  if (report.has_who() && !parts_.identity->cluster().MayBe(IdentityOf(report.who()))) {
    reported_term_ = 0;
    if (node_.events->on_stranger)
      node_.events->on_stranger("the controller of another cluster responded to a report");
    return;
  }
  // What was told to one leader is not known to the next.
  bool same = reported_term_ == report.leader_term();
  reported_held_ = reporting_held_;
  if (!same && reported_term_ != 0) {
    reported_term_ = 0;
    load_report_.Reset();
    ReportSoon();
  } else {
    load_report_.Arrived();
    reported_term_ = report.leader_term();
  }
  parts_.lanes->TakeRouting(report.routing());
  KVD_FAULT_POINT(kRoutingTaken);
  if (!node_.routing->Request().next_key().empty()) ReportSoon();
  if (load_report_.more()) ReportSoon();
  TakeAnswer(report);
  if (node_.events->on_routing) node_.events->on_routing();
}

void StoreReporter::TakeAnswer(const wire::ReportResponse& report) {
  parts_.identity->TakeIdentity(report);
  for (auto& lane : parts_.lanes->all())
    lane->dispatcher().RaiseClusterVersion(parts_.identity->cluster().version);
  TakeHistory(report.history());
  parts_.role->Take(report, MonotonicTime(Duration(static_cast<int64_t>(report_number_))));
  // The author of a change waits for the confirmation.
  if (quota_sync_.Take(report.quotas())) ReportSoon();
  parts_.garbage->Grant(Timestamp(report.granted_safe_point()));
  node_.issued->Hear(Timestamp(report.issued()));
  if (report.has_limits()) {
    load_report_.SetLimits(report.limits());
    if (const uint64_t seconds = report.limits().token_lifetime_s())
      token_lifetime_ = std::chrono::seconds(seconds);
    parts_.importer->SetRate(report.limits().migration_rate());
    parts_.garbage->SetRetention(std::chrono::seconds(report.limits().history_retention_s()));
  }
  for (const auto& transfer : report.transfers())
    HandOver(GroupId(transfer.group_id()), StoreId(transfer.store_id()));
  for (const auto& orphan : report.orphans()) {
    const auto& ids = report.removed_replica_ids();
    bool removed = std::find(ids.begin(), ids.end(), orphan.replica_id()) != ids.end();
    node_.loop->Post(node_.lifetime.Bind([this, group = GroupId(orphan.group_id()),
                                          replica = ReplicaId(orphan.replica_id()), removed] {
      auto done = [](const absl::Status&) {};
      removed ? node_.groups->Remove(group, replica, done)
              : node_.groups->Disown(group, replica, done);
    }));
  }
}

void StoreReporter::TakeHistory(const std::string& serialized) {
  wire::HistoryRecord record;
  if (serialized.empty() || !record.ParseFromString(serialized)) return;
  auto view = std::make_shared<const service::HistoryView>(std::move(record));
  // A deposed leader can respond with an older copy.
  const service::HistoryView& known = parts_.lanes->first_dispatcher().history();
  if (view->name().mark < known.name().mark &&
      view->record().recovery_epoch() <= known.record().recovery_epoch())
    return;
  for (auto& lane : parts_.lanes->all()) lane->dispatcher().set_history(view);
  parts_.recovery->Follow(view->record());
}

// If it comes to nothing, that is told as well.
void StoreReporter::HandOver(GroupId group, StoreId to) {
  load_report_.TellLeads();
  if (node_.groups->Find(group) == nullptr || !node_.host->core(group).IsLeader()) return;
  ReplicaId target = node_.host->core(group).configuration().ReplicaOn(to);
  // The controller learns only after seconds that a store is down, and not that it lags.
  if (!node_.host->core(group).IsReadyToLead(node_.loop->Now(), target)) return;
  KVD_FAULT_POINT(kHandingOver);
  // One whose state is damaged would have to hand over again, and never be rebuilt.
  if (target && node_.host->MayHaveState(group, target))
    (void)node_.host->TransferLeadership(group, target);
}

}  // namespace kvd::node
