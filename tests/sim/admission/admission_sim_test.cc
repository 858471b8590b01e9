// Admission in front of a modelled server, under seeded workloads that never pause.
#include "gtest/gtest.h"
#include "server/admission/ticket.h"
#include "tests/sim/harness/scheduler.h"

namespace kvd::admission {
namespace {

using std::chrono::microseconds;
using std::chrono::seconds;

class ModelServer {
 public:
  static constexpr size_t kPoolBytes = 32 << 20, kResponseBytesMax = 40 << 20;

  explicit ModelServer(uint64_t seed, Duration round_trip = milliseconds(1))
      : scheduler(seed), round_trip_(round_trip) {
    queue->set_on_ready([this] {
      loop_.Post([this] {
        if (queue->ready()) queue->RunOne();
        queue->CheckState();
      });
    });
  }
  ~ModelServer() { queue->Clear(); }

  void Elapse(Duration time) { scheduler.RunUntil(scheduler.now() + time); }

  // Writes are applied in order, 20,000 a second, and then take a round trip.
  void Write(const std::string& user, int in_flight, bool forwarded = false) {
    for (int i = 0; i < in_flight && !stopping; ++i) {
      TicketPtr ticket = Open(user);
      if (forwarded)
        ticket = std::make_shared<Ticket>(queue->ConnectForwarded(ticket->owner().id, "a store"));
      ticket->Admit(WriteCost(1, 100), [=, this] {
        applied_until_ = std::max(applied_until_, scheduler.now()) + microseconds(50);
        scheduler.At(applied_until_ + round_trip_, [=, this] {
          ticket->ReleaseSlot(true);
          ++completed[user];
          scheduler.After(microseconds(500), [=, this] { Write(user, 1, forwarded); });
        });
      });
    }
  }

  // One request of a random class after another, with responses of up to `bytes_max`.
  void Mix(const std::string& user, size_t bytes_max) {
    if (stopping) return;
    TicketPtr ticket = Open(user);
    size_t bytes = random().Below(bytes_max);
    Cost cost{static_cast<WorkClass>(random().Below(kWorkClasses)), random().Between(1, 40), 100,
              random().Chance(0.3) ? bytes : 0, random().Chance(0.3)};
    ASSERT_TRUE(ticket->OpenCall(cost).ok());
    ticket->Admit(cost,
                  [=, this] { Build(ticket, 1, bytes, [=, this] { Mix(user, bytes_max); }); });
  }

  Random& random() { return scheduler.random(); }

  sim::Scheduler scheduler;
  std::map<std::string, int> completed;
  bool stopping = false;

 private:
  TicketPtr Open(const std::string& user) {
    return std::make_shared<Ticket>(
        queue->Connect(OwnerKind::kUser, user, std::to_string(random().Below(4))));
  }

  // The response grows in three steps. The client may leave at each of them.
  void Build(const TicketPtr& ticket, size_t step, size_t bytes,
             const std::function<void()>& next) {
    scheduler.After(microseconds(random().Below(20'000)), [=, this] {
      if (random().Chance(0.05)) return next();
      if (!ticket->TryReserve(bytes * step / 3)) {
        return ticket->AwaitMemory(step == 3 ? bytes : WorkingMemory::kUnknownSize,
                                   [=, this] { Build(ticket, 1, bytes, next); });
      }
      if (step < 3) return ticket->Continue([=, this] { Build(ticket, step + 1, bytes, next); });
      ticket->ReleaseSlot(true);
      ticket->connection().NoteRead(bytes);
      ticket->HoldResponse(bytes);
      ++completed[ticket->owner().name];
      scheduler.After(milliseconds(random().Below(20)), [ticket, next] { next(); });
    });
  }

  sim::SimLoop loop_{&scheduler, 1, 0};
  const Duration round_trip_;
  MonotonicTime applied_until_;

 public:
  const std::shared_ptr<RequestQueue> queue =
      std::make_shared<RequestQueue>(&loop_, QueueOptions{.working_bytes = kPoolBytes});
};

TEST(AdmissionSim, NobodyStarvesMemoryIsBoundedAndAllIsReturned) {
  for (uint64_t seed = 1; seed <= 60; ++seed) {
    SCOPED_TRACE(seed);
    ModelServer server(seed);
    size_t owners = server.random().Between(2, 6), peak = 0;
    server.scheduler.after_event = [&] {
      size_t working = server.queue->memory_bytes();
      for (const auto& [key, owner] : server.queue->table().owners())
        working -= owner->buffered_bytes;
      peak = std::max(peak, working);
    };
    for (size_t user = 0; user < owners; ++user) {
      size_t bytes_max = ModelServer::kResponseBytesMax >> server.random().Below(10);
      for (size_t n = size_t{1} << server.random().Below(8); n > 0; --n)
        server.Mix(std::to_string(user), bytes_max);
    }
    for (int round = 0; round < 3; ++round) {
      server.Elapse(seconds(2));
      ASSERT_EQ(std::exchange(server.completed, {}).size(), owners) << "an owner starves";
    }
    server.stopping = true;
    server.Elapse(seconds(120));
    ASSERT_TRUE(server.queue->idle());
    ASSERT_LE(peak, ModelServer::kPoolBytes + ModelServer::kResponseBytesMax);
    for (const auto& [key, owner] : server.queue->table().owners())
      ASSERT_TRUE(owner->connections.empty());
  }
}

std::map<std::string, int> WritesPerSecond(Duration round_trip, int of_a, int of_b,
                                           int forwarded_of_a = 0) {
  ModelServer server(1, round_trip);
  server.Write("a", of_a);
  server.Write("a", forwarded_of_a, /*forwarded=*/true);
  server.Write("b", of_b);
  server.Elapse(seconds(8));
  server.completed.clear();
  server.Elapse(seconds(1));
  return server.completed;
}

TEST(AdmissionSim, SaturatingWritersGetSimilarShares) {
  auto rates = WritesPerSecond(milliseconds(1), 6000, 64);
  EXPECT_GT(rates["a"] + rates["b"], 19'000);
  EXPECT_GT(std::min(rates["a"], rates["b"]), 8'000);
}

TEST(AdmissionSim, WritesThroughAnotherStoreGetNoSecondShare) {
  auto rates = WritesPerSecond(milliseconds(1), 3000, 64, /*forwarded_of_a=*/3000);
  EXPECT_GT(rates["a"] + rates["b"], 19'000);
  EXPECT_GT(std::min(rates["a"], rates["b"]), 8'000);
}

TEST(AdmissionSim, ALightWriterWaitsLittleAndLendsItsShare) {
  auto rates = WritesPerSecond(milliseconds(1), 6000, 1);
  EXPECT_GT(rates["a"], 19'000);
  EXPECT_GT(rates["b"], 100);
}

TEST(AdmissionSim, ALongRoundTripIsNotMistakenForAQueue) {
  EXPECT_GT(WritesPerSecond(milliseconds(20), 6000, 16)["a"], 18'000);
}

}  // namespace
}  // namespace kvd::admission
