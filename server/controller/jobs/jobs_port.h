// The jobs' coordinator's way to groups and stores: clocks, slices, outputs on their way into the
// data. Every call goes to all groups that could matter, in parallel; what a shard that moves has
// spoilt is begun anew. Lives on the store's loop.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "mapreduce/coordinator/port.h"
#include "mapreduce/coordinator/state/state.h"
#include "proto/foundation/runtime/lifetime.h"
#include "proto/types/output_step.h"
#include "server/cluster/jobs/job_store.h"
#include "server/cluster/jobs/table_reader.h"
#include "server/cluster/routing/fan_in.h"
#include "server/cluster/routing/group_caller.h"
#include "server/controller/jobs/output_publisher.h"
#include "shardctrler/state/state.h"

namespace kvd::node {

class JobsPort : public jobs::Port {
 public:
  // All given outlive it. `term`: in which this replica leads the controller's group.
  JobsPort(Loop* loop, GroupCaller* caller, const client::Routing* routing,
           const shardctrler::State* cluster, const jobs::State* jobs, std::function<Term()> term,
           ExecuteRequest execute)
      : loop_(loop),
        caller_(caller),
        routing_(routing),
        cluster_(cluster),
        jobs_(jobs),
        term_(std::move(term)),
        execute_(std::move(execute)) {}

  // Queries are compiled on a thread of `store`, which outlives the port. Without one, on the loop.
  void set_store(JobStore* store) { store_ = store; }
  // `publisher` must be replaced, by null, before it is destroyed.
  void set_publisher(OutputPublisher* publisher) { publisher_ = publisher; }
  // The record of failed continuous jobs. It must be set before the first tick.
  struct Failures {
    std::function<std::vector<jobs::EndedView>()> ended_views;
    std::function<bool(const std::string& prefix)> has_unrecorded;
  };
  void set_failures(Failures failures) { failures_ = std::move(failures); }
  bool IsBulkChange(const jobs::JobKey& job, const jobs::JobSpec& spec) const;
  // Plans a query at `at` without a job. Requires: `spec` is valid, and `at` is not in the future.
  void Explain(const jobs::JobSpec& spec, Timestamp at, Done<v1::ExplainQueryResponse> done);

  void Now(const jobs::JobSpec& spec, Done<Timestamp> done) override;
  void Cut(const jobs::JobKey& job, const jobs::JobSpec& spec, Timestamp at,
           Done<std::vector<jobs::Slice>> done) override;
  void PlanQuery(const jobs::JobKey& job, const jobs::JobSpec& spec, Timestamp at,
                 Done<jobs::QueryPlan> done) override;
  void Changed(const jobs::JobSpec& spec, std::vector<KeyRange> slices, Timestamp since,
               Timestamp at, Done<std::vector<uint32_t>> done) override;
  void ResolveTables(const jobs::JobSpec& spec, Timestamp at,
                     Done<std::vector<jobs::InputTable>> done) override;
  void OutputChanged(const jobs::JobSpec& spec, Timestamp since, Timestamp at,
                     Done<bool> done) override;
  std::vector<jobs::EndedView> EndedViews() const override { return failures_.ended_views(); }
  bool HasUnrecordedFailure(const std::string& prefix) const override {
    return failures_.has_unrecorded(prefix);
  }
  std::vector<StoreId> Holders(const jobs::Slice& slice) override;
  void Stage(const jobs::JobKey& job, const jobs::JobSpec& spec, const std::vector<Winner>& winners,
             Done<jobs::Staged> done) override;
  void Publish(const jobs::JobKey& job, const jobs::JobSpec& spec, Timestamp at,
               Done<jobs::Nothing> done) override;
  void Sweep(const jobs::JobKey& job, const jobs::JobSpec& spec, bool published,
             Done<jobs::Nothing> done) override;

 private:
  struct Planning;  // jobs_port_query.cc
  struct Staging;   // jobs_port_staging_before_v15.h

  // Groups that have keys of the ranges, or are about to.
  std::vector<GroupId> GroupsOf(const std::vector<KeyRange>& ranges) const;
  using Answers = std::map<GroupId, wire::StoreResponse>;
  // Asks each group's leader: all answers, or the first failure once all have ended.
  void AskAll(std::map<GroupId, wire::StoreRequest> requests, Duration timeout, Done<Answers> done);
  // Consumes a page, and changes the request to that of the next page. False: none is needed.
  using TakePage = std::function<bool(const wire::JobCutResponse&, wire::JobCutRequest*)>;
  // Reads pages from the leader of the request's group, as one of the calls of `calls`. Stops early
  // if any of these calls fails.
  void ReadPages(wire::JobCutRequest request, Duration timeout, const TakePage& take,
                 const FanIn& calls);
  void Clocks(const std::vector<KeyRange>& ranges, Timestamp at, Done<Timestamp> done);
  uint64_t ClusterCores() const;  // at least 1
  uint64_t SlicesWanted() const;
  // `inputs`: in key order. `aggregates`: map tasks shuffle one state for each key.
  void CutInputs(const jobs::JobSpec& spec, std::vector<KeyRange> inputs, bool aggregates,
                 Timestamp at, Done<std::vector<jobs::Slice>> done);

  // jobs_port_changes.cc
  // As Changed; the slices cover `ranges`.
  void Compare(const std::vector<KeyRange>& ranges, std::vector<KeyRange> slices, Timestamp since,
               Timestamp at, Done<std::vector<uint32_t>> done);

