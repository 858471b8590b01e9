// A coordinator whose clock, log and stores are driven by the test.
#pragma once

#include "gtest/gtest.h"
#include "mapreduce/coordinator/coordinator.h"
#include "tests/mapreduce/coordinator/lone_jobs.h"

namespace kvd::jobs {

// Answers at once when it is let.
class TestPort : public Port {
 public:
  void Now(const JobSpec&, Done<Timestamp> done) override {
    calls.push_back([done] { done(Timestamp()); });
  }
  void Cut(const JobKey&, const JobSpec&, Timestamp, Done<std::vector<Slice>> done) override {
    std::vector<Slice> slices;
    slices.reserve(maps);
    for (int i = 0; i < maps; ++i) {
      std::string end = i + 1 == maps ? "l" : "k" + std::to_string(i + 1);
      slices.push_back({{i == 0 ? "k" : "k" + std::to_string(i), end}, 100});
    }
    calls.push_back([done, slices] { done(slices); });
  }
  void PlanQuery(const JobKey&, const JobSpec&, Timestamp, Done<QueryPlan> done) override {
    calls.push_back([done, answer = plan] { done(answer); });
  }
  void Changed(const JobSpec&, std::vector<KeyRange>, Timestamp, Timestamp,
               Done<std::vector<uint32_t>>) override {
    ADD_FAILURE() << "no job of these tests is standing";
  }
  std::vector<StoreId> Holders(const Slice& slice) override {
    if (holders) return holders(slice);
    return {StoreId(slice.range.start == "k" ? 1 : 2)};
  }
  void Stage(const JobKey&, const JobSpec& spec, const std::vector<Winner>&,
             Done<Staged> done) override {
    absl::StatusOr<Staged> answer = staged;
    if (answer.ok() && spec.output.kind != OutputKind::kInline) answer->to_files.clear();
    calls.push_back([answer, done] { done(answer); });
  }
  void Publish(const JobKey&, const JobSpec&, Timestamp, Done<Nothing> done) override {
    calls.push_back([done] { done(Nothing()); });
  }
  void Sweep(const JobKey&, const JobSpec&, bool, Done<Nothing> done) override {
    calls.push_back([done] { done(Nothing()); });
  }

  int maps = 2;
  std::function<std::vector<StoreId>(const Slice&)> holders;
  QueryPlan plan;
  absl::StatusOr<Staged> staged = Staged();
  std::vector<std::function<void()>> calls;
};

class TestCatalog : public FunctionCatalog {
 public:
  absl::Status Check(Role, const Code& code) const override {
    if (code.text == "words") return absl::OkStatus();
    return absl::NotFoundError("map: there is no built-in function " + code.text);
  }
};

class CoordinatorTest : public testing::Test {
 protected:
  // Another leader, of the same state.
  void Lead() {
    coordinator_ = std::make_unique<Coordinator>(
        ++term_, now_, &jobs_.state(), &port_,
        [this](const Command& command, const std::function<void(absl::StatusOr<Result>)>& done) {
          port_.calls.push_back([this, command, done] { done(jobs_.Apply(command)); });
        },
        &catalog_,
        [](const std::vector<std::string>&, uint32_t) { return std::vector<std::string>(); },
        CoordinatorOptions());
  }
  // So long, with all that was asked for answered.
  void Pass(Duration duration) {
    for (MonotonicTime end = now_ + duration; now_ < end;) {
      now_ += milliseconds(100);
      coordinator_->Tick(now_, jobs_.now());
      while (!port_.calls.empty()) {
        auto calls = std::move(port_.calls);
        port_.calls.clear();
        for (const auto& call : calls) call();
        coordinator_->Tick(now_, jobs_.now());
      }
    }
  }
  void Submit(uint32_t priority = 0, uint32_t reducers = 1) {
    JobSpec spec;
    spec.name = "j";
    spec.inputs = {{"k", "l"}};
    spec.map = {CodeKind::kBuiltin, "words", {}};
    spec.aggregator = Aggregator::kSum;
    spec.reducers = reducers;
    spec.priority = priority;
    spec.limits.bad_records = 1;
    coordinator_->Submit(spec, ++nonce_, [](const absl::StatusOr<JobId>& id) {
      EXPECT_TRUE(id.ok()) << id.status();
    });
  }
  void Set(const std::string& setting, uint64_t value) {
    Command set;
    set.kind = CommandKind::kSet;
    set.text = setting;
    set.value = value;
    EXPECT_TRUE(jobs_.Apply(set).ok());
  }
  // All its tasks are done, and then what there is to do by itself.
  JobStatus WholeJob() {
    Lead();
    Submit();
    Pass(std::chrono::seconds(5));
    for (uint64_t store : {1, 2, 1}) {
      AttemptId id = Ask(store, 1).start.at(0).id;
      Ask(store, 0, {}, {DoneOf(id)});
      Pass(milliseconds(200));
    }
    return *coordinator_->Status(JobId(1), now_);
  }
  PollAnswer Ask(uint64_t store, uint32_t slots, std::vector<RunningAttempt> running = {},
                 std::vector<AttemptResult> finished = {}) {
    Poll poll;
    poll.store = StoreId(store);
    poll.incarnation = 1 + restarts_[store];
    poll.number = ++number_;
    poll.slots = slots;
    poll.running = std::move(running);
    for (const AttemptResult& result : finished) files_.insert(result.id);
    poll.files.emplace(files_.begin(), files_.end());
    poll.finished = std::move(finished);
    poll.jobs = {JobId(1)};
    poll.marks = marks_;
    return coordinator_->OnPoll(poll, now_).value();
  }
  // The store's process crashed while it ran the attempt, and is back.
  AttemptResult CrashOf(uint64_t store, const AttemptId& id, Outcome outcome = Outcome::kCrashed) {
    ++restarts_[store];
    AttemptResult result;
    result.id = id;
    result.outcome = outcome;
    result.reason = "signal 6, Aborted";
    return result;
  }
  static AttemptResult DoneOf(const AttemptId& id) {
    AttemptResult result;
    result.id = id;
    result.outcome = Outcome::kDone;
    result.output.bytes = 40;
    return result;
  }

  LoneJobs jobs_;
  TestPort port_;
  TestCatalog catalog_;
  MonotonicTime now_{std::chrono::hours(1)};
  uint64_t term_ = 0, nonce_ = 0, number_ = 0;
  std::map<uint64_t, uint64_t> restarts_;
  std::set<AttemptId> files_;
  std::vector<ProgressMark> marks_;
  std::unique_ptr<Coordinator> coordinator_;
};

}  // namespace kvd::jobs
