#include "mapreduce/coordinator/protocol_codec.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "mapreduce/coordinator/state/codec.h"

namespace kvd::jobs {
namespace {

// A map task is its number alone, as in the versions without queries.
constexpr uint64_t kReduceSource = uint64_t{1} << 32;

void SourceTaskLayout(Encoder& io, const auto& source) {
  io(source.number | (source.phase == Phase::kReduce ? kReduceSource : 0));
}

void SourceTaskLayout(Decoder& io, auto& source) {
  uint64_t task = 0;
  io(task);
  source.number = static_cast<uint32_t>(task);
  source.phase = (task & kReduceSource) != 0 ? Phase::kReduce : Phase::kMap;
}

// One list of `bad` and `skipped`. Version 1 reads exactly one record.
void BadRecordsLayout(Encoder& io, const AttemptResult& result) {
  std::vector<BadRecord> bad = {result.bad};
  bad.insert(bad.end(), result.skipped.begin(), result.skipped.end());
  io(bad);
}

void BadRecordsLayout(Decoder& io, AttemptResult& result) {
  io(result.skipped);
  if (result.skipped.empty()) return io.Require(false);
  result.bad = std::move(result.skipped.front());
  result.skipped.erase(result.skipped.begin());
}

// A response lists each spec once. An assignment has the position of its spec in that list.
using Specs = std::vector<std::shared_ptr<const JobSpec>>;

void SpecsLayout(Encoder& io, const PollAnswer& answer, Specs& specs) {
  for (const Assignment& a : answer.start) {
    if (std::find(specs.begin(), specs.end(), a.spec) == specs.end()) specs.push_back(a.spec);
  }
  io.List(specs, [&io](const auto& spec) { io(*spec); });
}

void SpecsLayout(Decoder& io, const PollAnswer& /*answer*/, Specs& specs) {
  io.List(specs, [&io](auto& spec) {
    auto decoded = std::make_shared<JobSpec>();
    io(*decoded);
    spec = std::move(decoded);
  });
}

void SpecPositionLayout(Encoder& io, const Assignment& a, const Specs& specs) {
  io(static_cast<uint64_t>(std::find(specs.begin(), specs.end(), a.spec) - specs.begin()));
}

void SpecPositionLayout(Decoder& io, Assignment& a, const Specs& specs) {
  uint64_t position = 0;
  io(position);
  if (position >= specs.size()) return io.Require(false);
  a.spec = specs[position];
}

}  // namespace

void Layout(auto& io, Is<RunningAttempt> auto& x) { io(x.id, x.bytes_done); }
void Layout(auto& io, Is<Drop> auto& x) { io(x.job, x.keep); }

void Layout(auto& io, Is<AttemptId> auto& x) {
  io(x.job);
  io.Enum(x.task.phase, Phase::kPlan, Phase::kPublish);
  io(x.task.number, x.number);
}

void Layout(auto& io, Is<ProgressMark> auto& x) {
  io(x.job);
  io.Enum(x.phase, Phase::kPlan, Phase::kPublish);
  io(x.bytes);
}

void Layout(auto& io, Is<LostSource> auto& x) {
  SourceTaskLayout(io, x);
  io(x.attempt, x.damaged);
}

void Layout(auto& io, Is<Source> auto& x) {
  SourceTaskLayout(io, x);
  io(x.store, x.attempt);
}

void Layout(auto& io, Is<SampledKey> auto& x) {
  io.Fixed64(x.priority);
  io(x.key);
}

void Layout(auto& io, Is<AttemptResult> auto& x) {
  io(x.id);
  io.Enum(x.outcome, Outcome::kDone, Outcome::kCrashedNear);
  io(x.reason, x.permanent, x.output);
  BadRecordsLayout(io, x);
  io(x.lost, x.sample);
}

void Layout(auto& io, Is<Poll> auto& x) {
  io(x.store);
  io.Fixed64(x.incarnation);
  io(x.number, x.slots, x.running, x.finished, x.jobs, x.files, x.marks);
}

void Layout(auto& io, Is<PollAnswer> auto& x) {
  io(x.term, x.number, x.tell_files);
  Specs specs;
  SpecsLayout(io, x, specs);
  io.List(x.start, [&](auto& a) {
    io(a.id);
    SpecPositionLayout(io, a, specs);
    io(a.limits, a.at, a.slice, a.sample_bytes, a.partitions, a.splitters, a.sources, a.skip);
  });
  io(x.cancel, x.settled, x.drop, x.marks);
}

std::string Encode(const Poll& poll) { return EncodeRecord(poll); }
std::string Encode(const PollAnswer& answer) { return EncodeRecord(answer); }

absl::StatusOr<Poll> DecodePoll(std::string_view bytes) {
  if (auto poll = DecodeRecord<Poll>(bytes)) return *std::move(poll);
  return absl::InvalidArgumentError("a store's job poll is malformed");
}

absl::StatusOr<PollAnswer> DecodePollAnswer(std::string_view bytes) {
  if (auto answer = DecodeRecord<PollAnswer>(bytes)) return *std::move(answer);
  return absl::InvalidArgumentError("the job coordinator's response is malformed");
}

}  // namespace kvd::jobs
