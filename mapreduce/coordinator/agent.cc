#include "mapreduce/coordinator/agent.h"

#include <utility>

#include "proto/types/cluster_identity.h"

namespace kvd::jobs {
namespace {

// Bytes of results in one poll. One result more still fits into a message between stores.
constexpr size_t kFinishedBytesMax = 8 << 20;

size_t BytesOf(const AttemptResult& result) {
  size_t bytes = 256 + result.reason.size() + result.bad.key.size() + 16 * result.lost.size();
  for (const SampledKey& sampled : result.sample) bytes += 16 + sampled.key.size();
  for (const BadRecord& bad : result.skipped) bytes += 16 + bad.key.size() + bad.reason.size();
  for (const auto& [name, value] : result.output.counters) bytes += 16 + name.size();
  return bytes;
}

}  // namespace

void Agent::SetClusterVersion(uint32_t version) {
  knows_version_ = true;
  if (version < kCrashedAttemptClusterVersion || std::exchange(tells_crashes_, true)) return;
  for (AttemptResult& result : runner_->Crashed()) {
    AttemptId id = result.id;
    finished_.emplace(id, std::move(result));
  }
}

void Agent::Tick(MonotonicTime now) {
  CheckLease(now);
  Duration since = now - sent_at_;
  if (waiting_ ? since >= options_.poll_timeout : again_ || since >= options_.poll_interval) {
    SendPoll(now);
  }
}

void Agent::Wake(MonotonicTime now) {
  if (waiting_) {
    again_ = true;
  } else {
    SendPoll(now);
  }
}

// A coordinator that was not reached for a lease may have given the attempts to other stores.
void Agent::CheckLease(MonotonicTime now) {
  if (running_.empty() || now < renewed_at_ + options_.lease) return;
  for (const auto& [id, bytes] : running_) runner_->Cancel(id);
  running_.clear();
}

void Agent::SendPoll(MonotonicTime now) {
  // The coordinator would take a poll without them for a store that did not crash.
  if (!knows_version_ && !runner_->Crashed().empty()) return;
  Poll poll;
  poll.store = store_;
  poll.incarnation = incarnation_;
  poll.number = ++number_;
  poll.slots = options_.slots;
  for (const auto& [id, bytes] : running_) poll.running.push_back({id, bytes});
  more_ = false;
  size_t bytes = 0;
  for (const auto& [id, result] : finished_) {
    bytes += BytesOf(result);
    more_ = more_ || (bytes > kFinishedBytesMax && !poll.finished.empty());
    // A result that does not fit is told as running, or the coordinator would begin the task anew.
    more_ ? poll.running.push_back({id, 0}) : poll.finished.push_back(result);
  }
  std::vector<AttemptId> files = runner_->Files();
  std::set<JobId> jobs;
  for (const AttemptId& file : files) jobs.insert(file.job);
  poll.jobs.assign(jobs.begin(), jobs.end());
  if (tell_files_) poll.files = std::move(files);
  poll.marks = marks_;
  waiting_ = true;
  again_ = false;
  sent_at_ = now;
  send_(poll);
}

void Agent::OnAnswer(const PollAnswer& answer, MonotonicTime now) {
  if (!waiting_ || answer.number != number_ || answer.term < term_) return;
  waiting_ = false;
  term_ = answer.term;
  renewed_at_ = sent_at_;
  bool asked = answer.tell_files && !tell_files_;
  tell_files_ = answer.tell_files;
  for (const AttemptId& id : answer.settled) {
    auto it = finished_.find(id);
    if (it == finished_.end()) continue;
    if (IsCrash(it->second.outcome)) runner_->Settle(id);
    finished_.erase(it);
  }
  for (const AttemptId& id : answer.cancel) {
    if (running_.erase(id) != 0) runner_->Cancel(id);
  }
  for (const Drop& drop : answer.drop) DropJob(drop);
  marks_ = answer.marks;
  for (const Assignment& assignment : answer.start) {
    running_[assignment.id] = 0;
    runner_->Start(assignment);
  }
  // The lease began when the poll was sent: a late answer may come after its end.
  CheckLease(now);
  bool go_on = more_ && !answer.settled.empty();
  if (again_ || asked || go_on) SendPoll(now);
}

void Agent::DropJob(const Drop& drop) {
  for (auto it = running_.lower_bound({drop.job, {Phase::kPlan, 0}, 0}); it != running_.end();) {
    if (it->first.job != drop.job) break;
    runner_->Cancel(it->first);
    it = running_.erase(it);
  }
  runner_->Drop(drop.job, drop.keep);
}

void Agent::OnProgress(const AttemptId& attempt, uint64_t bytes_done) {
  auto it = running_.find(attempt);
  if (it != running_.end()) it->second = std::max(it->second, bytes_done);
}

void Agent::OnFinished(AttemptResult result, MonotonicTime now) {
  if (running_.erase(result.id) == 0) return;
  AttemptId id = result.id;
  finished_[id] = std::move(result);
  Wake(now);
}

}  // namespace kvd::jobs
