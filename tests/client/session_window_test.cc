// A burst of calls waits in the client: in order, and as long as the store answers earlier ones.
#include <algorithm>
#include <deque>
#include <map>

#include "client/lib/session/session.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "proto/network/queue_progress.h"
#include "proto/types/error.h"
#include "tests/client/manual_loop.h"

namespace kvd::client {
namespace {

using testing::HasSubstr;

// One store, which answers when it is told to, or loses what it was sent.
class Store : public Network {
 public:
  explicit Store(ManualLoop* loop) : loop_(loop) {}
  void Call(const std::string&, RequestItem item, Duration timeout,
            std::function<void(absl::StatusOr<ResponseItem>)> done) override {
    if (item.has_locate()) return;
    timeouts_.push_back(loop_->After(timeout, [this, id = item.id()] { Lose(id); }));
    asked_.push_back({std::move(item), std::move(done)});
    most_ = std::max(most_, asked_.size());
    ++calls_;
  }
  // The oldest; its key.
  std::string Answer() {
    Asked one = std::move(asked_.front());
    asked_.pop_front();
    ResponseItem out;
    auto* header = one.item.has_put() ? out.mutable_write()->mutable_header()
                                      : out.mutable_get()->mutable_header();
    header->set_group_id(2);
    header->set_token(20);
    header->set_leader_address("store:1");
    std::string key = one.item.has_put() ? one.item.put().key() : one.item.get().key();
    one.done(std::move(out));
    loop_->RunPosted();
    return key;
  }
  size_t under_way() const { return asked_.size(); }
  size_t most() const { return most_; }
  size_t calls() const { return calls_; }

 private:
  struct Asked {
    RequestItem item;
    std::function<void(absl::StatusOr<ResponseItem>)> done;
  };
  void Lose(uint64_t id) {
    auto it = std::find_if(asked_.begin(), asked_.end(),
                           [id](const Asked& one) { return one.item.id() == id; });
    if (it == asked_.end()) return;
    auto done = std::move(it->done);
    asked_.erase(it);
    done(OutcomeUnknownError("did not answer in time"));
  }

  ManualLoop* const loop_;
  std::deque<Asked> asked_;
  std::vector<std::unique_ptr<Timer>> timeouts_;
  size_t most_ = 0;
  size_t calls_ = 0;
};

class SessionWindow : public testing::Test {
 protected:
  SessionWindow() : session_(&loop_, &store_, Options()) {
    // From now on its token is fresh, and the leader known.
    Get("first");
    store_.Answer();
    outcomes_.clear();
  }

  static SessionOptions Options() {
    SessionOptions options;
    options.addresses = {"store:1"};
    return options;
  }
  void Put(const std::string& key, size_t bytes = 10,
           Duration deadline = std::chrono::seconds(10)) {
    RequestItem item;
    item.mutable_put()->set_key(key);
    item.mutable_put()->set_value(std::string(bytes, 'v'));
    Submit(std::move(item), deadline);
  }
  void Get(const std::string& key) {
    RequestItem item;
    item.mutable_get()->set_key(key);
    Submit(std::move(item), std::chrono::seconds(10));
  }
  void Submit(RequestItem item, Duration deadline) {
    session_.Submit(std::move(item), loop_.Now() + deadline,
                    [this](const auto& answer) { outcomes_.push_back(answer.status()); });
  }
  size_t Succeeded() const {
    return static_cast<size_t>(std::count(outcomes_.begin(), outcomes_.end(), absl::OkStatus()));
  }

