// The rules of admission, one at a time: turns, slots, memory and logins.
#include "gtest/gtest.h"
#include "server/admission/login_queue.h"
#include "server/admission/ticket.h"
#include "tests/sim/harness/scheduler.h"

namespace kvd::admission {
namespace {

constexpr size_t kMebibyte = 1 << 20;

class RequestQueueTest : public testing::Test {
 protected:
  void TearDown() override { queue_->Clear(); }

  // Clients with the same first letter belong to one user.
  TicketPtr TicketOf(const std::string& client) {
    return std::make_shared<Ticket>(queue_->Connect(OwnerKind::kUser, client.substr(0, 1), client));
  }
  // A request that takes the loop `micros`, and stays in flight.
  void Ask(const std::string& client, int micros = 10, size_t bytes = 1,
           WorkClass work = WorkClass::kRead) {
    TicketPtr ticket = TicketOf(client);
    ticket->Admit({work, 1, bytes}, [this, client, ticket, micros] {
      loop_.Skip(std::chrono::microseconds(micros));
      running_[client].push_back(ticket);
      started_ += client;
    });
  }
  void AskForMemory(const std::string& client, size_t bytes) {
    TicketPtr ticket = TicketOf(client);
    ticket->Admit({.memory = bytes}, [this, client, ticket, bytes] {
      ticket->ReleaseSlot(true);
      ticket->HoldResponse(bytes);
      running_[client].push_back(ticket);
      started_ += client;
    });
  }
  void Answer(const std::string& client) { running_[client].pop_back(); }
  // The clients that were served, in order.
  std::string Run(Duration pauses = milliseconds(20)) {
    do {
      while (queue_->ready()) queue_->RunOne();
      queue_->CheckState();
      scheduler_.RunUntil(scheduler_.now() + pauses);
    } while (queue_->ready());
    return std::exchange(started_, "");
  }
  void Elapse(int seconds) {
    scheduler_.RunUntil(scheduler_.now() + std::chrono::seconds(seconds));
  }

