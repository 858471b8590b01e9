// Keys with a time to live, on one replica that applies entries: they end by the clock that the
// entries carry, by deletes that every replica carries out alike.
#include "server/group/apply/expirer.h"

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "proto/foundation/runtime/random.h"
#include "server/group/maintenance/state_hash.h"
#include "tests/server/group/output_replica.h"

namespace kvd::shard {
namespace {

constexpr uint64_t kBegun = 1'700'000'000'000;

Command PutFor(const std::string& key, const std::string& value, uint64_t ttl_ms, uint64_t at_ms) {
  Command command = Put(key, value, ttl_ms);
  command.expiring_ms = kBegun + at_ms;
  return command;
}

Command ExpireAt(uint64_t at_ms, uint32_t limit = 100) {
  Command command;
  command.kind = CommandKind::kExpire;
  command.expiring_ms = kBegun + at_ms;
  command.wall_ms = kBegun;
  command.marks = {{ReplicaId(1), 5, -7}};
  command.limit = limit;
  return command;
}

class ExpirerTest : public testing::Test {
 protected:
  std::string Get(const std::string& key) { return View(&replica_).Get(key, replica_.now()); }
  std::optional<uint64_t> NextDue() {
    auto next = Expirer::NextDue(replica_.engine, GroupId(2), replica_.group->meta());
    EXPECT_TRUE(next.ok()) << next.status();
    return *next ? std::optional(**next == 0 ? 0 : **next - kBegun) : std::nullopt;
  }