  // jobs_port_rows.cc: INVALID_ARGUMENT if the output would replace keys that no job has
  // written, and may not.
  void CheckReplaced(const jobs::JobKey& job, const jobs::JobSpec& spec, Done<jobs::Nothing> done);
  // Whether CheckReplaced has anything to check.
  bool ProtectsOtherKeys(const jobs::JobKey& job, const jobs::JobSpec& spec) const;

  // jobs_port_query.cc
  // INVALID_ARGUMENT if the prefix has a key.
  void CheckAbsent(const std::string& prefix, Done<jobs::Nothing> done);
  // INVALID_ARGUMENT unless the prefix holds exactly the object that the DROP statement names.
  void CheckDroppable(const jobs::Destination& output, Done<jobs::Nothing> done);
  void BindQuery(const std::shared_ptr<Planning>& planning);
  void CutScans(const std::shared_ptr<Planning>& planning);
  // Chooses an index for each remaining filter in turn, and then compiles the query.
  void ChooseIndexes(const std::shared_ptr<Planning>& planning);
  // Calls `next` on the loop if `step` succeeds, and otherwise ends the planning.
  void Compile(const std::shared_ptr<Planning>& planning, std::function<absl::Status()> step,
               std::function<void()> next);

  // jobs_port_bulk.cc
  void StageAsBulkChange(const jobs::JobKey& job, const jobs::JobSpec& spec,
                         const std::vector<Winner>& winners, Done<jobs::Staged> done);

  // jobs_port_output_before_v15.cc: the commit protocol of clusters below version 15.
  void StageBeforeV15(const jobs::JobKey& job, const jobs::JobSpec& spec,
                      const std::vector<Winner>& winners, Done<jobs::Staged> done);
  void PublishBeforeV15(const jobs::JobKey& job, const jobs::JobSpec& spec, Timestamp at,
                        const Done<jobs::Nothing>& done);
  void SweepBeforeV15(const jobs::JobKey& job, const jobs::JobSpec& spec, Done<jobs::Nothing> done);
  OutputStep StepOf(OutputStepKind kind, const jobs::JobKey& job) const;
  using StepAnswers = std::map<GroupId, OutputAnswer>;
  void StepAll(std::map<GroupId, OutputStep> steps, Done<StepAnswers> done);
  void FindDecision(const std::shared_ptr<Staging>& staging);
  void Open(const std::shared_ptr<Staging>& staging);
  // The groups that serve a part of the range. UNAVAILABLE unless they serve all of it.
  static absl::StatusOr<StepAnswers> TargetsOf(const StepAnswers& opened, const KeyRange& all);
  absl::Status OnOpen(const std::shared_ptr<Staging>& staging, const StepAnswers& answers);
  void StageNext(const std::shared_ptr<Staging>& staging);
  void StageOne(const std::shared_ptr<Staging>& staging, size_t winner);
  void OnStaged(const std::shared_ptr<Staging>& staging, size_t winner,
                const absl::StatusOr<wire::StoreResponse>& answer);
  void CheckAndPrepare(const std::shared_ptr<Staging>& staging);
  void Prepare(const std::shared_ptr<Staging>& staging);
  void Fail(const std::shared_ptr<Staging>& staging, const absl::Status& status);
  std::map<GroupId, OutputStep> OpenSteps(const Staging& staging);
  void Unlock(const std::shared_ptr<Staging>& staging, const absl::Status& status);
  void PublishRange(const jobs::JobKey& owner, const KeyRange& range, Timestamp at,
                    const Done<jobs::Nothing>& done);
  void Resolve(GroupId group, const OutputStep& step,
               std::function<void(const absl::Status&)> done);

  // jobs_port_tables.cc
  bool HandlesTables() const;
  // The keys that are published with the output's rows, if there are any.
  std::optional<KeyRange> DescriptorKeysOf(const jobs::JobSpec& spec) const;
  // Whether it is a standing job after its first run. Such a job owns its output prefix.
  bool HasPublished(const jobs::JobKey& job) const;
  void ReadParts(TableRead read, Done<std::vector<TablePart>> done);
  // The output's descriptors, given the state of its prefix at `at` (0: now).
  void PlanDescriptors(const jobs::JobKey& job, const jobs::JobSpec& spec, Timestamp at,
                       Done<TableCatalog> done);

  // jobs_port_descriptors.cc
  // Calls `next` with a result of the present round. An error unlocks the output.
  template <class T>
  Done<T> InRound(const std::shared_ptr<Staging>& staging, std::function<void(const T&)> next);
  // As PlanDescriptors, with the types of copied rows and of the rows that a merge keeps.
  void PlanTypedDescriptors(const jobs::JobKey& job, const jobs::JobSpec& spec, Timestamp at,
                            Done<TableCatalog> done);
  // Of the round that OpenSteps has just begun.
  std::map<GroupId, OutputStep> OpenDescriptorSteps(const Staging& staging) const;
  std::map<GroupId, OutputStep> DescriptorSteps(OutputStepKind kind, const Staging& staging) const;
  void OpenDescriptors(const std::shared_ptr<Staging>& staging,
                       std::map<GroupId, OutputStep> steps);
  void PrepareDescriptors(const std::shared_ptr<Staging>& staging);

  Loop* const loop_;
  GroupCaller* const caller_;
  const client::Routing* const routing_;
  const shardctrler::State* const cluster_;
  const jobs::State* const jobs_;
  const std::function<Term()> term_;
  const ExecuteRequest execute_;
  JobStore* store_ = nullptr;
  OutputPublisher* publisher_ = nullptr;
  Failures failures_;
  uint64_t round_ = 0;  // of the last output that was opened: the term, and how many in it
  std::map<uint64_t, Timestamp> opened_;  // when a job's first round was, until it is published
  Lifetime lifetime_;
};

}  // namespace kvd::node