  sim::Scheduler scheduler_{1};
  sim::SimLoop loop_{&scheduler_, 1, 0};
  std::string disconnected_;
  std::shared_ptr<RequestQueue> queue_ = std::make_shared<RequestQueue>(
      &loop_,
      QueueOptions{.requests = 8,
                   .bytes_each = 100,
                   .requests_min = 2,
                   .working_bytes = 16 * kMebibyte,
                   .buffer_bytes = kMebibyte,
                   .disconnect = [this](const std::string& address) { disconnected_ = address; }});
  std::map<std::string, std::vector<TicketPtr>> running_;
  std::string started_;
};

TEST_F(RequestQueueTest, AConnectionHasNoMoreUnderWayThanIsLeftToIt) {
  for (int i = 0; i < 20; ++i) Ask("a");
  EXPECT_EQ(Run(), "aaaaaaaa");
  Answer("a");
  EXPECT_EQ(Run(), "a") << "one for each that is answered";
}

TEST_F(RequestQueueTest, AnotherConnectionIsServedAtOnce) {
  for (int i = 0; i < 20; ++i) Ask("a");
  EXPECT_EQ(Run(), "aaaaaaaa");
  Ask("b");
  EXPECT_EQ(Run(), "b");
  // Each of two owners may have four requests in flight.
  for (int i = 0; i < 4; ++i) Answer("a");
  EXPECT_EQ(Run(), "");
  Answer("a");
  EXPECT_EQ(Run(), "a");
  // The other one asks for nothing any more: the share grows with the next answer.
  Answer("b");
  Answer("a");
  EXPECT_EQ(Run(), "aaaaa");
}

TEST_F(RequestQueueTest, ConnectionsTakeTurns) {
  for (int i = 0; i < 4; ++i) Ask("a");
  for (int i = 0; i < 2; ++i) Ask("b");
  EXPECT_EQ(Run(), "ababaa");
}

TEST_F(RequestQueueTest, TurnsGoByTheTimeThatRequestsTake) {
  for (int i = 0; i < 2; ++i) Ask("a", 30);
  for (int i = 0; i < 4; ++i) Ask("b", 10);
  EXPECT_EQ(Run(), "abbbab");
}

TEST_F(RequestQueueTest, AnIdleConnectionSavesNoTimeUp) {
  Ask("b", 10);
  EXPECT_EQ(Run(), "b");
  Answer("b");
  for (int i = 0; i < 100; ++i) {
    Ask("a", 10);
    Run();
    Answer("a");
  }
  for (int i = 0; i < 4; ++i) Ask("a", 10);
  for (int i = 0; i < 4; ++i) Ask("b", 10);
  EXPECT_EQ(Run(), "babababa") << "b is first, by no more than a turn";
}

TEST_F(RequestQueueTest, BytesAreSharedToo) {
  for (int i = 0; i < 3; ++i) Ask("a", 10, 500);
  EXPECT_EQ(Run(), "aa");
  Ask("b", 10, 5000);
  EXPECT_EQ(Run(), "b") << "one always fits";
  Answer("a");
  EXPECT_EQ(Run(), "");
  Answer("a");
  EXPECT_EQ(Run(), "a");
}

TEST_F(RequestQueueTest, ManyOwnersHaveAFewEach) {
  for (char name = 'a'; name <= 'z'; ++name) {
    for (int k = 0; k < 3; ++k) Ask({name});
  }
  EXPECT_EQ(Run().size(), 2U * 26);
}

TEST_F(RequestQueueTest, MoreConnectionsGiveNoLargerShare) {
  for (int i = 0; i < 9; ++i) {
    for (const char* client : {"a1", "a2", "a3", "b"}) Ask(client);
  }
  EXPECT_EQ(Run(), "a1ba2ba3ba1b");
}

TEST_F(RequestQueueTest, ForwardedRequestsShareTheTimeButNotTheSlotsOfTheirOwner) {
  auto forwarded = [this](WorkClass work) {
    auto ticket =
        std::make_shared<Ticket>(queue_->ConnectForwarded(TicketOf("a")->owner().id, "a store"));
    ticket->Admit({work}, [this, ticket] {
      loop_.Skip(std::chrono::microseconds(10));
      started_ += "f";
    });
  };
  for (int i = 0; i < 40; ++i) {
    Ask("a", 10, 1, WorkClass::kContinuation);
    Ask("b", 10, 1, WorkClass::kContinuation);
    forwarded(WorkClass::kContinuation);
  }
  EXPECT_GE(std::ranges::count(Run().substr(0, 60), 'b'), 28);
  for (int i = 0; i < 20; ++i) Ask("a");
  EXPECT_EQ(Run(), "aaaaaaaa");
  forwarded(WorkClass::kRead);
  EXPECT_EQ(Run(), "f");
}

TEST_F(RequestQueueTest, RenewalsPassTheirOwnersRequestsUpToABound) {
  for (int i = 0; i < 20; ++i) Ask("a");
  Run();
  for (int i = 0; i < 300; ++i) Ask("a", 10, 1, WorkClass::kRenewal);
  EXPECT_EQ(Run().size(), 256U);
}

TEST_F(RequestQueueTest, AnOwnerLeavesMemoryForOthersAndTheOverdraftRotates) {
  for (int i = 0; i < 9; ++i) AskForMemory("a", 2 * kMebibyte);
  EXPECT_EQ(Run(), "aaaa") << "half of 12 MiB, and the overdraft";
  AskForMemory("b", 2 * kMebibyte);
  AskForMemory("c", 100 * kMebibyte);
  EXPECT_EQ(Run(), "b");
  Answer("a");
  EXPECT_EQ(Run(), "a");
  Answer("a");
  EXPECT_EQ(Run(), "c");
}

TEST_F(RequestQueueTest, ASlowReaderIsDisconnectedOnlyIfRequestsWaitForItsMemory) {
  AskForMemory("a", 20 * kMebibyte);
  Run();
  Elapse(100);
  EXPECT_EQ(disconnected_, "");
  AskForMemory("b", 20 * kMebibyte);
  Run();
  Elapse(2);
  EXPECT_EQ(disconnected_, "a");
}

TEST_F(RequestQueueTest, FullBuffersRefuseOnlyTheirOwner) {
  std::vector<TicketPtr> calls;
  while (calls.emplace_back(TicketOf("a"))->OpenCall({}).ok()) ASSERT_LT(calls.size(), 64U);
  EXPECT_TRUE(TicketOf("a")->OpenCall({WorkClass::kRenewal}).ok());
  EXPECT_TRUE(TicketOf("b")->OpenCall({.bytes = 16 * kMebibyte}).ok());
  calls.clear();
  EXPECT_TRUE(queue_->idle());
}

TEST_F(RequestQueueTest, RefusalsArePacedByTheirSizeUpToABound) {
  int refused = 0;
  for (int i = 0; i < 70; ++i) queue_->refusals().Add(2 * kMebibyte, [&] { ++refused; });
  EXPECT_EQ(std::exchange(refused, 0), 70 - 64);
  Elapse(1);
  EXPECT_EQ(refused, 9);
  Elapse(5);
  EXPECT_EQ(refused, 64);
}

TEST_F(RequestQueueTest, ARequestIsDroppedShortlyBeforeItsDeadline) {
  Ask("a", 900'000);
  Ask("a");
  Run();
  EXPECT_FALSE(running_["a"][0]->has_waited());
  EXPECT_TRUE(absl::IsDeadlineExceeded(running_["a"][1]->CheckDeadline(milliseconds(100))));
  EXPECT_TRUE(running_["a"][1]->CheckDeadline(milliseconds(900)).ok());
}

TEST_F(RequestQueueTest, AtTheEndEverythingRuns) {
  for (int i = 0; i < 20; ++i) Ask("a");
  for (int i = 0; i < 3; ++i) AskForMemory("b", 20 * kMebibyte);
  size_t before = Run().size();
  queue_->RunAll();
  EXPECT_EQ(before + started_.size(), 23U);
}

TEST_F(RequestQueueTest, WrongPasswordsDelayOnlyTheirUser) {
  LoginQueue logins(&loop_);
  std::map<absl::StatusCode, int> results;
  auto attempt = [&](const std::string& user, const std::string& password) {
    auto check = [this, user, password](const LoginQueue::Done& done) {
      started_ += user;
      scheduler_.After(milliseconds(100), [=] {
        done(password == "right" ? absl::OkStatus() : absl::UnauthenticatedError(""));
      });
    };
    logins.Add({"host", user, password, check},
               [&](const absl::Status& s) { ++results[s.code()]; });
  };
  for (int i = 0; i < 40; ++i) attempt("a", std::to_string(i));
  for (int i = 0; i < 40; ++i) attempt("b", "right");
  Elapse(10);
  EXPECT_EQ(started_, "abaaaaaaaa");
  EXPECT_EQ(results[absl::StatusCode::kOk], 40);
  EXPECT_EQ(
      results[absl::StatusCode::kUnauthenticated] + results[absl::StatusCode::kResourceExhausted],
      40);
}

TEST_F(RequestQueueTest, IdenticalLoginsJoinASlowCheck) {
  LoginQueue logins(&loop_);
  std::map<absl::StatusCode, int> results;
  auto attempt = [&](const std::string& user, const std::string& digest) {
    auto check = [this, user](const LoginQueue::Done& done) {
      started_ += user;
      scheduler_.After(2 * LoginQueue::kWaitMax, [=] { done(absl::OkStatus()); });
    };
    logins.Add({"host", user, digest, check}, [&](const absl::Status& s) { ++results[s.code()]; });
  };
  for (int i = 0; i < 40; ++i) attempt("a", "right");
  attempt("a", "other");
  attempt("b", "right");
  Elapse(60);
  EXPECT_EQ(started_, "a");
  EXPECT_EQ(results[absl::StatusCode::kOk], 40);
  EXPECT_EQ(results[absl::StatusCode::kResourceExhausted], 2);
}

std::vector<Holdings::Hold> TakeAll(Holdings& holdings, Held kind, const std::string& holder,
                                    uint64_t size = 1) {
  std::vector<Holdings::Hold> holds;
  while (auto hold = holdings.Take(kind, holder, size).value_or(nullptr)) holds.push_back(hold);
  return holds;
}

TEST(Holdings, EachHolderLeavesRoomForTheNext) {
  auto holdings = std::make_shared<Holdings>(Holdings::Capacities{.streams = 1'600});
  auto first = TakeAll(*holdings, Held::kStreams, "user:a");
  EXPECT_EQ(first.size(), 1'200);
  EXPECT_EQ(holdings->Take(Held::kStreams, "user:a").status().message(),
            "user:a has reached its limit on streams, which is 1200 (see kvctl top)");
  EXPECT_TRUE(holdings->Take(Held::kRequestStreams, "user:a").ok());
  const auto second = TakeAll(*holdings, Held::kStreams, "user:b");
  EXPECT_EQ(second.size(), 300);
  first.clear();
  EXPECT_EQ(TakeAll(*holdings, Held::kStreams, "user:c").size(), 975);
  ASSERT_EQ(holdings->List().size(), 1);
  EXPECT_EQ(holdings->List()[0].limit, 1'200);
}

TEST(Holdings, LargerObjectsHaveALowerLimit) {
  auto holdings = std::make_shared<Holdings>(Holdings::Capacities{.watch_bytes = 400'000});
  EXPECT_EQ(TakeAll(*holdings, Held::kWatches, "a", 1'000).size(), 300);
  EXPECT_EQ(TakeAll(*holdings, Held::kWatches, "a", 10'000).size(), 30);
  EXPECT_EQ(TakeAll(*holdings, Held::kWatches, "a", 1'000'000).size(), 16);
}

TEST_F(RequestQueueTest, AnOwnerWithABacklogPausesOnlyOnASharedLoop) {
  auto ask = [this](const std::string& client, int count, int micros) {
    for (int i = 0; i < count; ++i) Ask(client, micros, 1, WorkClass::kContinuation);
  };
  ask("a", 3, 3'000);
  EXPECT_EQ(Run(Duration::zero()), "aaa");
  ask("b", 1, 10);
  ask("a", 3, 3'000);
  EXPECT_EQ(Run(Duration::zero()), "ba");
  ask("b", 1, 10);
  EXPECT_EQ(Run(), "baa");
}

TEST_F(RequestQueueTest, LargeResponsesOfStreamsWaitForThePauseOnASharedLoop) {
  TicketPtr stream = TicketOf("a");
  auto send = [&] {
    stream->AddUnsent(kMebibyte);
    stream->ReturnUnsent(kMebibyte);
  };
  send();
  EXPECT_TRUE(stream->HasStreamRoom(kMebibyte));
  Ask("b");
  EXPECT_EQ(Run(Duration::zero()), "b");
  send();
  EXPECT_FALSE(stream->HasStreamRoom(kMebibyte));
  EXPECT_TRUE(stream->HasStreamRoom(100));
  for (int i = 0; i < 3; ++i) stream->AwaitStreamRoom([this] { started_ += "a"; });
  EXPECT_EQ(Run(Duration::zero()), "");
  EXPECT_EQ(Run(), "a");
  EXPECT_TRUE(stream->HasStreamRoom(kMebibyte));
}

TEST_F(RequestQueueTest, OwnersWithEqualLoadsDoNotPause) {
  for (int round = 0; round < 2; ++round) {
    for (int i = 0; i < 20; ++i) Ask(i % 2 == 0 ? "a" : "b", 500, 1, WorkClass::kContinuation);
    EXPECT_EQ(Run(round == 0 ? milliseconds(5) : Duration::zero()).size(), 20u);
  }
}

TEST_F(RequestQueueTest, AWriteThatHasWaitedForMemoryTakesASlot) {
  for (int i = 0; i < 2; ++i) AskForMemory("a", 6 * kMebibyte);
  EXPECT_EQ(Run(), "aa");
  TicketPtr write = TicketOf("a");
  write->Admit(WriteCost(1, kMebibyte), [this] { started_ += "w"; });
  EXPECT_EQ(Run(), "");
  running_.clear();
  EXPECT_EQ(Run(), "w");
  EXPECT_EQ(write->owner().running_bytes, kMebibyte);
}

TEST(PausesTest, ABatchKeepsItsOwnerPresentOnASlowLoop) {
  Pauses pauses;
  Pauses::Account light, busy;
  const MonotonicTime start;
  pauses.EndTurn({.owner = 1, .began = start, .took = milliseconds(5)}, &busy);
  pauses.EndTurn({.owner = 2, .began = start, .requests = 10}, &light);
  EXPECT_TRUE(pauses.IsShared(1, busy, start + milliseconds(90)));
  EXPECT_FALSE(pauses.IsShared(2, light, start + milliseconds(90)));
  EXPECT_FALSE(pauses.IsShared(1, busy, start + milliseconds(110)));
}

TEST(WriteWindowTest, TheLatencyBehindLargeWritesIsNotTakenForTheUnloadedOne) {
  WriteWindow window;
  const WriteWindow::Sample light{1, 1, 1, milliseconds(200)};
  window.Adjust(std::vector<WriteWindow::Sample>{light, {.peak = 1000}});
  window.Adjust(std::vector<WriteWindow::Sample>{light, {1000, 250, 1, milliseconds(200)}});
  EXPECT_EQ(window.limit(), WriteWindow::kLimitMin);
}

}  // namespace
}  // namespace kvd::admission
