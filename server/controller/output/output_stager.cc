#include "server/controller/output/output_stager.h"

#include <algorithm>

namespace kvd::node {
namespace {

constexpr size_t kMergeStepBytes = 1 << 20;
constexpr size_t kOutputStepsInFlightMax = 8;
constexpr Duration kOutputStepRetryTime = milliseconds(10'000);

// The memory of a task reflects the memory limit of the store.
size_t PageBudgetOf(const JobStore* store) {
  uint64_t task_bytes = store != nullptr ? store->attempt_memory_max() : UINT64_MAX;
  return std::clamp<uint64_t>(task_bytes / 8, 2 * kMergeStepBytes, 16 << 20);
}

absl::Status MergeStep(OutputMerger& merger, StagePlan& plan, OutputMerger::Progress* progress) {
  absl::StatusOr<OutputMerger::Progress> merged = merger.Merge(kMergeStepBytes);
  if (!merged.ok()) return merged.status();
  *progress = *std::move(merged);
  for (std::string& block : std::exchange(progress->blocks, {})) {
    if (absl::Status added = plan.Add(std::move(block)); !added.ok()) return added;
  }
  if (progress->done) plan.Finish();
  return absl::OkStatus();
}

}  // namespace

OutputStager::OutputStager(const Sources& sources, const BulkRecord& record,
                           const OutputPublisher::Output& output, const DescriptorRows& descriptors,
                           Done done)
    : sources_(sources),
      record_(record),
      done_(std::move(done)),
      state_(std::make_shared<MergeState>(MergeState{
          OutputMerger(output.job.id.value(), output.files.size()), StagePlan(record), {}})),
      first_pages_missing_(output.files.size()),
      sender_(sources.loop, sources.caller),
      fetcher_(sources.loop, sources.caller, output.files, output.prefix,
               PageBudgetOf(sources.store), std::bind_front(&OutputStager::OnPage, this)) {
  report_.set_attempt(record.attempt());
  absl::Status staged = StageDescriptors(descriptors);
  sources_.loop->Post(
      lifetime_.Bind([this, staged] { staged.ok() ? Continue() : Finish(staged); }));
}

absl::Status OutputStager::StageDescriptors(const DescriptorRows& descriptors) {
  StagePlan plan(record_);
  RowBlockBuilder builder;
  absl::Status status;
  for (const auto& [key, value] : descriptors) {
    // The change replaces the range, which deletes the keys that have no value.
    if (!value) continue;
    builder.Add({.key = key, .value = *value});
    ++descriptor_rows_;
    if (builder.full()) status.Update(plan.Add(builder.Finish()));
  }
  if (!builder.empty()) status.Update(plan.Add(builder.Finish()));
  plan.Finish();
  if (status.ok()) Send(plan.TakeSteps());
  return status;
}

void OutputStager::OnPage(uint32_t file, absl::StatusOr<OutputMerger::Page> page) {
  if (absl::IsNotFound(page.status()) || absl::IsDataLoss(page.status()))
    return Finish(Result{.lost_file = file});
  if (!page.ok()) return Finish(page.status());
  // Later pages are requested only after all first ones have arrived.
  if (first_pages_missing_ > 0) --first_pages_missing_;
  if (starved_ == file) starved_.reset();
  arrived_.push_back(*std::move(page));
  Continue();
}

void OutputStager::Continue() {
  if (merging_ || first_pages_missing_ > 0 || starved_) return;
  if (merged_ && steps_in_flight_ == 0)
    return Finish(Result{.rows = state_->merger.rows() + descriptor_rows_,
                         .collections = state_->plan.new_collections()});
  size_t steps_max =
      std::min(kOutputStepsInFlightMax, PageBudgetOf(sources_.store) / kMergeStepBytes);
  if (merged_ || steps_in_flight_ >= steps_max) return;
  for (OutputMerger::Page& page : std::exchange(arrived_, {})) state_->merger.Add(std::move(page));
  merging_ = true;
  auto merge = [state = state_] { return MergeStep(state->merger, state->plan, &state->progress); };
  auto merged = lifetime_.Bind(
      [this](const absl::StatusOr<jobs::Nothing>& result) { OnMerged(result.status()); });
  if (sources_.store != nullptr) return sources_.store->Compile(merge, merged);
  sources_.loop->Post([merge, merged] {
    absl::Status status = merge();
    status.ok() ? merged(jobs::Nothing()) : merged(status);
  });
}

void OutputStager::OnMerged(const absl::Status& status) {
  merging_ = false;
  if (!status.ok()) return Finish(status);
  const OutputMerger::Progress& progress = state_->progress;
  merged_ = progress.done;
  Send(state_->plan.TakeSteps());
  auto has_arrived = [this](uint32_t file) {
    return std::ranges::find(arrived_, file, &OutputMerger::Page::file) != arrived_.end();
  };
  if (progress.starved && !has_arrived(*progress.starved)) {
    starved_ = progress.starved;
    fetcher_.Fetch(*progress.starved, /*urgent=*/true);
  }
  for (uint32_t file : progress.low) fetcher_.Fetch(file, /*urgent=*/false);
  Continue();
}

void OutputStager::Send(StagePlan::Steps steps) {
  auto retry = [loop = sources_.loop,
                until = sources_.loop->Now() + kOutputStepRetryTime](const absl::Status& status) {
    return IsTransientStepError(status) && loop->Now() < until;
  };
  steps_in_flight_ += steps.size();
  for (StagePlan::Step& step : steps) {
    GroupId group(record_.parts(static_cast<int>(step.part)).group_id());
    sender_.Send(group, std::move(step.encoded), retry,
                 [this, part = step.part](const absl::StatusOr<OutputAnswer>& answer) {
                   if (!answer.ok()) return Finish(answer.status());
                   uint64_t& rows = (*report_.mutable_rows())[part];
                   rows = std::max(rows, answer->rows);
                   --steps_in_flight_;
                   Continue();
                 });
  }
}

void OutputStager::Finish(absl::StatusOr<Result> result) {
  if (Done done = std::exchange(done_, nullptr)) done(std::move(result));
}

}  // namespace kvd::node
