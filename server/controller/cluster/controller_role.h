// What a store does beside its replica of the controller's group: while that leads, it takes in
// what stores report, lets stores in, has operations begun that the scheduler asks for, and carries
// out what is open. Lives on the store's loop.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "kvd/internal/v1/store.pb.h"
#include "proto/foundation/runtime/lifetime.h"
#include "server/controller/role/leader_role.h"
#include "server/group/data_group.h"
#include "shardctrler/driver/driver.h"
#include "shardctrler/scheduler/busy_keyspaces.h"
#include "shardctrler/scheduler/leaders.h"
#include "shardctrler/scheduler/planner.h"
#include "shardctrler/scheduler/sizing.h"
#include "shardctrler/state/machine.h"

namespace kvd::node {

class OperatorGate;

struct ControllerOptions {
  // Between two looks at what to begin.
  Duration schedule_interval = milliseconds(500);
  // Nothing is begun by the scheduler: an operator, or a test, steers.
  bool by_hand = false;
  // Who had an address is gone once it was silent for so long.
  Duration silence_min = std::chrono::seconds(2);
  // Between two transfers of one group's leadership.
  Duration transfer_pause = std::chrono::seconds(10);
  shardctrler::DriverOptions driver;
};

// What a store is told that was removed: nothing else is FAILED_PRECONDITION in answer to a report.
absl::Status RemovedError(StoreId id);

class ControllerRole : public LeaderRole {
 public:
  template <class T>
  using Done = std::function<void(absl::StatusOr<T>)>;

  // All given outlive it.
  ControllerRole(Loop* loop, shard::DataGroup* group, const shardctrler::Machine* machine,
                 shardctrler::Port* port, const ControllerOptions& options);
  ~ControllerRole() override;

  // Several times a second.
  void Tick() override;
  // This replica leads and knows all that was committed before.
  bool ready() const { return group_->ready(); }
  const shardctrler::State& state() const { return machine_->state(); }
  // For how long a store was not heard of, as far as this leader can tell.
  Duration SilenceOf(StoreId store) const;
  // For how long this process has run since it was last paused for seconds, as by SIGSTOP.
  Duration TimeSincePause() const;
  // Whether the store has reported to this leader.
  bool HasHeardOf(StoreId store) const { return TermHasBegun() && heard_.contains(store); }
  // The CAs in the store's last report. Null if it had none.
  const internal::v1::Authorities* AuthoritiesOf(StoreId store) const;
  // Whether the store encrypts its files, if it has reported that.
  std::optional<bool> Encrypts(StoreId store) const;
  // By which operators' commands come to the log. Requires: ready().
  OperatorGate& gate() {
    // Who was heard of counts since this replica leads.
    NoteRole();
    return *gate_;
  }

  // Has the log take a command. The errors are the group's, or the machine's.
  void Propose(const shardctrler::Command& command, Done<shardctrler::Result> done);
  // Lets a store in: its id. ALREADY_EXISTS while a live store has its address, UNAVAILABLE while
  // that can't be told.
  void Join(const shardctrler::JoiningStore& joining, Done<StoreId> done);
  // FAILED_PRECONDITION if a program that serves this version of the cluster is too old to join.
  absl::Status CheckVersion(uint32_t served) const;
  // The cluster as stores are told of it. Its log has the birth from the first rise of the version
  // on; before, the founder's is told, so that whichever store leads then gives the cluster the
  // same.
  ClusterIdentity identity() const;
  // As this store knows it; 0: the cluster is older than births, and gets one when its version
  // rises.
  void set_birth(uint64_t birth) { birth_ = birth; }
  // What a store reports, and what it is told. FAILED_PRECONDITION if it was removed. Requires:
  // ready().
  absl::StatusOr<internal::v1::ReportResponse> Report(const internal::v1::ReportRequest& report);

  // What stores have told this leader of their load.
  const shardctrler::ClusterLoad& load() const { return load_; }
  // What the scheduler sees.
  shardctrler::View ViewNow() const;
  // What it wanted when it last looked.
  const std::vector<shardctrler::Operation>& planned() const { return planner_.last(); }
  const shardctrler::Dwelling& dwelling() const { return dwelling_; }

