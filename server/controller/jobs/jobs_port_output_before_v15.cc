// Publishes a job's output below cluster version 15, where older stores cannot treat it as a bulk
// change: the controller's side of proto/types/output_step.h.
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/crc32c.h"
#include "server/cluster/jobs/job_store.h"
#include "server/cluster/jobs/output_targets.h"
#include "server/controller/jobs/jobs_port.h"
#include "server/controller/jobs/jobs_port_rows.h"
#include "server/controller/jobs/jobs_port_staging_before_v15.h"
#include "server/group/state/output_codec.h"

namespace kvd::node {
namespace {

constexpr Duration kStepTimeout = milliseconds(5'000);
// Longer than a store takes before it says how far it is.
constexpr Duration kStageTimeout = milliseconds(10'000);
constexpr int kAtOnceOfStore = 2;
// Shards that move spoil a round each; more than this and it is tried again later.
constexpr int kRoundsMax = 5;

// Whether two outputs of the job may have a row for one key.
bool MayMeet(const jobs::JobSpec& spec, size_t outputs) {
  if (outputs < 2) return false;
  if (IsDirect(spec)) return true;
  // Built-in functions put out what they are called with.
  return spec.reduce && spec.reduce.kind != jobs::CodeKind::kBuiltin;
}

KeyRange RangeOf(const jobs::JobSpec& spec) {
  return {spec.output.prefix, PrefixEnd(spec.output.prefix)};
}

}  // namespace

OutputStep JobsPort::StepOf(OutputStepKind kind, const jobs::JobKey& job) const {
  OutputStep step;
  step.kind = kind;
  step.owner = {job.submitted, job.id.value()};
  step.closed_below = jobs_->OldestUnclean();
  return step;
}

void JobsPort::StepAll(std::map<GroupId, OutputStep> steps, Done<StepAnswers> done) {
  std::map<GroupId, wire::StoreRequest> requests;
  for (const auto& [group, step] : steps) {
    requests[group].mutable_output_step()->set_group_id(group.value());
    requests[group].mutable_output_step()->set_step(shard::Encode(step));
  }
  AskAll(std::move(requests), kStepTimeout,
         [done = std::move(done)](const absl::StatusOr<Answers>& answers) {
           if (!answers.ok()) return done(answers.status());
           StepAnswers out;
           for (const auto& [group, answer] : *answers) {
             auto decoded = shard::DecodeOutputAnswer(answer.output_step().answer());
             if (!decoded)
               return done(absl::InternalError("the response to an output step is malformed"));
             out[group] = *std::move(decoded);
           }
           done(std::move(out));
         });
}

void JobsPort::StageBeforeV15(const jobs::JobKey& job, const jobs::JobSpec& spec,
                              const std::vector<Winner>& winners, Done<jobs::Staged> done) {
  auto staging = std::make_shared<Staging>();
  staging->job = job;
  staging->spec = spec;
  staging->winners = winners;
  staging->done = std::move(done);
  staging->term = term_();
  staging->descriptor_keys = DescriptorKeysOf(spec);
  FindDecision(staging);
}

// A controller that has lost the end of its log may not know that it has decided on the output: no
// group may give up then what another one shows. Whoever has committed it says so.
void JobsPort::FindDecision(const std::shared_ptr<Staging>& staging) {
  std::vector<std::pair<GroupId, jobs::JobKey>> outputs;
  for (GroupId group : GroupsOf({RangeOf(staging->spec)}))
    outputs.emplace_back(group, staging->job);
  if (staging->descriptor_keys) {
    for (GroupId group : GroupsOf({*staging->descriptor_keys}))
      outputs.emplace_back(group, DescriptorOwner(staging->job));
  }
  if (outputs.empty()) return Fail(staging, absl::UnavailableError("there is no group yet"));
  auto decided = std::make_shared<Timestamp>();
  FanIn calls(outputs.size(), [this, staging, decided](const absl::Status& status) {
    if (!*decided) return status.ok() ? Open(staging) : Fail(staging, status);
    jobs::Staged staged;
    staged.at = *decided;
    std::exchange(staging->done, nullptr)(std::move(staged));
  });
  for (const auto& [group, owner] : outputs) {
    auto take = [decided, calls, group = group](const absl::StatusOr<StepAnswers>& answers) {
      if (answers.ok() && answers->contains(group))
        *decided = std::max(*decided, answers->at(group).prepared);
      // FAILED_PRECONDITION: the group has not committed the output.
      calls.End(absl::IsFailedPrecondition(answers.status()) ? absl::OkStatus() : answers.status());
    };
    StepAll({{group, StepOf(OutputStepKind::kResolve, owner)}}, lifetime_.Bind(take));
  }
}

void JobsPort::Fail(const std::shared_ptr<Staging>& staging, const absl::Status& status) {
  if (staging->done) std::exchange(staging->done, nullptr)(status);
}

// Of the next round.
std::map<GroupId, OutputStep> JobsPort::OpenSteps(const Staging& staging) {
  round_ = std::max(round_ + 1, term_().value() << 32);
  std::map<GroupId, OutputStep> steps;
  for (GroupId group : GroupsOf({RangeOf(staging.spec)})) {
    OutputStep& step = steps[group] = StepOf(OutputStepKind::kOpen, staging.job);
    step.round = round_;
    auto since = opened_.find(staging.job.id.value());
    if (since != opened_.end()) step.at = since->second;
    step.range = RangeOf(staging.spec);
    step.merge = staging.spec.output.kind == jobs::OutputKind::kMerge;
  }
  return steps;
}

// Each round has a number above all before it, also of earlier leaders: what one of them still has
// on its way must not displace what is prepared.
void JobsPort::Open(const std::shared_ptr<Staging>& staging) {
  // A later leader, which may be on this store again, has rounds of its own: what it has prepared
  // may be decided on already.
  if (term_() != staging->term)
    return Fail(staging, absl::AbortedError("the controller's leader has changed"));
  if (++staging->rounds > kRoundsMax)
    return Fail(staging, absl::UnavailableError("shards of the output's prefix are moving"));
  std::map<GroupId, OutputStep> steps = OpenSteps(*staging);
  staging->round = round_;
  StepAll(std::move(steps),
          lifetime_.Bind([this, staging, descriptors = OpenDescriptorSteps(*staging)](
                             const absl::StatusOr<StepAnswers>& answers) {
            absl::Status opened = answers.ok() ? OnOpen(staging, *answers) : answers.status();
            if (opened.ok()) return OpenDescriptors(staging, descriptors);
            // An earlier round may have locked the descriptors.
            StepAll(descriptors, [](const absl::StatusOr<StepAnswers>&) {});
            Fail(staging, opened);
          }));
}

absl::StatusOr<JobsPort::StepAnswers> JobsPort::TargetsOf(const StepAnswers& opened,
                                                          const KeyRange& all) {
  StepAnswers targets;
  std::vector<KeyRange> ranges;
  for (const auto& [group, answer] : opened) {
    if (answer.ranges.empty()) continue;
    targets[group] = answer;
    ranges.insert(ranges.end(), answer.ranges.begin(), answer.ranges.end());
  }
  // A shard is just between two groups.
  if (!CoverExactly(std::move(ranges), all))
    return absl::UnavailableError("a shard of the output's prefix is moving");
  return targets;
}

absl::Status JobsPort::OnOpen(const std::shared_ptr<Staging>& staging, const StepAnswers& answers) {
  for (const auto& [group, answer] : answers) {
    if (!answer.ranges.empty()) opened_.emplace(staging->job.id.value(), answer.token);
  }
  auto targets = TargetsOf(answers, RangeOf(staging->spec));
  if (!targets.ok()) return targets.status();
  staging->targets = *std::move(targets);
  staging->busy.clear();
  staging->left = staging->winners.size();
  staging->waiting.clear();
  for (size_t i = staging->winners.size(); i > 0; --i) staging->waiting.push_back(i - 1);
  return absl::OkStatus();
}

void JobsPort::StageNext(const std::shared_ptr<Staging>& staging) {
  if (!staging->done) return;
  if (staging->left == 0) return CheckAndPrepare(staging);
  for (size_t i = staging->waiting.size(); i > 0; --i) {
    size_t winner = staging->waiting[i - 1];
    int& busy = staging->busy[staging->winners[winner].store];
    if (busy >= kAtOnceOfStore) continue;
    ++busy;
    staging->waiting.erase(staging->waiting.begin() + static_cast<ptrdiff_t>(i - 1));
    StageOne(staging, winner);
  }
}

void JobsPort::StageOne(const std::shared_ptr<Staging>& staging, size_t winner) {
  wire::StoreRequest request;
  auto* stage = request.mutable_job_stage();
  *stage->mutable_attempt() = ToMessage(staging->winners[winner].attempt);
  stage->set_submitted(staging->job.submitted.value());
  stage->set_prefix(staging->spec.output.prefix);
  stage->set_distinct(MayMeet(staging->spec, staging->winners.size()));
  for (const auto& [group, answer] : staging->targets) {
    auto* target = stage->add_targets();
    target->set_group_id(group.value());
    target->set_token(answer.token.value());
    for (const KeyRange& range : answer.ranges) {
      target->add_ranges()->set_start(range.start);
      target->mutable_ranges()->rbegin()->set_end(range.end);
    }
  }
  caller_->ToStore(staging->winners[winner].store, std::move(request), kStageTimeout,
                   [this, alive = lifetime_.Observe(), staging, winner,
                    round = staging->round](const absl::StatusOr<wire::StoreResponse>& answer) {
                     // Of an earlier round nothing counts any more.
                     if (alive.expired() || !staging->done || staging->round != round) return;
                     OnStaged(staging, winner, answer);
                   });
}

void JobsPort::OnStaged(const std::shared_ptr<Staging>& staging, size_t winner,
                        const absl::StatusOr<wire::StoreResponse>& answer) {
  if (absl::IsNotFound(answer.status())) return Open(staging);
  if (absl::IsAlreadyExists(answer.status())) {
    return Fail(staging, absl::InvalidArgumentError(
                             absl::StrCat(std::string(answer.status().message()),
                                          ": an output in keys has one row for each key")));
  }
  if (!answer.ok()) return Fail(staging, answer.status());
  if (answer->job_stage().lost()) {
    jobs::Staged staged;
    staged.lost.push_back(static_cast<uint32_t>(winner));
    return std::exchange(staging->done, nullptr)(std::move(staged));
  }
  if (!answer->job_stage().done()) return StageOne(staging, winner);
  --staging->busy[staging->winners[winner].store];
  --staging->left;
  StageNext(staging);
}

// Some groups may be locked, and it may be long until the job comes here again: the next round
// gives up what this one has prepared.
void JobsPort::Unlock(const std::shared_ptr<Staging>& staging, const absl::Status& status) {
  if (term_() != staging->term) return Fail(staging, status);
  std::map<GroupId, OutputStep> steps = OpenSteps(*staging);
  StepAll(OpenDescriptorSteps(*staging), [](const absl::StatusOr<StepAnswers>&) {});
  StepAll(std::move(steps),
          lifetime_.Bind([this, staging, status](const auto&) { Fail(staging, status); }));
}

// Clients may have written there while the job ran.
void JobsPort::CheckAndPrepare(const std::shared_ptr<Staging>& staging) {
  CheckReplaced(staging->job, staging->spec,
                lifetime_.Bind([this, staging,
                                round = staging->round](const absl::StatusOr<jobs::Nothing>& may) {
                  if (!staging->done || staging->round != round) return;
                  may.ok() ? PrepareDescriptors(staging) : Fail(staging, may.status());
                }));
}

void JobsPort::Prepare(const std::shared_ptr<Staging>& staging) {
  std::map<GroupId, OutputStep> steps;
  for (const auto& [group, answer] : staging->targets) {
    steps[group] = StepOf(OutputStepKind::kPrepare, staging->job);
    steps[group].token = answer.token;
  }
  StepAll(std::move(steps),
          lifetime_.Bind([this, staging](const absl::StatusOr<StepAnswers>& answers) {
            if (!staging->done) return;
            if (absl::IsNotFound(answers.status())) return Open(staging);
            if (!answers.ok()) return Unlock(staging, answers.status());
            jobs::Staged staged;
            staged.at = staging->descriptors_prepared;
            for (const auto& [group, answer] : *answers)
              staged.at = std::max(staged.at, answer.prepared);
            std::exchange(staging->done, nullptr)(std::move(staged));
          }));
}

void JobsPort::PublishBeforeV15(const jobs::JobKey& job, const jobs::JobSpec& spec, Timestamp at,
                                const Done<jobs::Nothing>& done) {
  std::optional<KeyRange> descriptors = DescriptorKeysOf(spec);
  if (!descriptors) return PublishRange(job, PrefixRange(spec.output.prefix), at, done);
  // Readers of the descriptors don't wait for the rows. The commit is repeated below, so its result
  // does not matter here.
  std::map<GroupId, OutputStep> commits;
  for (GroupId group : GroupsOf({*descriptors})) {
    commits[group] = StepOf(OutputStepKind::kCommit, DescriptorOwner(job));
    commits[group].at = at;
  }
  StepAll(std::move(commits), [](const absl::StatusOr<StepAnswers>&) {});
  PublishRange(
      job, PrefixRange(spec.output.prefix), at,
      [this, job, keys = *descriptors, at, done](const absl::StatusOr<jobs::Nothing>& rows) {
        rows.ok() ? PublishRange(DescriptorOwner(job), keys, at, done) : done(rows);
      });
}

// Each group by itself: one that can't be reached keeps no other one locked.
void JobsPort::PublishRange(const jobs::JobKey& owner, const KeyRange& range, Timestamp at,
                            const Done<jobs::Nothing>& done) {
  std::vector<GroupId> groups = GroupsOf({range});
  if (groups.empty()) return loop_->Post([done] { done(jobs::Nothing()); });
  FanIn calls(groups.size(), [done](const absl::Status& status) {
    status.ok() ? done(jobs::Nothing()) : done(status);
  });
  OutputStep commit = StepOf(OutputStepKind::kCommit, owner);
  commit.at = at;
  for (GroupId group : groups) Resolve(group, commit, std::bind_front(&FanIn::End, calls));
}

// The step, and then others until the group has nothing left.
void JobsPort::Resolve(GroupId group, const OutputStep& step,
                       std::function<void(const absl::Status&)> done) {
  jobs::JobKey job{jobs::JobId(step.owner.job), step.owner.submitted};
  StepAll({{group, step}}, lifetime_.Bind([this, group, job, done = std::move(done)](
                                              const absl::StatusOr<StepAnswers>& answers) {
    // One that the controller has retired does not answer: nothing is left there.
    if (!answers.ok()) return done(answers.status());
    auto answer = answers->find(group);
    if (answer == answers->end() || answer->second.done) return done(absl::OkStatus());
    Resolve(group, StepOf(OutputStepKind::kResolve, job), done);
  }));
}

void JobsPort::SweepBeforeV15(const jobs::JobKey& job, const jobs::JobSpec& spec,
                              Done<jobs::Nothing> done) {
  std::map<GroupId, OutputStep> rows, descriptors;
  for (GroupId group : GroupsOf({RangeOf(spec)}))
    rows[group] = StepOf(OutputStepKind::kDiscard, job);
  if (auto keys = DescriptorKeysOf(spec)) {
    for (GroupId group : GroupsOf({*keys}))
      descriptors[group] = StepOf(OutputStepKind::kDiscard, DescriptorOwner(job));
  }
  // The descriptors are unlocked even if a group of the rows can't be reached.
  StepAll(std::move(rows), lifetime_.Bind([this, descriptors, done = std::move(done)](
                                              const absl::StatusOr<StepAnswers>& first) {
    StepAll(descriptors,
            [status = first.status(), done](const absl::StatusOr<StepAnswers>& second) {
              if (status.ok() && second.ok()) return done(jobs::Nothing());
              done(status.ok() ? second.status() : status);
            });
  }));
}

namespace {

std::string StagedDescriptors(const TableCatalog& descriptors,
                              const std::vector<KeyRange>& ranges) {
  DescriptorRows sorted;
  for (const auto& [prefix, descriptor] : descriptors)
    sorted.merge(EncodeTable(prefix, descriptor));
  std::string rows;
  for (const auto& [key, value] : sorted) {
    auto has_key = [&key = key](const KeyRange& range) { return range.Contains(key); };
    // The output replaces its range, which deletes the keys that have no value.
    if (!value || std::none_of(ranges.begin(), ranges.end(), has_key)) continue;
    shard::AppendOutputRow(&rows, {key, 0, ValueChecksum(key, *value), *value});
  }
  return rows;
}

}  // namespace

// Publishes the descriptors of a job's output in the same two-phase
// commit as its rows.
//
// They are opened with the rows, locked before the rows, and unlocked after them. Imports and
// restores mark a descriptor before they replace rows, so either they find the lock and wait, or
// the job finds their mark.
template <class T>
JobsPort::Done<T> JobsPort::InRound(const std::shared_ptr<Staging>& staging,
                                    std::function<void(const T&)> next) {
  return lifetime_.Bind([this, staging, round = staging->round,
                         next = std::move(next)](const absl::StatusOr<T>& result) {
    if (!staging->done || staging->round != round) return;
    if (absl::IsNotFound(result.status())) return Open(staging);
    result.ok() ? next(*result) : Unlock(staging, result.status());
  });
}

std::map<GroupId, OutputStep> JobsPort::OpenDescriptorSteps(const Staging& staging) const {
  std::map<GroupId, OutputStep> steps;
  if (!staging.descriptor_keys) return steps;
  for (GroupId group : GroupsOf({*staging.descriptor_keys})) {
    OutputStep& step = steps[group] = StepOf(OutputStepKind::kOpen, DescriptorOwner(staging.job));
    step.round = round_;
    auto since = opened_.find(staging.job.id.value());
    if (since != opened_.end()) step.at = since->second;
    step.range = *staging.descriptor_keys;
  }
  return steps;
}

void JobsPort::OpenDescriptors(const std::shared_ptr<Staging>& staging,
                               std::map<GroupId, OutputStep> steps) {
  if (!staging->descriptor_keys) return StageNext(staging);
  auto planned = [this, staging](const TableCatalog& descriptors) {
    staging->descriptors = descriptors;
    StageNext(staging);
  };
  auto opened = [this, staging, planned](const StepAnswers& answers) {
    auto targets = TargetsOf(answers, *staging->descriptor_keys);
    if (!targets.ok()) return Fail(staging, targets.status());
    staging->descriptor_targets = *std::move(targets);
    PlanTypedDescriptors(staging->job, staging->spec, Timestamp(),
                         InRound<TableCatalog>(staging, planned));
  };
  StepAll(std::move(steps), InRound<StepAnswers>(staging, opened));
}

std::map<GroupId, OutputStep> JobsPort::DescriptorSteps(OutputStepKind kind,
                                                        const Staging& staging) const {
  std::map<GroupId, OutputStep> steps;
  for (const auto& [group, target] : staging.descriptor_targets) {
    OutputStep step = StepOf(kind, DescriptorOwner(staging.job));
    step.token = target.token;
    if (kind == OutputStepKind::kStage) {
      step.rows = StagedDescriptors(staging.descriptors, target.ranges);
      if (step.rows.empty()) continue;
    }
    steps[group] = std::move(step);
  }
  return steps;
}

void JobsPort::PrepareDescriptors(const std::shared_ptr<Staging>& staging) {
  if (!staging->descriptor_keys) return Prepare(staging);
  auto checked = [this, staging](const TableCatalog& descriptors) {
    if (descriptors == staging->descriptors) return Prepare(staging);
    Unlock(staging, absl::UnavailableError("the descriptors of the output's prefix have changed"));
  };
  auto prepared = [this, staging, checked](const StepAnswers& answers) {
    Timestamp first = kTimestampMax;
    for (const auto& [group, answer] : answers) {
      first = std::min(first, answer.prepared);
      staging->descriptors_prepared = std::max(staging->descriptors_prepared, answer.prepared);
    }
    // Reads just below the lock don't wait for it, and see the descriptors that will be replaced.
    PlanTypedDescriptors(staging->job, staging->spec, first - 1,
                         InRound<TableCatalog>(staging, checked));
  };
  auto staged = [this, staging, prepared](const StepAnswers&) {
    StepAll(DescriptorSteps(OutputStepKind::kPrepare, *staging),
            InRound<StepAnswers>(staging, prepared));
  };
  StepAll(DescriptorSteps(OutputStepKind::kStage, *staging), InRound<StepAnswers>(staging, staged));
}

}  // namespace kvd::node
