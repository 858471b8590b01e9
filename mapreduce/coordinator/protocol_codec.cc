#include "mapreduce/coordinator/protocol_codec.h"

#include <algorithm>
#include <iterator>

#include "mapreduce/coordinator/state/codec.h"

namespace kvd::jobs {
namespace {

void EncodeAttempt(Writer& w, const AttemptId& id) {
  w.Varint(id.job);
  w.Byte(static_cast<uint8_t>(id.task.phase));
  w.Varint(id.task.number);
  w.Varint(id.number);
}

bool DecodeAttempt(Reader& r, AttemptId* id) {
  id->job = r.Id<JobId>();
  if (!DecodeEnum(r, Phase::kPlan, Phase::kPublish, &id->task.phase)) return false;
  id->task.number = static_cast<uint32_t>(r.Varint());
  id->number = r.Varint();
  return r.ok();
}

// A map task is its number alone, as in the versions without queries.
constexpr uint64_t kReduceSource = uint64_t{1} << 32;

void EncodeSourceTask(Writer& w, const TaskId& task) {
  w.Varint(task.number | (task.phase == Phase::kReduce ? kReduceSource : 0));
}

template <class T>
void DecodeSourceTask(Reader& r, T* source) {
  uint64_t task = r.Varint();
  source->number = static_cast<uint32_t>(task);
  source->phase = (task & kReduceSource) != 0 ? Phase::kReduce : Phase::kMap;
}

// A list whose items `encode` writes.
template <class T, class F>
void EncodeList(Writer& w, const std::vector<T>& items, F encode) {
  w.Varint(items.size());
  for (const T& item : items) encode(w, item);
}

// False if `decode` fails for an item.
template <class T, class F>
bool DecodeList(Reader& r, std::vector<T>* items, F decode) {
  uint64_t count = r.Count();
  for (uint64_t i = 0; i < count; ++i) {
    if (!decode(r, &items->emplace_back())) return false;
  }
  return r.ok();
}

void EncodeMark(Writer& w, const ProgressMark& mark) {
  w.Varint(mark.job);
  w.Byte(static_cast<uint8_t>(mark.phase));
  w.Varint(mark.bytes);
}

bool DecodeMark(Reader& r, ProgressMark* mark) {
  mark->job = r.Id<JobId>();
  if (!DecodeEnum(r, Phase::kPlan, Phase::kPublish, &mark->phase)) return false;
  mark->bytes = r.Varint();
  return r.ok();
}

void EncodeResult(Writer& w, const AttemptResult& result) {
  EncodeAttempt(w, result.id);
  w.Byte(static_cast<uint8_t>(result.outcome));
  w.Bytes(result.reason);
  w.Byte(result.permanent ? 1 : 0);
  EncodeOutput(w, result.output);
  // Version 1 reads exactly one.
  std::vector<BadRecord> bad = {result.bad};
  bad.insert(bad.end(), result.skipped.begin(), result.skipped.end());
  EncodeBadRecords(w, bad);
  EncodeList(w, result.lost, [](Writer& w, const LostSource& lost) {
    EncodeSourceTask(w, lost.task());
    w.Varint(lost.attempt);
    w.Byte(lost.damaged ? 1 : 0);
  });
  EncodeList(w, result.sample, [](Writer& w, const SampledKey& key) {
    w.Fixed64(key.priority);
    w.Bytes(key.key);
  });
}

bool DecodeAttemptResult(Reader& r, AttemptResult* result) {
  if (!DecodeAttempt(r, &result->id)) return false;
  if (!DecodeEnum(r, Outcome::kDone, Outcome::kCrashedNear, &result->outcome)) return false;
  result->reason = r.Bytes();
  result->permanent = r.Byte() != 0;
  result->output = DecodeOutput(r);
  std::vector<BadRecord> bad = DecodeBadRecords(r);
  if (bad.empty()) return false;
  result->bad = std::move(bad[0]);
  result->skipped.assign(std::make_move_iterator(bad.begin() + 1),
                         std::make_move_iterator(bad.end()));
  bool lost = DecodeList(r, &result->lost, [](Reader& r, LostSource* lost) {
    DecodeSourceTask(r, lost);
    lost->attempt = r.Varint();
    lost->damaged = r.Byte() != 0;
    return r.ok();
  });
  return lost && DecodeList(r, &result->sample, [](Reader& r, SampledKey* key) {
           key->priority = r.Fixed64();
           key->key = r.Bytes();
           return r.ok();
         });
}

using Specs = std::vector<std::shared_ptr<const JobSpec>>;

void EncodeAssignment(Writer& w, const Specs& specs, const Assignment& a) {
  EncodeAttempt(w, a.id);
  w.Varint(static_cast<uint64_t>(std::find(specs.begin(), specs.end(), a.spec) - specs.begin()));
  EncodeJobLimits(w, a.limits);
  w.Fixed64(a.at.value());
  EncodeSlice(w, a.slice);
  w.Varint(a.sample_bytes);
  w.Varint(a.partitions);
  EncodeStrings(w, a.splitters);
  EncodeList(w, a.sources, [](Writer& w, const Source& source) {
    EncodeSourceTask(w, source.task());
    w.Varint(source.store);
    w.Varint(source.attempt);
  });
  EncodeStrings(w, a.skip);
}

bool DecodeAssignment(Reader& r, const Specs& specs, Assignment* a) {
  if (!DecodeAttempt(r, &a->id)) return false;
  uint64_t spec = r.Varint();
  if (spec >= specs.size()) return false;
  a->spec = specs[spec];
  a->limits = DecodeJobLimits(r);
  a->at = Timestamp(r.Fixed64());
  a->slice = DecodeSlice(r);
  a->sample_bytes = r.Varint();
  a->partitions = static_cast<uint32_t>(r.Varint());
  a->splitters = DecodeStrings(r);
  bool sources = DecodeList(r, &a->sources, [](Reader& r, Source* source) {
    DecodeSourceTask(r, source);
    source->store = r.Id<StoreId>();
    source->attempt = r.Varint();
    return r.ok();
  });
  a->skip = DecodeStrings(r);
  return sources && r.ok();
}

}  // namespace

std::string Encode(const Poll& poll) {
  std::string out;
  Writer w(&out);
  w.Byte(kRecordFormat);
  w.Varint(poll.store);
  w.Fixed64(poll.incarnation);
  w.Varint(poll.number);
  w.Varint(poll.slots);
  EncodeList(w, poll.running, [](Writer& w, const RunningAttempt& running) {
    EncodeAttempt(w, running.id);
    w.Varint(running.bytes_done);
  });
  EncodeList(w, poll.finished, EncodeResult);
  EncodeList(w, poll.jobs, [](Writer& w, JobId job) { w.Varint(job); });
  w.Byte(poll.files.has_value() ? 1 : 0);
  if (poll.files) EncodeList(w, *poll.files, EncodeAttempt);
  EncodeList(w, poll.marks, EncodeMark);
  return out;
}

absl::StatusOr<Poll> DecodePoll(std::string_view bytes) {
  Reader r(bytes);
  Poll poll;
  uint8_t format = r.Byte();
  poll.store = r.Id<StoreId>();
  poll.incarnation = r.Fixed64();
  poll.number = r.Varint();
  poll.slots = static_cast<uint32_t>(r.Varint());
  bool fine = DecodeList(r, &poll.running, [](Reader& r, RunningAttempt* running) {
    if (!DecodeAttempt(r, &running->id)) return false;
    running->bytes_done = r.Varint();
    return r.ok();
  });
  fine = fine && DecodeList(r, &poll.finished, DecodeAttemptResult);
  fine = fine && DecodeList(r, &poll.jobs, [](Reader& r, JobId* job) {
           *job = r.Id<JobId>();
           return r.ok();
         });
  if (fine && r.Byte() != 0) fine = DecodeList(r, &poll.files.emplace(), DecodeAttempt);
  fine = fine && DecodeList(r, &poll.marks, DecodeMark);
  if (!fine || format != kRecordFormat || !r.Done())
    return absl::InvalidArgumentError("a store's job poll is malformed");
  return poll;
}

std::string Encode(const PollAnswer& answer) {
  Specs specs;
  for (const Assignment& a : answer.start) {
    if (std::find(specs.begin(), specs.end(), a.spec) == specs.end()) specs.push_back(a.spec);
  }
  std::string out;
  Writer w(&out);
  w.Byte(kRecordFormat);
  w.Varint(answer.term);
  w.Varint(answer.number);
  w.Byte(answer.tell_files ? 1 : 0);
  EncodeList(w, specs, [](Writer& w, const auto& spec) { EncodeSpec(w, *spec); });
  EncodeList(w, answer.start,
             [&specs](Writer& w, const Assignment& a) { EncodeAssignment(w, specs, a); });
  EncodeList(w, answer.cancel, EncodeAttempt);
  EncodeList(w, answer.settled, EncodeAttempt);
  EncodeList(w, answer.drop, [](Writer& w, const Drop& drop) {
    w.Varint(drop.job);
    EncodeList(w, drop.keep, EncodeAttempt);
  });
  EncodeList(w, answer.marks, EncodeMark);
  return out;
}

absl::StatusOr<PollAnswer> DecodePollAnswer(std::string_view bytes) {
  Reader r(bytes);
  PollAnswer answer;
  uint8_t format = r.Byte();
  answer.term = r.Varint();
  answer.number = r.Varint();
  answer.tell_files = r.Byte() != 0;
  Specs specs;
  bool fine = DecodeList(r, &specs, [](Reader& r, auto* spec) {
    auto decoded = std::make_shared<JobSpec>();
    bool whole = DecodeSpec(r, decoded.get());
    *spec = std::move(decoded);
    return whole;
  });
  fine = fine && DecodeList(r, &answer.start, [&specs](Reader& r, Assignment* a) {
           return DecodeAssignment(r, specs, a);
         });
  fine = fine && DecodeList(r, &answer.cancel, DecodeAttempt);
  fine = fine && DecodeList(r, &answer.settled, DecodeAttempt);
  fine = fine && DecodeList(r, &answer.drop, [](Reader& r, Drop* drop) {
           drop->job = r.Id<JobId>();
           return DecodeList(r, &drop->keep, DecodeAttempt);
         });
  fine = fine && DecodeList(r, &answer.marks, DecodeMark);
  if (!fine || format != kRecordFormat || !r.Done())
    return absl::InvalidArgumentError("the job coordinator's response is malformed");
  return answer;
}

}  // namespace kvd::jobs