  // Operations that were over while this replica led, by kind and how they ended.
  using Ended = std::map<std::pair<shardctrler::OperationKind, shardctrler::Phase>, uint64_t>;
  const Ended& ended() const { return ended_; }
  // How long the last look at what to begin took.
  Duration schedule_time() const { return schedule_time_; }

  // Why an operation does not get on; empty if nothing is in its way.
  std::string Trouble(OperationId id) const { return driver_.Trouble(id); }

  v1::ListEtcdKeyspacesResponse ListKeyspaces() const;
  // Whether the group of a deleted keyspace has removed all its keys before the present time.
  bool IsPurged(const KeyspaceSpec& spec) const;

 private:
  // What a store has told this leader.
  struct Heard {
    MonotonicTime at;
    uint64_t report = 0;                     // the last one that was taken in
    uint32_t serves = kFirstClusterVersion;  // the store's program, at most
    uint32_t marked = kFirstClusterVersion;  // the store's data directory
    std::vector<internal::v1::ReportRequest::Held> held;
    // Its address, cores and labels; empty until it has reported them.
    shardctrler::JoiningStore description;
    MonotonicTime next_update = kLongAgo;  // of its record
    internal::v1::Authorities authorities;
    std::optional<bool> encrypted;
    uint64_t routing_version = 0;
    internal::v1::KeyspacesReport keyspaces;
    Timestamp checked;  // for orphans, with what was known up to here
  };

  // Whether this replica leads now, and since when.
  void NoteRole();
  void Lead();
  // False between an election and the next NoteRole. Until then, the reports and `led_since_` are
  // from an earlier term.
  bool TermHasBegun() const;
  bool IsScheduleDue() const;
  void Begin();
  void NoteEnd(const shardctrler::Command& command);
  absl::Status CheckPlace(const shardctrler::JoiningStore& joining) const;
  bool IsAddressInUse(const std::string& address, StoreId except) const;
  void UpdateStore(StoreId id, Heard* heard);

  // controller_version.cc
  uint32_t VersionServed() const;
  void RaiseVersion();
  void TellIdentity(internal::v1::ReportResponse* out) const;

  // controller_keyspaces.cc
  void TakeKeyspaces(const internal::v1::ReportRequest& report, Heard* heard);
  v1::ListEtcdKeyspacesResponse::Entry Describe(const shardctrler::KeyspaceRecord& record) const;

  // controller_reports.cc
  bool Take(const internal::v1::ReportRequest& report, Heard* heard);
  void NoteSilent();
  void SpreadLeaders(const shardctrler::View& view);
  void CancelBalancing();
  void Transfers(StoreId from, internal::v1::ReportResponse* out);
  void FindOrphans(StoreId store, internal::v1::ReportResponse* out);
  bool IsWanted(GroupId group, ReplicaId replica) const;
  void AdoptMembers(const internal::v1::ReportRequest::Members& told);

  Loop* const loop_;
  shard::DataGroup* const group_;
  const shardctrler::Machine* const machine_;
  const ControllerOptions options_;
  shardctrler::Driver driver_;
  bool leads_ = false;
  Term term_;
  MonotonicTime led_since_;
  MonotonicTime ticked_at_ = loop_->Now(), resumed_at_ = kLongAgo;
  MonotonicTime next_schedule_;
  size_t beginning_ = 0;  // operations on their way to the log
  uint64_t birth_ = 0;
  bool raising_ = false;  // the cluster's version, by a command on its way to the log
  shardctrler::ClusterLoad load_;
  shardctrler::SizeLimits limits_;  // as of the last look at what to begin
  shardctrler::Dwelling dwelling_;
  shardctrler::Planner planner_;
  shardctrler::BusyReplicaBalancer busy_balancer_;
  uint64_t scheduled_version_ = 0;  // of the state
  Ended ended_;
  Duration schedule_time_ = Duration::zero();
  // Leaderships that are to go elsewhere, and until when nothing more is asked of their groups.
  struct Handover {
    shardctrler::Transfer transfer;
    MonotonicTime until;
    bool balancing = false;  // planned while auto-balance was on
    bool told = false;
  };
  std::map<GroupId, Handover> handovers_;
  // Addresses of stores that are being let in.
  std::set<std::string> joining_;
  // Groups whose members are being put right.
  std::set<GroupId> adopting_;
  std::map<StoreId, Heard> heard_;
  std::unique_ptr<OperatorGate> gate_;
  Lifetime lifetime_;
};

}  // namespace kvd::node