  Replica replica_;
};

TEST_F(ExpirerTest, KeysEndByTheClockOfTheEntriesAlone) {
  replica_.Apply(PutFor("k", "v", 5'000, 1'000));
  // Days of the group's own clock do nothing.
  Command advance;
  advance.kind = CommandKind::kClockAdvance;
  advance.timestamp = replica_.now() + (uint64_t{200'000'000} << kTimestampCounterBits);
  replica_.Apply(advance);
  EXPECT_EQ(Get("k"), "v");
  EXPECT_EQ(NextDue(), 6'000u);
  EXPECT_EQ(replica_.Apply(ExpireAt(5'999)).deleted, 0u);
  EXPECT_EQ(Get("k"), "v");
  Timestamp before = replica_.now();
  EXPECT_EQ(replica_.Apply(ExpireAt(6'000)).deleted, 1u);
  EXPECT_EQ(Get("k"), "none");
  EXPECT_EQ(View(&replica_).Get("k", before), "v") << "a read in the past sees it still";
  EXPECT_EQ(NextDue(), std::nullopt);
}

TEST_F(ExpirerTest, AKeyThatIsRenewedWhenItIsDueStays) {
  replica_.Apply(PutFor("k", "v", 1'000, 0));
  replica_.Apply(PutFor("k", "w", 1'000, 1'000));
  EXPECT_EQ(replica_.Apply(ExpireAt(1'000)).deleted, 0u);
  EXPECT_EQ(Get("k"), "w");
  replica_.Apply(PutFor("k", "x", 0, 1'500));
  replica_.Apply(ExpireAt(9'000));
  EXPECT_EQ(Get("k"), "x") << "it has no end any more";
}

TEST_F(ExpirerTest, ARecordIsListedUntilItIsDeleted) {
  replica_.Apply(Put("users/.collection", "{}"));
  for (const char* key : {"users/r/ann", "users/x", "plain/r/ann"})
    replica_.Apply(PutFor(key, "v", 1'000, 0));
  Command expire = ExpireAt(2'000);
  expire.lists_records = true;
  for (uint64_t deleted : {2u, 0u}) {
    const CommandResult result = replica_.Apply(expire);
    EXPECT_EQ(result.deleted, deleted);
    ASSERT_EQ(result.due_records.size(), 1u);
    EXPECT_EQ(result.due_records[0].key, "users/r/ann");
    EXPECT_EQ(Get("users/r/ann"), "v");
    EXPECT_EQ(NextDue(), 1'000u);
  }
  expire.stalled_collections = {"users/"};
  EXPECT_EQ(replica_.Apply(expire).due_records.size(), 1u);
  EXPECT_EQ(NextDue(), 3'000u);
  expire.expiring_ms += 1'000;
  replica_.Apply(Put("users/r/ann", "renewed"));
  EXPECT_TRUE(replica_.Apply(expire).due_records.empty());
  EXPECT_EQ(NextDue(), std::nullopt);
}

TEST_F(ExpirerTest, AppendAndIncrementKeepTheEnd) {
  replica_.Apply(PutFor("n", "1", 1'000, 0));
  Command increment;
  increment.operations.resize(1);
  increment.operations[0].type = Operation::Type::kIncrement;
  increment.operations[0].key = "n";
  increment.operations[0].delta = 2;
  replica_.Apply(increment);
  EXPECT_EQ(Get("n"), "3");
  replica_.Apply(ExpireAt(1'000));
  EXPECT_EQ(Get("n"), "none");
}

// The clock of a new leader may be behind by what messages take.
TEST_F(ExpirerTest, AKeyThatIsWrittenByALaterLeaderWithAnEarlierClockEnds) {
  replica_.Apply(ExpireAt(5'000));
  replica_.Apply(PutFor("k", "v", 10, 4'900));
  EXPECT_EQ(NextDue(), 5'010u);
  replica_.Apply(ExpireAt(5'010));
  EXPECT_EQ(Get("k"), "none");
}

TEST_F(ExpirerTest, ManyAreDeletedInBatches) {
  for (int i = 0; i < 25; ++i) replica_.Apply(PutFor(absl::StrCat("k", i), "v", 100, 0));
  replica_.Apply(PutFor("later", "v", 200, 0));
  uint64_t deleted = 0;
  int entries = 0;
  for (bool more = true; more; ++entries) {
    CommandResult result = replica_.Apply(ExpireAt(150, 10));
    EXPECT_LE(result.deleted, 10u);
    deleted += result.deleted;
    more = result.more;
  }
  EXPECT_EQ(deleted, 25u);
  EXPECT_EQ(entries, 3);
  EXPECT_EQ(Get("later"), "v");
  EXPECT_EQ(NextDue(), 200u);
}

// A retry of a write whose key has ended since is answered from the history, and not applied again.
TEST_F(ExpirerTest, ARetryAfterTheEndBringsNothingBack) {
  Command put = PutFor("k", "v", 100, 0);
  put.writer = {ClientId(5), Sequence(1)};
  put.token = replica_.now();
  Timestamp version = replica_.Apply(put).version;
  replica_.Apply(ExpireAt(100));
  put.attempt = 2;
  put.expiring_ms = kBegun + 200;
  CommandResult retried = replica_.Apply(put);
  EXPECT_TRUE(retried.duplicate);
  EXPECT_EQ(retried.version, version);
  EXPECT_EQ(Get("k"), "none");
}

// What is due while an output is being published there waits for that, and holds up nothing else.
TEST_F(ExpirerTest, LockedKeysEndOnceTheLockIsGone) {
  replica_.Apply(PutFor("o1", "v", 100, 0));
  replica_.Apply(PutFor("a", "v", 100, 0));
  Timestamp token = AnswerOf(replica_.Apply(Of(OpenStep()))).token;
  replica_.Apply(Of(StageStep(token, {{"o2", "row"}})));
  Timestamp prepared = AnswerOf(replica_.Apply(Of(Step(OutputStepKind::kPrepare, token)))).prepared;
  EXPECT_EQ(replica_.Apply(ExpireAt(100)).deleted, 1u);
  EXPECT_EQ(Get("a"), "none");
  EXPECT_EQ(NextDue(), std::nullopt) << "nothing can be done now";
  replica_.Apply(Of(Step(OutputStepKind::kDiscard, token)));
  EXPECT_TRUE(prepared);
  EXPECT_EQ(Get("o1"), "v");
  EXPECT_EQ(NextDue(), 0u);
  EXPECT_EQ(replica_.Apply(ExpireAt(101)).deleted, 1u);
  EXPECT_EQ(Get("o1"), "none");
}

// Replicas that apply the same entries, in other batches, with restarts in between and what was not
// flushed replayed, hold the same; whichever rules an entry was written by.
TEST_F(ExpirerTest, ReplicasAgreeWhileTheRulesChange) {
  for (uint64_t seed = 1; seed <= 30; ++seed) {
    Random random(seed);
    Replica other;
    Replica first;
    EXPECT_TRUE(other.engine.Flush().ok());
    std::vector<Command> log;
    uint64_t now = 0;
    for (int i = 0; i < 120; ++i) {
      now += random.Below(40);
      std::string key = absl::StrCat("k", random.Below(9));
      bool changed = i > 40 && random.Chance(0.9);
      Command command = Put(key, absl::StrCat(i), random.Chance(0.7) ? random.Between(1, 200) : 0);
      if (changed && command.operations[0].ttl_ms != 0) command.expiring_ms = kBegun + now;
      if (changed && random.Chance(0.4))
        command = ExpireAt(now, static_cast<uint32_t>(random.Between(1, 5)));
      command.timestamp = first.now() + (random.Below(50) << kTimestampCounterBits);
      first.Apply(command);
      log.push_back(command);
    }
    for (size_t i = 0; i < log.size(); ++i) {
      if (random.Chance(0.1)) {
        EXPECT_TRUE(other.engine.Flush().ok());
      }
      if (random.Chance(0.1)) {
        other.engine.Crash();
        other.Open();
        // The log is replayed from what is durable.
        i = other.group->meta().applied.index.value() - 1;
      }
      other.Apply(log[i]);
    }
    EXPECT_EQ(first.Hash(), other.Hash()) << "seed " << seed;
  }
}

// Below cluster version 2 the log has what it had: a store of the released version reads it.
TEST(Command, WithoutAnExpiringClockIsAsReleased) {
  Command put = Put("k", "v", 5);
  put.timestamp = Timestamp(7);
  EXPECT_EQ(absl::BytesToHexString(Encode(put)).substr(0, 20), "01010000000000000007");
  put.expiring_ms = 9;
  EXPECT_EQ(absl::BytesToHexString(Encode(put)).substr(0, 36),
            "020100000000000000070000000000000009");
  auto decoded = DecodeCommand(Encode(put));
  ASSERT_TRUE(decoded.ok());
  EXPECT_EQ(decoded->expiring_ms, 9u);
  auto expire = DecodeCommand(Encode(ExpireAt(3, 8)));
  ASSERT_TRUE(expire.ok()) << expire.status();
  EXPECT_EQ(expire->limit, 8u);
  EXPECT_EQ(expire->marks, ExpireAt(3, 8).marks);
}

}  // namespace
}  // namespace kvd::shard
