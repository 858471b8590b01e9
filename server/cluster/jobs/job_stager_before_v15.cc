#include "server/cluster/jobs/job_stager_before_v15.h"

#include <algorithm>

#include "proto/types/error_rules.h"
#include "server/group/state/output_codec.h"

namespace kvd::node {
namespace {

constexpr int kSendingMax = 6;  // parts of pages
constexpr Duration kChunkTimeout = milliseconds(5'000);
constexpr Duration kPause = milliseconds(50);
constexpr int kTriesMax = 100;
// Less than the caller waits for an answer.
constexpr Duration kPatience = milliseconds(4'000);
constexpr Duration kForgottenAfter = std::chrono::seconds(30);

}  // namespace

JobStager::~JobStager() {
  for (auto& [id, output] : outputs_) {
    output->patience.reset();
    if (StoreDone waiter = std::exchange(output->waiter, nullptr))
      waiter(absl::UnavailableError("the store is stopping"));
  }
}

JobStager::OutputPtr JobStager::Make(const wire::JobStageRequest& request) {
  auto output = std::make_shared<Output>();
  output->attempt = FromMessage(request.attempt());
  output->request = request.SerializeAsString();
  output->owner = {Timestamp(request.submitted()), request.attempt().job_id()};
  output->distinct = request.distinct();
  std::vector<std::pair<KeyRange, size_t>> ranges;
  for (const auto& target : request.targets()) {
    for (const auto& range : target.ranges())
      ranges.push_back({{range.start(), range.end()}, output->targets.size()});
    output->targets.emplace_back(target.group_id(), target.token());
  }
  std::sort(ranges.begin(), ranges.end(),
            [](const auto& a, const auto& b) { return a.first.start < b.first.start; });
  auto sorted = std::make_shared<std::vector<KeyRange>>();
  for (auto& [range, target] : ranges) {
    sorted->push_back(std::move(range));
    output->target_of.push_back(target);
  }
  output->page = {output->attempt, 0, request.prefix(), "", std::move(sorted)};
  return output;
}

bool JobStager::IsWanted(const OutputPtr& output) const {
  auto it = outputs_.find(output->attempt);
  return it != outputs_.end() && it->second == output && !IsForgotten(*output);
}

bool JobStager::IsForgotten(const Output& output) const {
  return !output.waiter && loop_->Now() >= output.asked + kForgottenAfter;
}

void JobStager::Stage(const wire::JobStageRequest& request, StoreDone done) {
  std::erase_if(outputs_, [this](const auto& item) { return IsForgotten(*item.second); });
  jobs::AttemptId attempt = FromMessage(request.attempt());
  OutputPtr& known = outputs_[attempt];
  if (known != nullptr && known->waiter)
    std::exchange(known->waiter, nullptr)(absl::AbortedError("superseded by a repeated request"));
  if (known == nullptr || known->request != request.SerializeAsString()) known = Make(request);
  OutputPtr output = known;
  output->waiter = std::move(done);
  output->asked = loop_->Now();
  output->patience = loop_->After(kPatience, lifetime_.Bind([this, output] {
    output->patience.reset();
    Answer(output);
  }));
  Go(output);
}

void JobStager::Go(const OutputPtr& output) {
  if (!output->failed.ok() || (output->read && output->sending == 0)) return Answer(output);
  if (output->reading || output->read || output->sending >= kSendingMax) return;
  output->reading = true;
  store_->ReadOutput(output->page, lifetime_.Bind([this, output](absl::StatusOr<OutputPage> page) {
    if (IsWanted(output)) OnPage(output, std::move(page));
  }));
}

void JobStager::OnPage(const OutputPtr& output, absl::StatusOr<OutputPage> page) {
  output->reading = false;
  if (!page.ok()) {
    output->lost = absl::IsNotFound(page.status()) || absl::IsDataLoss(page.status());
    return Fail(output, page.status());
  }
  output->page.from += page->rows;
  output->page.last_key = std::move(page->last_key);
  output->read = page->done;
  for (auto& [range, rows] : page->parts) {
    ++output->sending;
    Send(output, output->target_of[range], std::move(rows), 0);
  }
  Go(output);
}

void JobStager::Send(const OutputPtr& output, size_t target, std::string rows, int tries) {
  auto [group, token] = output->targets[target];
  OutputStep step;
  step.kind = OutputStepKind::kStage;
  step.owner = output->owner;
  step.token = token;
  step.distinct = output->distinct;
  step.rows = rows;
  wire::StoreRequest request;
  request.mutable_output_step()->set_group_id(group.value());
  request.mutable_output_step()->set_step(shard::Encode(step));
  caller_->ToLeader(
      group, std::move(request), kChunkTimeout,
      [this, alive = lifetime_.Observe(), output, target, tries,
       rows = std::move(rows)](const absl::StatusOr<wire::StoreResponse>& answer) mutable {
        if (alive.expired() || !IsWanted(output)) return;
        if (!answer.ok() && IsResumable(answer.status()) && tries < kTriesMax) {
          auto timer = std::make_shared<std::unique_ptr<Timer>>();
          *timer = loop_->After(kPause, [this, alive, output, target, tries, timer,
                                         rows = std::move(rows)]() mutable {
            if (alive.expired()) return;
            timer->reset();
            if (IsWanted(output)) Send(output, target, std::move(rows), tries + 1);
          });
          return;
        }
        --output->sending;
        if (!answer.ok()) return Fail(output, answer.status());
        Go(output);
      });
}

void JobStager::Fail(const OutputPtr& output, const absl::Status& status) {
  if (output->failed.ok()) output->failed = status;
  Answer(output);
}

// Once told how it ended, nothing is kept: asked again, it begins anew, which changes nothing.
void JobStager::Answer(const OutputPtr& output) {
  if (!output->waiter) return;
  StoreDone waiter = std::exchange(output->waiter, nullptr);
  output->patience.reset();
  bool done = output->read && output->sending == 0;
  if (done || !output->failed.ok()) outputs_.erase(output->attempt);
  if (!output->failed.ok() && !output->lost) return waiter(output->failed);
  wire::StoreResponse response;
  response.mutable_job_stage()->set_done(done && !output->lost);
  response.mutable_job_stage()->set_lost(output->lost);
  waiter(std::move(response));
}

}  // namespace kvd::node
