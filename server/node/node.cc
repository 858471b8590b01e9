#include "server/node/node.h"

#include "proto/foundation/base/fault_point.h"
#include "proto/foundation/runtime/running_loop.h"
#include "proto/types/error.h"
#include "raft/transport/wire/who.h"
#include "server/backup/agent/agent.h"
#include "server/cluster/backup/schedule_role.h"
#include "server/cluster/bulk/bulk_role.h"
#include "server/cluster/output/output_role.h"
#include "server/cluster/records/access_role.h"
#include "server/cluster/records/background_role.h"
#include "server/cluster/records/history_role.h"
#include "server/cluster/records/pins.h"

namespace kvd::node {
namespace {

constexpr Duration kTickInterval = milliseconds(50);
constexpr Duration kRemovalInterval = milliseconds(400);
// What was refused somewhere makes the map be asked for before its time, but not more often.
constexpr Duration kReportIntervalMin = milliseconds(20);

}  // namespace

Node::Node(Loop* loop, raft::HostSet* host, Groups* groups, StoreCaller* caller,
           const std::vector<service::Forwarder*>& forwarders, const NodeOptions& options)
    : loop_(loop),
      host_(host),
      groups_(groups),
      options_(options),
      load_report_(host, groups),
      identity_(options.identity),
      marked_version_(options.marked_version) {
  caller_ = std::make_unique<GroupCaller>(
      loop, &routing_, caller, options_.cluster, options_.store,
      [this](wire::StoreRequest request, StoreDone done) {
        Handle(std::move(request), std::move(done));
      },
      [this](GroupId group) { return host_->LeaderStore(group); });
  caller_->set_who([this](wire::Who* who) { FillWho(who); });
  port_ = std::make_unique<RemotePort>(loop, caller_.get());
  issued_ =
      std::make_unique<IssuedTimestamps>(loop, groups, &routing_, caller_.get(), options_.store);
  importer_ = std::make_unique<Importer>(loop, host, caller_.get(), options_.importer);
  router_ = std::make_unique<NodeRouter>(nullptr, host, groups, &routing_, options_.store,
                                         options_.address);
  router_->on_outdated = [this] { ReportSoon(); };
  MakeLanes(forwarders);
  if (identity_.version >= kShortLeaseClusterVersion) host_->EnableShortLeases();
  NoteAddress(options_.store, options_.address);
  groups_->on_created = [this](GroupId id) {
    LocalGroup* local = groups_->Find(id);
    local->group->SetClusterVersion(identity_.version);
    local->group->timestamps().SetClusterClock(issued_.get());
    service::Dispatcher* dispatcher = &lanes_[host_->IndexOf(id)]->dispatcher();
    local->group->on_shards_changed = [dispatcher] { dispatcher->OnShardsChanged(); };
    local->group->on_leader_known = [dispatcher, id] { dispatcher->OnLeaderKnown(id); };
    local->group->on_changes = [dispatcher, id] { dispatcher->OnChanges(id); };
    local->group->on_revision = [dispatcher, id](int64_t revision) {
      dispatcher->OnRevision(id, revision);
    };
    local->group->on_transactions = [dispatcher, id] { dispatcher->TendTransactions(id); };
    if (local->machine != nullptr) {
      MakeRoles(*local);
    } else {
      local->group->handlers().garbage.SetRetention(retention_);
      local->group->handlers().garbage.SetGranted(granted_);
    }
    ReportSoon();
  };
  groups_->on_removing = [this](GroupId id) {
    importer_->Forget(id);
    if (id == shardctrler::kControllerGroup) DestroyRoles();
    ReportSoon();
  };
}

Node::~Node() {
  Stop();
  // What is held there is refused.
  for (auto& lane : lanes_) lane->Stop();
}

void Node::Stop() {
  if (alive_ == nullptr) return;  // stopped already, and what it used may be gone
  groups_->on_created = nullptr;
  groups_->on_removing = nullptr;
  tick_.reset();
  issued_->Stop();
  alive_.reset();
  caller_->Close();
  router_->Stop();
  for (auto& lane : lanes_) lane->router().Stop();
  // What they call back touches what is still here.
  station_.reset();
  backup_agent_.reset();
  DestroyRoles();
  importer_.reset();
}

void Node::MakeRoles(const LocalGroup& local) {
  controller_ = std::make_unique<ControllerRole>(loop_, local.group.get(), local.machine.get(),
                                                 port_.get(), options_.controller);
  controller_->set_birth(identity_.birth);
  desk_ = std::make_unique<ControllerDesk>(controller_.get(), local.group.get());
  jobs_ = std::make_unique<JobsRole>(
      loop_, local.group.get(), local.jobs.get(), &local.machine->state(), caller_.get(), &routing_,
      std::bind_front(&service::Dispatcher::Execute, &this->dispatcher()));
  jobs_->set_store(job_store_);
  access_ = std::make_unique<AccessRole>(loop_, local.group.get(), local.access.get(),
                                         &local.machine->state(), jobs_.get());
  pins_ = std::make_unique<PinRole>(loop_, local.group.get(), local.pins.get(),
                                    &local.machine->state());
  background_ = std::make_unique<BackgroundRole>(
      loop_, local.group.get(),
      BackgroundRole::Machines{local.background.get(), local.pins.get(), &local.jobs->state(),
                               &local.machine->state()});
  bulk_ = std::make_unique<BulkRole>(BulkRole::Sources{loop_, local.group.get(), caller_.get(),
                                                       local.bulk.get(), &local.machine->state(),
                                                       &controller_->load(), &local.jobs->state()});
  history_ = std::make_unique<HistoryRole>(loop_, local.group.get(), local.history.get(),
                                           &local.machine->state());
  outputs_ = std::make_unique<OutputRole>(OutputRole::Sources{
      loop_, local.group.get(), caller_.get(), bulk_.get(), &local.jobs->state(),
      [history = local.history.get()] { return history->since(); }});
  outputs_->set_store(job_store_);
  jobs_->set_publisher(outputs_.get());
  auto warn = [this](const std::string& message) {
    if (backup_environment_ != nullptr) backup_environment_->Warn(message);
  };
  schedules_ = std::make_unique<ScheduleRole>(ScheduleRole::Sources{
      loop_,
      local.group.get(),
      caller_.get(),
      local.schedules.get(),
      {options_.cluster, controller_.get(), &local.jobs->state(), local.access.get(),
       local.pins.get(), [this] { return issued_->Highest(); }},
      warn,
      [this](Timestamp issued) { issued_->Hear(issued); }});
}

void Node::DestroyRoles() {
  schedules_.reset();
  access_.reset();
  background_.reset();
  if (jobs_ != nullptr) jobs_->set_publisher(nullptr);
  outputs_.reset();
  history_.reset();
  bulk_.reset();
  pins_.reset();
  jobs_.reset();
  desk_.reset();
  controller_.reset();
}

void Node::RunBackups(backup::Environment* environment) {
  backup_environment_ = environment;
  backup_agent_ = std::make_unique<backup::Agent>(backup::Agent::Sources{
      loop_, environment, {groups_, &dispatcher()}, options_.store, options_.cluster, &identity_});
}

void Node::RunJobs(JobStore* store) {
  job_store_ = store;
  if (jobs_ != nullptr) jobs_->set_store(store);
  if (outputs_ != nullptr) outputs_->set_store(store);
  station_ = std::make_unique<JobStation>(loop_, caller_.get(), store, options_.store);
}

void Node::Start() {
  tick_ = loop_->After(kTickInterval, [this] { Tick(); });
  HoldUntilKnown();
  AskStanding();
  AskSeeds();
}

void Node::Tick() {
  KVD_CHECK_LOOP(loop_);
  loop_->Post([timer = std::shared_ptr<Timer>(std::move(tick_))] {});
  tick_ = loop_->After(UntilNext(loop_->Now(), kTickInterval), [this] { Tick(); });
  if (loop_->Now() >= next_removal_) {
    next_removal_ = loop_->Now() + kRemovalInterval;
    groups_->RemoveWhoLeft();
    groups_->ShareRowCache();
  }
  PaceBackgroundWork();
  TellLanes();
  if (history_ != nullptr) history_->Tick();
  if (controller_ != nullptr) controller_->Tick();
  if (jobs_ != nullptr) jobs_->Tick();
  if (access_ != nullptr) access_->Tick();
  if (pins_ != nullptr) pins_->Tick();
  if (background_ != nullptr) background_->Tick();
  if (bulk_ != nullptr) bulk_->Tick();
  if (outputs_ != nullptr) outputs_->Tick();
  if (schedules_ != nullptr) schedules_->Tick();
  if (backup_agent_ != nullptr) backup_agent_->Tick();
  if (station_ != nullptr) station_->Tick();
  if (keyspace_sync_.Tick(loop_->Now(), identity_.version)) next_report_ = kLongAgo;
  if (loop_->Now() >= next_report_) Report();
  // The controller may be away, or be this store's own idea.
  if (loop_->Now() < next_standing_) return;
  if (reported_term_ != 0) return AskStanding(1);
  AskStanding();
  AskSeeds();
}

void Node::ReportSoon() {
  next_report_ = std::min(next_report_, loop_->Now() + kReportIntervalMin);
}

bool Node::FillReport(wire::ReportRequest* report) {
  reporting_held_.clear();
  for (const auto& [id, local] : groups_->all()) reporting_held_[id] = groups_->ReplicaOf(id);
  report->set_store_id(options_.store.value());
  *report->mutable_routing() = routing_.Request();
  report->set_join_nonce(options_.nonce);
  report->set_version(kProgramClusterVersion);
  report->set_noted_version(marked_version_);
  report->set_follows(reported_term_ == 0 ? 0 : report_number_);
  // No two are of one moment, nor is one of a process before this one.
  report_number_ = static_cast<uint64_t>(loop_->Now().time_since_epoch().count());
  report->set_number(report_number_);
  bool whole = reported_term_ == 0 || reporting_held_ != reported_held_;
  if (!whole) return false;
  report->set_whole(true);
  report->set_address(options_.address);
  report->set_cores(options_.cores);
  for (const auto& [name, value] : options_.labels) (*report->mutable_labels())[name] = value;
  for (const auto& [group, replica] : reporting_held_) {
    auto* held = report->add_held();
    held->set_group_id(group.value());
    held->set_replica_id(replica.value());
  }
  return true;
}

void Node::Report() {
  KVD_CHECK_LOOP(loop_);
  if (reporting_) return;
  next_report_ = loop_->Now() + options_.report_interval;
  reporting_ = true;
  wire::StoreRequest request;
  FillReport(request.mutable_report());
  load_report_.Fill(options_.disk_space ? options_.disk_space() : DiskSpace(),
                    request.mutable_report());
  request.mutable_report()->mutable_store_load()->set_quota_period_us(options_.quota_period_us);
  FillMembers(request.mutable_report());
  for (auto& lane : lanes_) {
    if (lane->dispatcher().TakeWatched()) request.mutable_report()->set_watched(true);
  }
  keyspace_sync_.Fill(request.mutable_report()->mutable_keyspaces());
  request.mutable_report()->set_wanted_safe_point(WantedSafePoint().value());
  request.mutable_report()->set_issued(issued_->Highest().value());
  if (on_report) on_report(request.mutable_report());
  KVD_FAULT_POINT(kReportLeaves);
  caller_->ToLeader(shardctrler::kControllerGroup, request, options_.report_interval,
                    [this, request](absl::StatusOr<wire::StoreResponse> answer) {
                      if (absl::IsUnavailable(answer.status())) return ReportToAnybody(request);
                      reporting_ = false;
                      OnReported(std::move(answer));
                    });
}

void Node::OnReported(absl::StatusOr<wire::StoreResponse> answer) {
  if (!answer.ok()) {
    if (absl::IsFailedPrecondition(answer.status()) &&
        InfoOf(answer.status()).kind == ErrorKind::kNone) {
      NoteRemoved();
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
    return HearOfItself(report.who().log_count(), report.who().life());
  }
  if (report.has_who() && !identity_.MayBe(IdentityOf(report.who()))) {
    reported_term_ = 0;
    if (on_stranger) on_stranger("the controller of another cluster responded to a report");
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
  TakeRouting(report.routing());
  KVD_FAULT_POINT(kRoutingTaken);
  if (!routing_.Request().next_key().empty()) ReportSoon();
  if (load_report_.more()) ReportSoon();
  TakeAnswer(report);
  if (on_routing) on_routing();
}

// A leader that was behind tells less than one before it: what was granted stays so.
void Node::Grant(Timestamp safe_point) {
  if (safe_point <= granted_) return;
  granted_ = safe_point;
  for (const auto& [id, local] : groups_->all()) {
    if (local.machine == nullptr) local.group->handlers().garbage.SetGranted(granted_);
  }
}

void Node::SetRetention(Duration retention) {
  if (retention == retention_) return;
  retention_ = retention;
  for (const auto& [id, local] : groups_->all()) {
    if (local.machine == nullptr) local.group->handlers().garbage.SetRetention(retention_);
  }
}

Timestamp Node::WantedSafePoint() const {
  Timestamp wanted;
  for (const auto& [id, local] : groups_->all())
    wanted = std::max(wanted, local.group->handlers().garbage.wanted_safe_point());
  return wanted;
}

void Node::TakeAnswer(const wire::ReportResponse& report) {
  TakeIdentity(report);
  TakeHistory(report.history());
  Grant(Timestamp(report.granted_safe_point()));
  issued_->Hear(Timestamp(report.issued()));
  if (report.has_limits()) {
    load_report_.SetLimits(report.limits());
    importer_->SetRate(report.limits().migration_rate());
    SetRetention(std::chrono::seconds(report.limits().history_retention_s()));
  }
  for (const auto& transfer : report.transfers())
    HandOver(GroupId(transfer.group_id()), StoreId(transfer.store_id()));
  for (const auto& orphan : report.orphans()) {
    const auto& ids = report.removed_replica_ids();
    bool removed = std::find(ids.begin(), ids.end(), orphan.replica_id()) != ids.end();
    loop_->Post([this, alive = std::weak_ptr<bool>(alive_), group = GroupId(orphan.group_id()),
                 replica = ReplicaId(orphan.replica_id()), removed] {
      if (alive.expired()) return;
      auto done = [](const absl::Status&) {};
      removed ? groups_->Remove(group, replica, done) : groups_->Disown(group, replica, done);
    });
  }
}

// If it comes to nothing, that is told as well.
void Node::HandOver(GroupId group, StoreId to) {
  load_report_.TellLeads();
  if (groups_->Find(group) == nullptr || !host_->core(group).IsLeader()) return;
  ReplicaId target = host_->core(group).configuration().ReplicaOn(to);
  // The controller learns only after seconds that a store is down, and not that it lags.
  if (!host_->core(group).IsReadyToLead(loop_->Now(), target)) return;
  KVD_FAULT_POINT(kHandingOver);
  // One whose state is damaged would have to hand over again, and never be rebuilt.
  if (target && host_->MayHaveState(group, target)) (void)host_->TransferLeadership(group, target);
}

void Node::Bootstrap(std::function<void(absl::Status)> done) {
  if (controller_ == nullptr || !controller_->ready())
    return done(absl::UnavailableError("the controller is not ready yet"));
  shardctrler::Command command;
  command.kind = shardctrler::CommandKind::kBootstrap;
  command.cluster = options_.cluster;
  shardctrler::JoiningStore self;
  self.address = options_.address;
  self.nonce = options_.nonce;
  self.cores = options_.cores;
  self.labels = options_.labels;
  command.joining = {self};
  controller_->Propose(command,
                       [done = std::move(done)](const auto& result) { done(result.status()); });
  if (marked_version_ == kFirstClusterVersion) return;
  // In the next log entry, so that no client meets a new cluster at an older version.
  shardctrler::Command raise;
  raise.kind = shardctrler::CommandKind::kRaiseVersion;
  raise.identity.version = marked_version_;
  raise.identity.birth = identity_.birth;
  raise.stores = {options_.store};
  controller_->Propose(raise, [this, alive = std::weak_ptr<bool>(alive_)](const auto& result) {
    if (alive.expired() || !result.ok() || controller_ == nullptr) return;
    wire::ReportResponse report;
    ToWire(controller_->identity(), report.mutable_who());
    TakeIdentity(report);
    // Before the creation of the first data group ends.
    history_->Tick();
  });
}

}  // namespace kvd::node
