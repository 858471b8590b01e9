// The polls, leases and results of a store's agent.
#include "mapreduce/coordinator/agent.h"

#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace kvd::jobs {
namespace {

using std::chrono::seconds;

class TestRunner : public Runner {
 public:
  void Start(const Assignment& a) override { started.push_back(a.id); }
  void Cancel(const AttemptId& id) override { cancelled.push_back(id); }
  void Drop(JobId, const std::vector<AttemptId>&) override {}
  std::vector<AttemptId> Files() const override { return {}; }
  std::vector<AttemptResult> Crashed() const override { return crashed; }
  void Settle(const AttemptId&) override { crashed.clear(); }
  std::vector<AttemptId> started, cancelled;
  std::vector<AttemptResult> crashed;
};

class AgentTest : public testing::Test {
 protected:
  void Answer(uint64_t term, const std::vector<AttemptId>& start = {}) {
    PollAnswer answer;
    answer.term = term;
    answer.number = polls_.back().number;
    for (const AttemptId& id : start) {
      answer.start.emplace_back();
      answer.start.back().id = id;
    }
    agent_.OnAnswer(answer, now_);
  }
  void Pass(Duration duration) {
    for (MonotonicTime end = now_ + duration; now_ < end;) {
      now_ += milliseconds(100);
      agent_.Tick(now_);
    }
  }

  const AttemptId id_{JobId(1), {Phase::kMap, 3}, 77};
  TestRunner runner_;
  std::vector<Poll> polls_;
  MonotonicTime now_{std::chrono::hours(1)};
  Agent agent_{StoreId(1), 1, &runner_, [this](const Poll& poll) { polls_.push_back(poll); },
               AgentOptions()};
};

TEST_F(AgentTest, AnAttemptThatNobodyKnowsOfAnyMoreEndsAfterALease) {
  Pass(milliseconds(100));
  Answer(1, {id_});
  EXPECT_EQ(runner_.started.size(), 1u);
  Pass(milliseconds(4'900));
  EXPECT_TRUE(runner_.cancelled.empty());
  Pass(milliseconds(200));
  EXPECT_EQ(runner_.cancelled, std::vector<AttemptId>{id_});
  EXPECT_TRUE(agent_.running().empty());
}

TEST_F(AgentTest, AResultIsToldUntilItIsSettledAndAtOnceFirst) {
  Pass(milliseconds(100));
  Answer(1, {id_});
  size_t before = polls_.size();
  AttemptResult result;
  result.id = id_;
  agent_.OnFinished(result, now_);
  ASSERT_EQ(polls_.size(), before + 1);
  EXPECT_EQ(polls_.back().finished.size(), 1u);
  Answer(1);
  Pass(seconds(1));
  EXPECT_EQ(polls_.back().finished.size(), 1u);
  PollAnswer answer;
  answer.term = 1;
  answer.number = polls_.back().number;
  answer.settled = {id_};
  agent_.OnAnswer(answer, now_);
  Pass(seconds(1));
  EXPECT_TRUE(polls_.back().finished.empty());
}

// An older coordinator could not read them, and would refuse all that the store says.
TEST_F(AgentTest, CrashesAreToldFromVersionTwoOn) {
  runner_.crashed.emplace_back();
  runner_.crashed[0].id = id_;
  runner_.crashed[0].outcome = Outcome::kCrashed;
  Pass(seconds(5));
  EXPECT_TRUE(polls_.empty()) << "a poll without them says that nothing crashed";
  agent_.SetClusterVersion(1);
  Pass(seconds(1));
  ASSERT_FALSE(polls_.empty());
  EXPECT_TRUE(polls_.back().finished.empty());
  agent_.SetClusterVersion(2);
  Pass(seconds(3));
  ASSERT_EQ(polls_.back().finished.size(), 1u);
  PollAnswer answer;
  answer.term = 1;
  answer.number = polls_.back().number;
  answer.settled = {id_};
  agent_.OnAnswer(answer, now_);
  EXPECT_TRUE(runner_.crashed.empty());
  EXPECT_TRUE(agent_.finished().empty());
}

// Samples may be megabytes each, and a message has an end.
TEST_F(AgentTest, ManyLargeResultsAreToldOneAfterTheOther) {
  Pass(milliseconds(100));
  std::vector<AttemptId> ids;
  for (uint32_t task = 0; task < 20; ++task) ids.push_back({JobId(1), {Phase::kSample, task}, 1});
  Answer(1, ids);
  for (const AttemptId& id : ids) {
    AttemptResult result;
    result.id = id;
    result.sample.assign(2'000, {0, std::string(1'000, 'k')});
    agent_.OnFinished(result, now_);
  }
  size_t told = 0;
  for (int polls = 0; !agent_.finished().empty(); ++polls) {
    ASSERT_LT(polls, 10);
    PollAnswer answer;
    answer.term = 1;
    answer.number = polls_.back().number;
    EXPECT_LE(polls_.back().finished.size(), 5u);
    EXPECT_EQ(polls_.back().finished.size() + polls_.back().running.size(), ids.size() - told);
    for (const AttemptResult& result : polls_.back().finished) answer.settled.push_back(result.id);
    told += answer.settled.size();
    agent_.OnAnswer(answer, now_);
  }
  EXPECT_EQ(told, ids.size());
}

TEST_F(AgentTest, AnswersOfFormerLeadersAndToFormerPollsAreNotHeard) {
  Pass(milliseconds(100));
  Answer(5);
  Pass(seconds(1));
  Answer(4, {id_});
  EXPECT_TRUE(runner_.started.empty());
  uint64_t old = polls_.back().number;
  Pass(milliseconds(2'100));
  ASSERT_GT(polls_.back().number, old);
  PollAnswer late;
  late.term = 5;
  late.number = old;
  late.start.emplace_back();
  agent_.OnAnswer(late, now_);
  EXPECT_TRUE(runner_.started.empty());
}

}  // namespace
}  // namespace kvd::jobs