  ManualLoop loop_;
  Store store_{&loop_};
  std::vector<absl::Status> outcomes_;
  Session session_;
};

// The released client sent all at once, and again after 2 s, and again, until all had failed.
TEST_F(SessionWindow, ABurstIsSentInOrderAsFarAsThereIsRoom) {
  constexpr int kBurst = 60'000;
  for (int i = 0; i < kBurst; ++i) Put(std::to_string(i));
  EXPECT_EQ(store_.under_way(), SendWindow::kCallsAtFirst);
  for (int i = 0; i < kBurst; ++i) {
    ASSERT_EQ(store_.Answer(), std::to_string(i));
    // 8,000 a second: the last one was asked for 7.5 s ago.
    loop_.Elapse(std::chrono::microseconds(125));
  }
  EXPECT_EQ(Succeeded(), static_cast<size_t>(kBurst));
  EXPECT_LT(store_.most(), 5000u) << "what is answered in about half a second";
  EXPECT_EQ(store_.calls(), static_cast<size_t>(kBurst) + 1) << "none was sent twice";
}

TEST_F(SessionWindow, ACallsTimeBeginsWhenItIsSent) {
  constexpr int kBurst = 40'000;
  for (int i = 0; i < kBurst; ++i) Put(std::to_string(i), 10, std::chrono::seconds(1));
  for (int i = 0; i < kBurst; ++i) {
    ASSERT_EQ(store_.Answer(), std::to_string(i));
    // 4,000 a second: the last one has waited for 9 s before it was sent.
    loop_.Elapse(std::chrono::microseconds(250));
  }
  EXPECT_EQ(Succeeded(), static_cast<size_t>(kBurst));
}

TEST_F(SessionWindow, AWritesTokenIsNotFetchedBehindOtherCalls) {
  loop_.Elapse(std::chrono::minutes(2));
  for (size_t i = 0; i <= SendWindow::kCallsAtFirst; ++i) Get("read");
  Put("write");
  EXPECT_EQ(store_.under_way(), SendWindow::kCallsAtFirst + 1);
}

TEST_F(SessionWindow, ACallThatWasNeverSentSaysWhy) {
  for (size_t i = 0; i <= SendWindow::kCallsAtFirst; ++i) Put("a");
  Put("late", 10, milliseconds(100));
  loop_.Elapse(milliseconds(100));
  ASSERT_EQ(outcomes_.size(), 1u);
  EXPECT_TRUE(absl::IsDeadlineExceeded(outcomes_[0])) << outcomes_[0];
  EXPECT_THAT(std::string(outcomes_[0].message()), HasSubstr("at most 1024 can be in flight"));
  // The others go on, without it.
  for (size_t i = 0; i <= SendWindow::kCallsAtFirst; ++i) ASSERT_EQ(store_.Answer(), "a");
  EXPECT_EQ(store_.under_way(), 0u);
}

// The deadlines lie on both sides of the period for which new calls share a timer.
TEST_F(SessionWindow, EachUnansweredCallEndsAtItsOwnDeadline) {
  const std::vector<int> deadlines = {1, 99, 100, 101, 150, 199, 200, 201, 900};
  std::vector<MonotonicTime> due, ended(300 * deadlines.size() / 10);
  for (int now = 0; now < 300; now += 10) {
    for (int deadline : deadlines) {
      RequestItem item;
      item.mutable_get()->set_key("k");
      due.push_back(loop_.Now() + milliseconds(deadline));
      session_.Submit(std::move(item), due.back(),
                      [&, i = due.size() - 1](const auto&) { ended[i] = loop_.Now(); });
    }
    loop_.Elapse(milliseconds(10));
  }
  loop_.Elapse(milliseconds(900));
  EXPECT_EQ(ended, due);
}

TEST_F(SessionWindow, LargeValuesAreFewAtATime) {
  for (int i = 0; i < 10; ++i) Put("a", 3 << 20);
  EXPECT_EQ(store_.under_way(), 3u);
  for (int i = 0; i < 10; ++i) store_.Answer();
  EXPECT_EQ(Succeeded(), 10u);
}

TEST_F(SessionWindow, AStoreThatAnswersTooLateIsSentLess) {
  for (int i = 0; i < 3000; ++i) Put(std::to_string(i), 10, std::chrono::seconds(60));
  loop_.Elapse(milliseconds(2001));  // an attempt's time
  loop_.Elapse(milliseconds(500));
  EXPECT_EQ(store_.under_way(), SendWindow::kCallsAtFirst / 2);
  while (store_.under_way() > 0) store_.Answer();
  EXPECT_EQ(Succeeded(), 3000u);
}

TEST(SendWindow, RecoversFromAStallInFewRounds) {
  SendWindow window(std::chrono::seconds(2));
  MonotonicTime now;
  for (; window.calls_max() > SendWindow::kCallsMin; now += milliseconds(1))
    window.NoteTimeout(now, now);
  for (int round = 0; round < 6; ++round) {
    for (size_t calls = window.calls_max(); calls > 0; --calls) window.NoteAnswer(now, now);
  }
  EXPECT_EQ(window.calls_max(), SendWindow::kCallsAtFirst);
}

TEST(QueueProgress, OnlyResponsesToEarlierCallsCount) {
  Random random(1);
  QueueProgress progress;
  std::map<uint64_t, MonotonicTime> responses;
  MonotonicTime now;
  for (uint64_t oldest = 1; oldest < 300; ++oldest) {
    now += milliseconds(random.Below(2));
    uint64_t answered = oldest + random.Below(10);
    progress.NoteResponse(answered, responses[answered] = now);
    progress.ForgetBefore(oldest);
    uint64_t call = oldest + random.Below(12);
    MonotonicTime expected = kLongAgo;
    for (auto it = responses.begin(); it != responses.lower_bound(call); ++it)
      expected = std::max(expected, it->second);
    ASSERT_EQ(progress.AdvancedAt(call), expected);
  }
}

}  // namespace
}  // namespace kvd::client
