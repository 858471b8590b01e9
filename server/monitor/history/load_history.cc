#include "server/monitor/history/load_history.h"

#include <cmath>
#include <utility>

#include "proto/foundation/base/check.h"

namespace kvd::monitor {
namespace {

constexpr uint64_t kHourMillis = 3'600'000;

bool IsFull(const v1::GetLoadRequest& request, const v1::GetLoadResponse& response) {
  constexpr int kStepsWithKeysMax = 60;
  return request.keys() && response.steps_size() == kStepsWithKeysMax;
}

v1::LoadStep ParseStep(const std::string& bytes) {
  v1::LoadStep step;
  KVD_CHECK(step.ParseFromString(bytes));
  return step;
}

}  // namespace

void StepSum::Add(const v1::LoadStep& step, double factor) {
  stores_ += step.stores() * factor;
  totals_.set_errors(totals_.errors() + step.errors() * factor);
  totals_.set_disk_bytes(totals_.disk_bytes() + step.disk_bytes() * factor);
  for (int i = 0; i < step.requests_size(); ++i) {
    if (i == totals_.requests_size()) totals_.add_requests(0);
    totals_.set_requests(i, static_cast<float>(totals_.requests(i) + step.requests(i) * factor));
  }
  for (const v1::LoadStep::StoreUsage& usage : step.usage()) {
    // A running mean, so that the steps during which a store was down do not count.
    auto& [mean, count] = usage_[usage.store_id()];
    auto update = [weight = 1 / ++count](float old, float value) {
      return old + (value - old) * weight;
    };
    mean.set_store_id(usage.store_id());
    mean.set_cpu_cores(update(mean.cpu_cores(), usage.cpu_cores()));
    mean.set_memory_bytes(update(mean.memory_bytes(), usage.memory_bytes()));
    mean.set_disk_bytes(update(mean.disk_bytes(), usage.disk_bytes()));
  }
  reads_.Add(step.reads(), factor);
  writes_.Add(step.writes(), factor);
  bytes_.Add(step.bytes(), factor);
}

v1::LoadStep StepSum::Result(uint64_t end_ms, Random* random) const {
  v1::LoadStep step = totals_;
  step.set_end_ms(end_ms);
  step.set_stores(static_cast<uint32_t>(std::lround(stores_)));
  for (const auto& [store, usage] : usage_) *step.add_usage() = usage.first;
  *step.mutable_reads() = reads_.Sample(random);
  *step.mutable_writes() = writes_.Sample(random);
  *step.mutable_bytes() = bytes_.Sample(random);
  return step;
}

void LoadHistory::Keep(v1::LoadStep step, uint64_t span_ms, Records* records) {
  std::erase_if(*records, [&](const auto& record) {
    return record.first > step.end_ms() || record.first + span_ms <= step.end_ms();
  });
  Record& record = (*records)[step.end_ms()];
  record.whole = step.SerializeAsString();
  step.clear_reads();
  step.clear_writes();
  step.clear_bytes();
  record.totals = step.SerializeAsString();
}

void LoadHistory::Add(const v1::LoadStep& step) {
  KVD_CHECK(step.end_ms() % kStepMillis == 0);
  Keep(step, kHourMillis, &fine_);
  const uint64_t end_ms = step.end_ms() - step.end_ms() % kCoarseStepMillis;
  auto first = fine_.upper_bound(end_ms - std::min(end_ms, kCoarseStepMillis));
  auto last = fine_.upper_bound(end_ms);
  if (first == last || (!coarse_.empty() && coarse_.rbegin()->first == end_ms)) return;
  const double factor = 1 / static_cast<double>(std::distance(first, last));
  StepSum mean;
  for (; first != last; ++first) mean.Add(ParseStep(first->second.whole), factor);
  Keep(mean.Result(end_ms, &random_), 24 * kHourMillis, &coarse_);
}

v1::GetLoadResponse LoadHistory::Read(const v1::GetLoadRequest& request) const {
  const Records& records = request.coarse() ? coarse_ : fine_;
  v1::GetLoadResponse response;
  response.set_step_ms(request.coarse() ? kCoarseStepMillis : kStepMillis);
  for (auto it = records.upper_bound(request.after_ms());
       it != records.end() && !IsFull(request, response); ++it)
    *response.add_steps() = ParseStep(request.keys() ? it->second.whole : it->second.totals);
  return response;
}

void MergeRecords(const v1::GetLoadRequest& request, v1::GetLoadResponse other,
                  v1::GetLoadResponse* merged) {
  std::map<uint64_t, v1::LoadStep> steps;
  for (v1::GetLoadResponse* response : {merged, &other}) {
    for (v1::LoadStep& step : *response->mutable_steps()) {
      v1::LoadStep& best = steps[step.end_ms()];
      if (step.stores() > best.stores()) best = std::move(step);
    }
  }
  merged->clear_steps();
  for (auto& [end_ms, step] : steps) {
    if (!IsFull(request, *merged)) *merged->add_steps() = std::move(step);
  }
}

}  // namespace kvd::monitor
