#include "tests/sim/world/output_work.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/check.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/crc32c.h"
#include "proto/types/error.h"
#include "server/group/state/output_codec.h"
#include "tests/sim/world/world.h"

namespace kvd::sim {
namespace {

// An answer that is not there by then is not waited for any more.
constexpr Duration kAskedAgainAfter = milliseconds(2500);
constexpr size_t kJobsMax = 2;

}  // namespace

OutputWork::OutputWork(World* world, WorldReport* report, uint64_t seed)
    // Above the ids of clients, which the rows' writers must not be taken for.
    : world_(world), report_(report), random_(seed), submitted_(uint64_t{1} << 40) {}

OutputWork::~OutputWork() { alive_.reset(); }

std::vector<std::string> OutputWork::Keys() {
  std::vector<std::string> keys;
  for (int i = 0; i < 10; ++i) {
    keys.push_back(absl::StrCat("o", i));
    keys.push_back(absl::StrCat("o", i) + '\0');
  }
  return keys;
}

std::string OutputWork::AnyKey() { return Keys()[random_.Below(Keys().size())]; }

void OutputWork::Start() {
  working_ = true;
  Tick();
}

void OutputWork::Tick() {
  world_->scheduler().After(milliseconds(random_.Between(5, 60)), [this] { Tick(); });
  if (working_ && jobs_.size() < kJobsMax && random_.Chance(0.1)) Submit();
  std::vector<OutputOwner> owners;
  for (const auto& [owner, job] : jobs_) owners.push_back(owner);
  for (const OutputOwner& owner : owners) Advance(owner, &jobs_.at(owner));
  // What late steps have left goes.
  if (jobs_.empty() && !working_ && !swept_)
    swept_ = world_->SweepOutputs(random_, submitted_ + 10, told_);
  if (!working_) return;
  if (random_.Chance(0.2)) Write();
  if (random_.Chance(0.3)) Read();
  if (random_.Chance(0.02)) world_->Reshape(random_, AnyKey());
  if (random_.Chance(0.05)) SendLate();
}

void OutputWork::Submit() {
  submitted_ = submitted_ + random_.Between(1, 3);
  Job job;
  job.output.range =
      random_.Chance(0.7) ? KeyRange{"o", "p"} : KeyRange{"o2", random_.Chance(0.5) ? "o7" : "o4"};
  job.output.merge = random_.Chance(0.4);
  for (const std::string& key : Keys()) {
    if (job.output.range.Contains(key) && random_.Chance(0.6))
      job.output.rows[key] = absl::StrCat("job ", submitted_ - Timestamp(uint64_t{1} << 40));
  }
  jobs_[{submitted_, random_.Below(5)}] = std::move(job);
  swept_ = false;
  told_ = std::make_shared<std::map<GroupId, bool>>();
}

// Every data group that the controller knows of: those without keys of the range say so.
bool OutputWork::FindGroups(Job* job) const {
  const shardctrler::State* known = world_->state();
  if (known == nullptr) return false;
  for (const auto& [id, group] : known->groups()) {
    if (id != shardctrler::kControllerGroup) job->parts[id];
  }
  return true;
}

// A group that is no more has nothing left of any output: none is retired while it has keys, and
// none that are locked leave it. Whether the job goes on as it was.
bool OutputWork::DropRetired(Job* job) {
  const shardctrler::State* known = world_->state();
  if (known == nullptr) return true;
  size_t gone = std::erase_if(
      job->parts, [known](const auto& part) { return known->FindGroup(part.first) == nullptr; });
  if (gone == 0 || job->phase > Phase::kPrepare) return true;
  Reopen(job);
  return false;
}

void OutputWork::Enter(Job* job, Phase phase) {
  job->phase = phase;
  for (auto& [group, part] : job->parts) {
    part.over = false;
    part.asked = kLongAgo;
    part.call = 0;
  }
}

// What is staged is worth nothing any more, or some of it is gone.
void OutputWork::Reopen(Job* job) {
  ++job->round;
  ++report_->outputs_reopened;
  job->parts.clear();
  Enter(job, Phase::kOpen);
}

// A new leader has what the log says.
void OutputWork::Forget(Job* job) {
  ++report_->outputs_resumed;
  if (job->phase == Phase::kDiscard) return;
  if (job->output.at) return Enter(job, Phase::kCommit);
  job->prepared = Timestamp();
  job->parts.clear();
  Enter(job, Phase::kOpen);
  if (random_.Chance(0.5)) ++job->round;
}

bool OutputWork::IsCovered(const Job& job) const {
  std::vector<KeyRange> ranges;
  for (const auto& [group, part] : job.parts)
    ranges.insert(ranges.end(), part.ranges.begin(), part.ranges.end());
  std::sort(ranges.begin(), ranges.end(),
            [](const auto& a, const auto& b) { return a.start < b.start; });
  std::string upto = job.output.range.start;
  for (const KeyRange& range : ranges) {
    if (range.start != upto) return false;
    upto = range.end;
  }
  return upto == job.output.range.end;
}

void OutputWork::Advance(const OutputOwner& owner, Job* job) {
  // Once nothing fails any more, whoever leads goes on to the end.
  if (working_ && random_.Chance(0.01)) Forget(job);
  if (job->parts.empty() && !FindGroups(job)) return;
  if (!DropRetired(job)) return;
  if (!AskAll(owner, job)) return;
  switch (job->phase) {
    case Phase::kOpen:
      if (!IsCovered(*job)) return Reopen(job);
      std::erase_if(job->parts, [](const auto& part) { return part.second.ranges.empty(); });
      return Enter(job, Phase::kStage);
    case Phase::kStage: return Enter(job, Phase::kPrepare);
    case Phase::kPrepare:
      if (random_.Chance(0.1)) return Enter(job, Phase::kDiscard);
      job->output.at = job->prepared;  // decided
      return Enter(job, Phase::kCommit);
    case Phase::kCommit: return Enter(job, Phase::kResolve);
    case Phase::kResolve:
      published_.push_back(job->output);
      ++report_->outputs_published;
      report_->outputs_merged += job->output.merge ? 1 : 0;
      jobs_.erase(owner);
      return;
    case Phase::kDiscard:
      ++report_->outputs_discarded;
      jobs_.erase(owner);
      return;
  }
}

// Whether all have answered.
bool OutputWork::AskAll(const OutputOwner& owner, Job* job) {
  bool over = true;
  MonotonicTime now = world_->scheduler().now();
  for (auto& [group, part] : job->parts) {
    if (part.over) continue;
    over = false;
    if (part.call != 0 && now < part.asked + kAskedAgainAfter) continue;
    size_t rows = 0;
    OutputStep step = StepFor(owner, *job, part, &rows);
    part.asked = now;
    part.call = ++calls_;
    Ask(owner, group, step, rows);
  }
  return over;
}

// The next rows that belong there, some of them.
OutputStep OutputWork::StepFor(const OutputOwner& owner, const Job& job, const Part& part,
                               size_t* rows) {
  constexpr OutputStepKind kKinds[] = {OutputStepKind::kOpen,    OutputStepKind::kStage,
                                       OutputStepKind::kPrepare, OutputStepKind::kCommit,
                                       OutputStepKind::kResolve, OutputStepKind::kDiscard};
  OutputStep step;
  step.kind = kKinds[static_cast<size_t>(job.phase)];
  step.owner = owner;
  step.closed_below = jobs_.begin()->first.submitted;
  step.round = job.round;
  step.range = job.output.range;
  step.merge = job.output.merge;
  step.token = part.token;
  step.at = job.output.at;
  step.limit = static_cast<uint32_t>(random_.Between(1, 10));
  if (step.kind != OutputStepKind::kStage) return step;
  size_t there = 0;
  for (const auto& [key, value] : job.output.rows) {
    bool here = std::any_of(part.ranges.begin(), part.ranges.end(),
                            [&key = key](const KeyRange& range) { return range.Contains(key); });
    if (!here || there++ < part.staged) continue;
    if (*rows > 0 && random_.Chance(0.2)) break;
    ++*rows;
    shard::AppendOutputRow(&step.rows, {key, 1, ValueChecksum(key, value), value});
  }
  return step;
}

void OutputWork::Ask(const OutputOwner& owner, GroupId group, const OutputStep& step, size_t rows) {
  if (random_.Chance(0.2)) sent_.emplace_back(group, step);
  Send(group, step, [this, owner, group, call = calls_, rows](const auto& answer) {
    OnAnswer(owner, group, call, rows, answer);
  });
}

// Through whichever store: any may lead the controller.
void OutputWork::Send(GroupId group, const OutputStep& step,
                      const std::function<void(absl::StatusOr<OutputAnswer>)>& done) {
  world_->SendOutputStep(random_, group, step,
                         [alive = std::weak_ptr<bool>(alive_), done](const auto& answer) {
                           if (!alive.expired()) done(answer);
                         });
}

void OutputWork::OnAnswer(const OutputOwner& owner, GroupId group, uint64_t call, size_t rows,
                          const absl::StatusOr<OutputAnswer>& answer) {
  auto job = jobs_.find(owner);
  if (job == jobs_.end()) return;
  auto part = job->second.parts.find(group);
  if (part == job->second.parts.end() || part->second.call != call) return;
  part->second.call = 0;
  if (!answer.ok()) return Fail(&job->second, answer.status());
  Take(&job->second, &part->second, rows, *answer);
}

void OutputWork::Take(Job* job, Part* part, size_t rows, const OutputAnswer& answer) {
  job->trouble.clear();
  switch (job->phase) {
    case Phase::kOpen:
      part->token = answer.token;
      part->ranges = answer.ranges;
      part->over = true;
      break;
    case Phase::kStage:
      part->staged += rows;
      part->over = rows == 0;
      break;
    case Phase::kPrepare:
      job->prepared = std::max(job->prepared, answer.prepared);
      part->over = true;
      break;
    case Phase::kCommit:
      if (job->output.when == MonotonicTime()) job->output.when = world_->scheduler().now();
      part->over = true;
      break;
    case Phase::kResolve:
    case Phase::kDiscard: part->over = answer.done; break;
  }
}

void OutputWork::Fail(Job* job, const absl::Status& status) {
  job->trouble = std::string(status.message());
  if (absl::IsNotFound(status)) {
    KVD_CHECK_MSG(job->phase == Phase::kStage || job->phase == Phase::kPrepare, job->trouble);
    return Reopen(job);
  }
  if (ReasonOf(status) == ErrorReason::kConflict) {
    ++report_->outputs_displaced;
    return Enter(job, Phase::kDiscard);
  }
  // Whatever has come late or twice.
  KVD_CHECK_MSG(!absl::IsFailedPrecondition(status) && !absl::IsInvalidArgument(status) &&
                    !absl::IsAlreadyExists(status),
                status.ToString());
}

// A step that was sent before, whatever has happened since then.
void OutputWork::SendLate() {
  if (sent_.empty()) return;
  const auto& [group, step] = sent_[random_.Below(sent_.size())];
  Send(group, step, [](const auto&) {});
}

// Someone else's write to the same keys.
void OutputWork::Write() {
  NodeStore& store = world_->AnyStoreThere(random_);
  if (!store.running()) return;
  service::RequestItem item;
  std::string key = AnyKey(), value = absl::StrCat("w", ++written_);
  item.mutable_put()->mutable_header();
  item.mutable_put()->set_key(key);
  item.mutable_put()->set_value(value);
  store.process().loop->Post([this, alive = std::weak_ptr<bool>(alive_), &store, item, key] {
    store.node().dispatcher().Execute(item, [this, alive, key](const auto& answer) {
      if (alive.expired()) return;
      if (!answer.has_error()) {
        acknowledged_.push_back(
            {key, Timestamp(answer.write().version()), world_->scheduler().now()});
      } else if (ReasonOf(service::ErrorOf(answer)) == ErrorReason::kConflict) {
        ++report_->outputs_in_the_way;
      }
    });
  });
}

void OutputWork::Read() {
  NodeStore& store = world_->AnyStoreThere(random_);
  if (!store.running()) return;
  if (random_.Chance(0.5)) {
    std::set<std::string> keys;
    for (auto n = random_.Between(1, 4); n > 0; --n) keys.insert(AnyKey());
    return world_->MultiGet(store, {keys.begin(), keys.end()});
  }
  v1::ScanRequest request;
  request.mutable_range()->set_start(random_.Chance(0.5) ? "o" : AnyKey());
  request.mutable_range()->set_end(random_.Chance(0.7) ? "p" : "o6");
  request.set_reverse(random_.Chance(0.4));
  request.set_page_bytes(1024);
  if (random_.Chance(0.3)) request.set_limit(random_.Between(1, 8));
  world_->Scan(store, request);
}

std::string OutputWork::Describe() const {
  std::string text;
  for (const auto& [owner, job] : jobs_) {
    absl::StrAppend(&text, "output of job ", owner.job, " phase ", static_cast<int>(job.phase),
                    " round ", job.round, ": ", job.trouble, "\n");
  }
  return text;
}

}  // namespace kvd::sim
