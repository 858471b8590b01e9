#include "server/node/node.h"

#include "absl/strings/str_cat.h"
#include "mapreduce/coordinator/state/admission.h"
#include "proto/foundation/runtime/running_loop.h"
#include "proto/types/error.h"
#include "server/backup/agent/agent.h"
#include "server/backup/standby/pull_task.h"
#include "server/backup/standby/version_fetch.h"
#include "server/backup/standby/version_scan.h"
#include "server/cluster/standby/group_role.h"
#include "server/cluster/standby/primary_call.h"
#include "server/controller/bulk/bulk_role.h"
#include "server/controller/jobs/jobs_role.h"
#include "server/node/node_job_input.h"

namespace kvd::node {
namespace {

constexpr Duration kTickInterval = milliseconds(50);
constexpr Duration kRemovalInterval = milliseconds(400);

std::shared_ptr<backup::Task> MakeStandbyTask(const NodeContext* node,
                                              const backup::TaskRequest& request,
                                              const backup::LocalReplicas* replicas) {
  if (request.has_pull())
    return std::make_shared<backup::PullTask>(node->loop, node->caller, replicas, request);
  if (request.has_fetch())
    return std::make_shared<backup::VersionFetch>(node->loop, node->caller, *node->routing,
                                                  request.fetch());
  if (request.has_scan())
    return std::make_shared<backup::VersionScan>(node->loop, replicas, request);
  return nullptr;
}

}  // namespace

Node::Node(Loop* loop, raft::HostSet* host, Groups* groups, StoreCaller* caller,
           const std::vector<service::Forwarder*>& forwarders, const NodeOptions& options)
    : options_(options),
      caller_(
          loop, &routing_, caller, options_.cluster, options_.store,
          [this](wire::StoreRequest request, StoreDone done) {
            Handle(std::move(request), std::move(done));
          },
          [host](GroupId group) { return host->LeaderStore(group); }),
      port_(loop, &caller_),
      importer_(std::make_unique<Importer>(loop, host, &caller_, options_.importer)),
      issued_(loop, groups, &routing_, &caller_, options_.store),
      context_{.loop = loop,
               .host = host,
               .groups = groups,
               .options = options_,
               .events = this,
               .routing = &routing_,
               .caller = &caller_,
               .issued = &issued_,
               .primary_clock = &primary_clock_,
               .report_soon = [this] { reporter_.ReportSoon(); },
               .lifetime = lifetime_.Observe()},
      router_(nullptr, host, groups, &routing_, options_.store, options_.address),
      lanes_(context_, forwarders) {
  caller_.set_who([this](wire::Who* who) { FillWho(who); });
  router_.on_outdated = [this] { reporter_.ReportSoon(); };
  if (identity().version >= kShortLeaseClusterVersion) host->EnableShortLeases();
  for (auto& lane : lanes_.all()) lane->dispatcher().RaiseClusterVersion(identity().version);
  NoteAddress(options_.store, options_.address);
  groups->on_created = [this](GroupId id) { OnGroupCreated(id); };
  groups->on_removing = [this](GroupId id) {
    importer_->Forget(id);
    if (id == shardctrler::kControllerGroup) roles_.Destroy();
    reporter_.ReportSoon();
  };
}

Node::~Node() {
  Stop();
  // What is held there is refused.
  for (auto& lane : lanes_.all()) lane->Stop();
}

void Node::Stop() {
  if (lifetime_.ended()) return;  // stopped already, and what it used may be gone
  context_.groups->on_created = nullptr;
  context_.groups->on_removing = nullptr;
  tick_.Stop();
  issued_.Stop();
  lifetime_.End();
  caller_.Close();
  router_.Stop();
  for (auto& lane : lanes_.all()) lane->router().Stop();
  // What they call back touches what is still here.
  station_.reset();
  backup_agent_.reset();
  roles_.Destroy();
  importer_.reset();
}

void Node::OnGroupCreated(GroupId id) {
  LocalGroup* local = context_.groups->Find(id);
  local->group->SetClusterVersion(identity().version);
  local->group->timestamps().SetClusterClock(&issued_);
  local->group->SetPrimaryClock(&primary_clock_);
  service::Dispatcher* dispatcher = &lane(context_.host->IndexOf(id)).dispatcher();
  local->group->on_shards_changed = [dispatcher] { dispatcher->OnShardsChanged(); };
  local->group->on_leader_known = [dispatcher, id] { dispatcher->OnLeaderKnown(id); };
  dispatcher->RaiseClusterVersion(identity().version);
  local->group->on_changes = [dispatcher, id] { dispatcher->OnChanges(id); };
  local->group->on_revision = [dispatcher, id](int64_t revision) {
    dispatcher->OnRevision(id, revision);
  };
  local->group->on_transactions = [dispatcher, id] { dispatcher->TendTransactions(id); };
  local->group->on_due_records = std::bind_front(&service::Dispatcher::ExpireRecords, dispatcher);
  if (local->machine != nullptr) {
    roles_.Create(*local, identity().birth);
  } else {
    garbage_.ApplyToNewGroup(local->group.get());
  }
  reporter_.ReportSoon();
}

void Node::RunBackups(backup::Environment* environment) {
  roles_.set_backup_environment(environment);
  auto check_leads = [this](uint64_t group_id) { return context_.Leading(group_id).status(); };
  backup_agent_ = std::make_unique<backup::Agent>(
      backup::Agent::Sources{context_.loop,
                             environment,
                             {context_.groups, &dispatcher()},
                             options_.store,
                             options_.cluster,
                             &identity(),
                             &caller_,
                             check_leads,
                             std::bind_front(MakeStandbyTask, &context_)});
}

void Node::RunJobs(JobStore* store) {
  roles_.SetJobStore(store);
  station_ = std::make_unique<JobStation>(context_.loop, &caller_, store, options_.store);
}

void Node::Start() {
  tick_.Start(context_.loop, kTickInterval, [this] { Tick(); });
  standing_.Start();
}

void Node::Tick() {
  KVD_CHECK_LOOP(context_.loop);
  if (context_.loop->Now() >= next_removal_) {
    next_removal_ = context_.loop->Now() + kRemovalInterval;
    context_.groups->RemoveWhoLeft();
    context_.groups->ShareRowCache();
  }
  pacer_.Pace(importer_.get(), backup_agent_.get());
  lanes_.TellLanes();
  roles_.Tick();
  if (backup_agent_ != nullptr) backup_agent_->Tick();
  if (station_ != nullptr) station_->Tick();
  kept_responses_.Tick();
  role_.Tick();
  reporter_.Tick();
  standing_.Tick(reporter_.reported());
}

std::vector<Holding> Node::ListHoldings() {
  std::vector<Holding> all;
  for (auto& lane : lanes_.all()) lane->dispatcher().ListHoldings(&all);
  for (const auto& [id, local] : groups().all()) {
    const etcd::Keyspace& keyspace = local.group->meta().etcd;
    if (!local.group->ready() || keyspace.spec.deleted) continue;
    for (const auto& [owner, count] : keyspace.lease_counts)
      all.push_back(keyspace.HoldingOf(owner, options_.dispatcher.etcd_leases));
  }
  if (controller() != nullptr && controller()->ready()) {
    for (auto& [user, holding] : bulk()->machine().Holdings()) all.push_back(std::move(holding));
    all.append_range(jobs::ListOpenJobs(jobs()->state()));
  }
  return all;
}

void Node::Handle(wire::StoreRequest request, StoreDone done) {
  KVD_CHECK_LOOP(context_.loop);
  if (importer_ == nullptr) return done(absl::UnavailableError("the store is stopping"));
  absl::Status known = identity_.CheckWho(request);
  if (!known.ok()) return done(known);
  StoreId store(request.store_id());
  if (store && store != options_.store) {
    return done(absl::UnavailableError(absl::StrCat(
        "store ", options_.store.value(), " is at this address, not store ", store.value())));
  }
  if (request.piece_bytes() == 0) return Route(request, done);
  Route(request, [this, alive = context_.lifetime, bytes = request.piece_bytes(),
                  done = std::move(done)](absl::StatusOr<wire::StoreResponse> response) {
    if (response.ok() && !alive.expired())
      response = kept_responses_.Cut(*std::move(response), bytes);
    done(std::move(response));
  });
}

// The switch has no default, so a field of StoreRequest without a case fails the build.
void Node::Route(const wire::StoreRequest& request, const StoreDone& done) {
  using Case = wire::StoreRequest;
  switch (request.request_case()) {
    case Case::kShardStep: return requests_.ShardStep(request.shard_step(), done);
    case Case::kOutputStep: return requests_.OutputStep(request.output_step(), done);
    case Case::kUsage: return requests_.Usage(request.usage(), done);
    case Case::kPull: return requests_.Pull(request.pull(), done);
    case Case::kFetch: return requests_.Fetch(request.fetch(), done);
    case Case::kCreateReplica: return requests_.CreateReplica(request.create_replica(), done);
    case Case::kRemoveReplica: return requests_.RemoveReplica(request.remove_replica(), done);
    case Case::kChangeReplicas: return requests_.ChangeReplicas(request.change_replicas(), done);
    case Case::kReport: return TakeReport(request, done);
    case Case::kJoin: return roles_.Join(request.join(), done);
    case Case::kBackupTask:
      if (backup_agent_ != nullptr) return backup_agent_->Handle(request.backup_task(), done);
      return done(absl::FailedPreconditionError("this store does not run backups"));
    case Case::kAccess:
    case Case::kBackupSchedule:
    case Case::kBulk:
    case Case::kListQuotas:
    case Case::kListStores:
    case Case::kListGroups:
    case Case::kQuery:
    case Case::kDescribeShard:
    case Case::kListConfigs:
    case Case::kListOperations:
    case Case::kListSettings:
    case Case::kListKeyspaces:
    case Case::kChangeKeyspace:
    case Case::kBegin:
    case Case::kCancel:
    case Case::kSetStoreState:
    case Case::kSetSetting:
    case Case::kScatter:
    case Case::kExplain:
    case Case::kSetStoreLabel:
    case Case::kPin: return roles_.AskDesk(request, done);
    case Case::kStandby: return RouteStandby(request.standby(), done);
    case Case::kPiece: return done(kept_responses_.Serve(request.piece()));
    case Case::kStanding: return ReportStanding(request, done);
    case Case::kIssued: {
      wire::StoreResponse response;
      response.mutable_issued()->set_issued(issued_.Highest().value());
      return done(std::move(response));
    }
    case Case::kJobCut: return CutJob(context_, station_.get(), request.job_cut(), done);
    case Case::kJobOutput:
    case Case::kSubmitJob:
    case Case::kExplainQuery:
    case Case::kGetJob:
    case Case::kListJobs:
    case Case::kListViews:
    case Case::kCancelJob:
    case Case::kListJobSettings:
    case Case::kSetJobSetting: return roles_.AskJobs(request, done);
    case Case::kJobPoll:
      // A request without a poll wakes the store that receives it.
      if (!request.job_poll().poll().empty()) return roles_.AskJobs(request, done);
      [[fallthrough]];
    case Case::kJobStage:
    case Case::kOutputPage:
    case Case::kJobPart:
    case Case::kJobInput:
    case Case::kJobRows:
    case Case::kJobLog:
      if (station_ != nullptr) return station_->Handle(request, done);
      return done(absl::NotFoundError("this store does not run jobs"));
    case Case::REQUEST_NOT_SET: break;
  }
  done(UnsupportedError("request: is empty"));
}

void Node::RouteStandby(const std::string& request, const StoreDone& done) {
  internal::v1::StandbyRequest parsed;
  if (!parsed.ParseFromString(request))
    return done(absl::InvalidArgumentError("standby: malformed"));
  // A standby may be unable to reach the controller's leader.
  if (parsed.has_offer() && !parsed.offer().forwarded()) {
    parsed.mutable_offer()->set_forwarded(true);
    // The other cluster must distinguish an election here from a wrong address.
    auto respond = [done](absl::StatusOr<wire::StoreResponse> response) {
      if (!absl::IsUnavailable(response.status()) && !absl::IsDeadlineExceeded(response.status()))
        return done(std::move(response));
      done(BusyError("its controller has no leader that responds", 100));
    };
    return caller_.ToLeader(shardctrler::kControllerGroup, WrapStandby(parsed),
                            std::chrono::seconds(2), std::move(respond));
  }
  if (!parsed.has_assign()) return roles_.AskStandby(parsed, done);
  auto find = [this, alive = context_.lifetime,
               id = parsed.assign().group_id()]() -> absl::StatusOr<shard::DataGroup*> {
    auto local =
        alive.expired() ? absl::UnavailableError("the store is stopping") : context_.Leading(id);
    if (!local.ok()) return local.status();
    return (*local)->group.get();
  };
  AssignGroupRole(parsed.assign(), find, [done](const auto& assigned) {
    internal::v1::StandbyResponse response;
    if (assigned.ok()) *response.mutable_assigned() = *assigned;
    assigned.ok() ? done(WrapStandby(response)) : done(assigned.status());
  });
}

void Node::ReportStanding(const wire::StoreRequest& request, const StoreDone& done) {
  StoreId asker(request.standing().store_id());
  if (IsGone(asker)) return done(RemovedError(asker));
  wire::StoreResponse response;
  wire::StandingResponse* standing = response.mutable_standing();
  if (!standing_.Admit(asker, request.who())) standing_.TellRefused(asker, request.who(), standing);
  done(std::move(response));
}

void Node::TakeReport(const wire::StoreRequest& asked, const StoreDone& done) {
  const wire::ReportRequest& request = asked.report();
  // Any store may be asked: one that was removed reaches perhaps no other.
  StoreId sender(request.store_id());
  if (IsGone(sender)) return done(RemovedError(sender));
  if (!standing_.Admit(sender, asked.who())) {
    wire::StandingResponse refused;
    standing_.TellRefused(sender, asked.who(), &refused);
    wire::StoreResponse response;
    response.mutable_report()->mutable_who()->set_log_count(refused.log_count());
    response.mutable_report()->mutable_who()->set_life(refused.life());
    return done(std::move(response));
  }
  // The sender may have moved, and the controller may have no leader that could tell.
  if (!request.address().empty()) NoteAddress(sender, request.address());
  // A report without a number says nothing else.
  if (request.number() == 0) {
    wire::StoreResponse response;
    response.mutable_report();
    return done(std::move(response));
  }
  roles_.TakeReport(request, done);
}

std::vector<raft::CopyProgress> Node::DataCopies() const {
  if (importer_ == nullptr) return {};
  std::vector<raft::CopyProgress> copies = context_.host->Copies();
  for (const raft::CopyProgress& copy : importer_->Copies())
    copies.emplace_back(copy).to = options_.store;
  return copies;
}

}  // namespace kvd::node
