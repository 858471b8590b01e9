#include "tests/mapreduce/coordinator/world_port.h"

#include "tests/mapreduce/coordinator/model_query.h"

namespace kvd::jobs {

template <class T>
void JobsWorld::WorldPort::Call(Done<T> done, std::function<absl::StatusOr<T>()> far_end) {
  auto answered = std::make_shared<bool>(false);
  auto answer = [answered, done](absl::StatusOr<T> with) {
    if (*answered) return;
    *answered = true;
    done(std::move(with));
  };
  world_->Carry([world = world_, answer, far_end] {
    absl::StatusOr<T> result = far_end();
    world->Carry([answer, result] { answer(result); });
  });
  world_->scheduler_.After(milliseconds(3'000),
                           [answer] { answer(absl::UnavailableError("no answer")); });
}

void JobsWorld::WorldPort::Now(const JobSpec&, Done<Timestamp> done) {
  Call<Timestamp>(std::move(done),
                  [this]() -> absl::StatusOr<Timestamp> { return world_->data_clock_; });
}

void JobsWorld::WorldPort::CutRange(const KeyRange& range, Timestamp at, size_t rows,
                                    std::vector<Slice>* slices) const {
  Slice slice;
  slice.range.start = range.start;
  size_t in_slice = 0;
  for (const auto& [key, value] : world_->data_.Read(range, at)) {
    if (in_slice++ == rows) {
      slice.range.end = key;
      slices->push_back(slice);
      slice = {{key, ""}, 0};
      in_slice = 1;
    }
    slice.bytes += key.size() + value.size();
  }
  slice.range.end = range.end;
  slices->push_back(slice);
}

void JobsWorld::WorldPort::PinInput(JobId job, const JobSpec& spec, Timestamp at) {
  world_->data_clock_ = std::max(world_->data_clock_, at);
  // A call can arrive late. The history that a job has read may be gone once it is being published.
  const Entry* entry = world_->state().Find(job);
  if (entry == nullptr || IsOver(entry->job.state) || entry->job.standing.runs != 0) return;
  if (entry->job.state == JobState::kPublishing && !entry->spec->standing) return;
  Pairs all;
  for (const KeyRange& input : SortedInputs(spec)) {
    Pairs records = world_->data_.Read(input, at);
    all.insert(all.end(), records.begin(), records.end());
  }
  auto [it, fresh] = world_->inputs_.emplace(job, all);
  if (!fresh && it->second != all) world_->Fail("the input at one timestamp has changed");
}

// Cuts the input into slices of a random number of rows.
void JobsWorld::WorldPort::Cut(const JobKey& key, const JobSpec& spec, Timestamp at,
                               Done<std::vector<Slice>> done) {
  Call<std::vector<Slice>>(std::move(done), [this, job = key.id, spec, at] {
    PinInput(job, spec, at);
    std::vector<Slice> slices;
    size_t rows = world_->random_.Between(3, 30);
    for (const KeyRange& input : SortedInputs(spec)) CutRange(input, at, rows, &slices);
    return slices;
  });
}

// Each call gives other numbers of tasks, as the estimates of two leaders may differ.
void JobsWorld::WorldPort::PlanQuery(const JobKey& key, const JobSpec& spec, Timestamp at,
                                     Done<QueryPlan> done) {
  Call<QueryPlan>(std::move(done), [this, job = key.id, spec, at] {
    PinInput(job, spec, at);
    QueryPlan plan{ModelGraph(spec), {}};
    for (jobs::Stage& stage : plan.graph.stages) {
      size_t before = plan.slices.size();
      if (stage.scan) CutRange(*stage.scan, at, world_->random_.Between(10, 40), &plan.slices);
      stage.tasks = static_cast<uint32_t>(stage.scan ? plan.slices.size() - before
                                                     : world_->random_.Between(1, 4));
    }
    return plan;
  });
}

void JobsWorld::WorldPort::Changed(const JobSpec&, std::vector<KeyRange> slices, Timestamp since,
                                   Timestamp at, Done<std::vector<uint32_t>> done) {
  Call<std::vector<uint32_t>>(std::move(done), [=, this] {
    world_->data_clock_ = std::max(world_->data_clock_, at);
    std::vector<uint32_t> changed;
    for (uint32_t i = 0; i < slices.size(); ++i) {
      if (world_->data_.Read(slices[i], since) != world_->data_.Read(slices[i], at))
        changed.push_back(i);
    }
    return changed;
  });
}

std::vector<StoreId> JobsWorld::WorldPort::Holders(const Slice& slice) {
  auto it = world_->shards_.upper_bound(slice.range.start);
  const std::set<StoreId>& holders = std::prev(it)->second;
  return {holders.begin(), holders.end()};
}

absl::StatusOr<Staged> JobsWorld::WorldPort::StageNow(const JobKey& key, const JobSpec& spec,
                                                      const std::vector<Winner>& winners) {
  const JobId job = key.id;
  if (world_->swept_.contains(job) && key.submitted <= world_->swept_.at(job)) {
    return absl::FailedPreconditionError("what was staged is swept already");
  }
  Staged staged;
  Pairs rows;
  for (const Winner& winner : winners) {
    const Store& store = world_->stores_[winner.store.value() - 1];
    if (!store.up || store.cut) return absl::UnavailableError("a winner's store is not there");
    auto file = store.files.find(winner.attempt);
    if (file == store.files.end() || file->second.damaged) {
      staged.lost.push_back(static_cast<uint32_t>(&winner - winners.data()));
      continue;
    }
    if (file->second.hash != winner.hash) world_->Fail("a winner's file is not what was logged");
    const Pairs& part = file->second.partitions[0];
    rows.insert(rows.end(), part.begin(), part.end());
  }
  if (!staged.lost.empty()) return staged;
  staged.at = world_->data_clock_;
  for (const auto& [key, value] : rows) {
    if (spec.output.kind == OutputKind::kInline) absl::StrAppend(&staged.result, key, value);
  }
  world_->staged_[job] = std::move(rows);
  return staged;
}

void JobsWorld::WorldPort::Stage(const JobKey& job, const JobSpec& spec,
                                 const std::vector<Winner>& winners, Done<Staged> done) {
  Call<Staged>(std::move(done), [this, job, spec, winners]() -> absl::StatusOr<Staged> {
    if (world_->IsEarlierRun(job)) return absl::FailedPreconditionError("the run is over");
    return StageNow(job, spec, winners);
  });
}

void JobsWorld::WorldPort::Publish(const JobKey& key, const JobSpec&, Timestamp at,
                                   Done<Nothing> done) {
  Call<Nothing>(std::move(done), [this, key, job = key.id, at]() -> absl::StatusOr<Nothing> {
    if (world_->IsEarlierRun(key)) return Nothing();
    const Entry* entry = world_->state().Find(job);
    // All leaders must publish at the same time.
    auto [known, fresh] = world_->shown_at_.emplace(job, at);
    if (known->second != at) world_->Fail("output is shown at two times");
    // A late message may come after the job is over.
    if (entry != nullptr && entry->job.state < JobState::kPublishing) {
      world_->Fail("output is shown before it is decided");
    }
    auto it = world_->staged_.find(job);
    if (it == world_->staged_.end()) {
      bool shown = world_->shown_.count(job) != 0;
      if (!shown) world_->Fail("what is published was never staged");
      return Nothing();
    }
    world_->shown_.emplace(job, it->second);
    world_->staged_.erase(it);
    return Nothing();
  });
}

void JobsWorld::WorldPort::Sweep(const JobKey& key, const JobSpec&, bool published,
                                 Done<Nothing> done) {
  Call<Nothing>(std::move(done), [this, key, job = key.id, published]() -> absl::StatusOr<Nothing> {
    world_->swept_[job] = std::max(world_->swept_[job], key.submitted);
    if (world_->IsEarlierRun(key)) return Nothing();
    world_->staged_.erase(job);
    if (published != (world_->shown_.count(job) != 0)) {
      world_->Fail("swept as published and was not, or the other way round");
    }
    return Nothing();
  });
}

void JobsWorld::WorldRunner::Start(const Assignment& assignment) {
  ++world_->report_.attempts;
  uint64_t token = next_token_++;
  active_[assignment.id] = token;
  int steps = static_cast<int>(world_->random_.Between(1, 4));
  double pace = world_->stores_[store_].pace;
  double ms = static_cast<double>(world_->random_.Between(50, 500)) / pace;
  auto each = std::chrono::duration_cast<Duration>(std::chrono::duration<double, std::milli>(ms));
  Step(assignment, token, 0, steps, each);
}

void JobsWorld::WorldRunner::Step(const Assignment& a, uint64_t token, int step, int steps,
                                  Duration each) {
  world_->scheduler_.After(each, [this, a, token, step, steps, each, alive = alive_] {
    if (!*alive) return;
    auto it = active_.find(a.id);
    if (it == active_.end() || it->second != token) return;
    Store& store = world_->stores_[store_];
    if (step < steps) {
      uint64_t whole = a.id.task.phase == Phase::kReduce ? 200 : a.slice.bytes;
      store.agent->OnProgress(a.id,
                              whole * static_cast<uint64_t>(step) / static_cast<uint64_t>(steps));
      return Step(a, token, step + 1, steps, each);
    }
    if (Crashes(a)) {
      std::vector<AttemptId> running;
      for (const auto& [id, token] : active_) running.push_back(id);
      return world_->CrashStore(store_, a.id, running);
    }
    active_.erase(it);
    store.agent->OnFinished(Compute(a), world_->scheduler_.now());
  });
}

bool JobsWorld::WorldRunner::Crashes(const Assignment& a) const {
  if (a.id.task.phase == Phase::kReduce) return false;
  Pairs records = world_->data_.Read(a.slice.range, a.at);
  return std::any_of(records.begin(), records.end(),
                     [](const auto& record) { return IsCrashing(record.second); });
}

std::vector<AttemptResult> JobsWorld::WorldRunner::Crashed() const {
  std::vector<AttemptResult> out;
  for (const auto& [id, result] : world_->stores_[store_].crashed) out.push_back(result);
  return out;
}

void JobsWorld::WorldRunner::Settle(const AttemptId& crashed) {
  world_->stores_[store_].crashed.erase(crashed);
}

void JobsWorld::WorldRunner::Cancel(const AttemptId& attempt) { active_.erase(attempt); }

void JobsWorld::WorldRunner::Drop(JobId job, const std::vector<AttemptId>& keep) {
  auto& files = world_->stores_[store_].files;
  for (auto it = files.begin(); it != files.end();) {
    bool kept = std::find(keep.begin(), keep.end(), it->first) != keep.end();
    it = it->first.job == job && !kept ? files.erase(it) : std::next(it);
  }
}

std::vector<AttemptId> JobsWorld::WorldRunner::Files() const {
  std::vector<AttemptId> out;
  for (const auto& [id, file] : world_->stores_[store_].files) out.push_back(id);
  return out;
}

AttemptResult JobsWorld::WorldRunner::Compute(const Assignment& a) {
  AttemptResult result;
  result.id = a.id;
  result.outcome = Outcome::kDone;
  if (world_->faulting_ && world_->random_.Chance(world_->failing_)) {
    ++world_->report_.injected;
    ++world_->injected_[{a.id.job, a.id.task}];
    result.outcome = Outcome::kFailed;
    result.reason = "injected";
  } else if (a.spec->query) {
    ComputeStage(a, &result);
  } else if (a.id.task.phase == Phase::kReduce) {
    ComputeReduce(a, &result);
  } else {
    ComputeMap(a, &result);
  }
  return result;
}

std::optional<Pairs> JobsWorld::WorldRunner::ReadSlice(const Assignment& a, AttemptResult* result) {
  if (a.at >= world_->data_.safe_point()) return world_->data_.Read(a.slice.range, a.at);
  const Entry* entry = world_->state().Find(a.id.job);
  // Attempts of a job that is being published are not needed.
  if (entry != nullptr && entry->job.state == JobState::kRunning && a.at == entry->job.pin)
    world_->Fail(ToString(a.id) + " reads history that is gone");
  result->outcome = Outcome::kFailed;
  result->reason = "history is gone";
  return std::nullopt;
}

void JobsWorld::WorldRunner::ComputeMap(const Assignment& a, AttemptResult* result) {
  std::optional<Pairs> read = ReadSlice(a, result);
  if (!read) return;
  const Pairs& records = *read;
  if (a.id.task.phase == Phase::kSample) {
    auto sample = RunSample(*a.spec, records, a.skip, &result->bad);
    if (sample) result->sample = *std::move(sample);
    if (!sample) result->outcome = Outcome::kBadRecord;
    return;
  }
  auto file = RunMap(*a.spec, records, a.partitions, a.splitters, a.skip, &result->bad);
  if (!file) {
    result->outcome = Outcome::kBadRecord;
    return;
  }
  result->output.skipped = static_cast<uint32_t>(a.skip.size());
  // The slice has grown: the next run cuts the input anew.
  if (a.spec->standing && world_->random_.Chance(0.05)) file->counters["kvd.map_bytes"] = 1 << 30;
  Keep(a.id, *std::move(file), result);
}

const ModelFile* JobsWorld::WorldRunner::Fetch(const Assignment& a, const Source& source,
                                               AttemptResult* result) {
  const Store& from = world_->stores_[source.store.value() - 1];
  bool own = source.store == world_->stores_[store_].id;
  bool there = own || (from.up && !from.cut && !world_->stores_[store_].cut);
  auto file = from.files.find({a.id.job, source.task(), source.attempt});
  if (there && file != from.files.end() && !file->second.damaged) return &file->second;
  world_->report_.fetch_failures += result->lost.empty();
  result->lost.push_back({source.number, source.attempt, there, source.phase});
  result->outcome = Outcome::kFetchFailed;
  result->reason = "maps' outputs can't be read";
  return nullptr;
}

void JobsWorld::WorldRunner::ComputeReduce(const Assignment& a, AttemptResult* result) {
  std::vector<const Pairs*> sources;
  for (const Source& source : a.sources) {
    if (const ModelFile* file = Fetch(a, source, result))
      sources.push_back(&file->partitions[a.id.task.number]);
  }
  if (result->lost.empty()) Keep(a.id, RunReduce(*a.spec, sources), result);
}

void JobsWorld::WorldRunner::Keep(const AttemptId& id, ModelFile file, AttemptResult* result) {
  result->output.hash = file.hash;
  result->output.bytes = file.bytes;
  result->output.records = file.records;
  result->output.counters = file.counters;
  world_->stores_[store_].files[id] = std::move(file);
}

}  // namespace kvd::jobs
