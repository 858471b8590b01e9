// What a group does with its part of a write whose keys several groups own, step by step.
#include "proto/types/error.h"
#include "server/group/state/transaction_codec.h"
#include "tests/server/group/output_replica.h"

namespace kvd::shard {
namespace {

constexpr uint64_t kRun = 17;

class TransactionGroupTest : public testing::Test {
 protected:
  static Command StepOf(TransactionStepKind kind, const std::string& key) {
    Command command;
    command.kind = CommandKind::kTransaction;
    command.transaction->kind = kind;
    command.transaction->run = kRun;
    command.transaction->key = key;
    return command;
  }
  static Operation Increment(const std::string& key, int64_t delta) {
    Operation op;
    op.type = Operation::Type::kIncrement;
    op.key = key;
    op.delta = delta;
    return op;
  }
  static Condition Present(const std::string& key) {
    Condition condition;
    condition.key = key;
    condition.test = Condition::Test::kPresent;
    return condition;
  }

  // The part sets "b" to "new", and has a condition on "c".
  TransactionVote Prepare() {
    Command command = StepOf(TransactionStepKind::kPrepare, "a");
    command.operations = Put("b", "new").operations;
    command.conditions = {Present("c")};
    CommandResult result = replica_.Apply(command);
    EXPECT_TRUE(result.status.ok()) << result.status;
    replica_.group->meta().transactions.CheckState();
    return DecodeTransactionVote(result.answer).value_or(TransactionVote());
  }
  absl::Status Resolve(Timestamp at) {
    Command command = StepOf(TransactionStepKind::kResolve, "b");
    command.transaction->at = at;
    if (at) command.timestamp = at + 1;
    return replica_.Apply(command).status;
  }
  // This group decides. The other one counts in the second place of the write's two operations.
  Command Decision() {
    Command command = StepOf(TransactionStepKind::kDecide, "a");
    command.writer = {ClientId(5), Sequence(1)};
    command.token = replica_.now();
    command.operations = {Increment("a", 3)};
    command.timestamp = replica_.now() + 5;
    TransactionStep& step = *command.transaction;
    step.term = Term(1);
    step.epoch = Epoch(1);
    step.operation_places = {0};
    step.others.prepared = replica_.now() + 4;
    step.others.operations.writes = true;
    step.others.operations.items = {{}, {.counter = 8}};
    step.parts = {"x"};
    return command;
  }
  CommandResult Shard(StepKind kind, uint64_t epoch) {
    ShardStep step;
    step.kind = kind;
    step.operation = OperationId(9);
    step.shard = kShard;
    step.epoch = Epoch(epoch);
    step.peer = GroupId(3);
    return replica_.Apply(Replica::Of(step));
  }
  std::string Get(const std::string& key, Timestamp at) { return View(&replica_).Get(key, at); }

  Replica replica_;
};

TEST_F(TransactionGroupTest, APartIsWrittenAsOfTheDecisionAndNobodySeesItBefore) {
  replica_.Apply(Put("b", "old"));
  Timestamp before = replica_.now();
  TransactionVote vote = Prepare();
  EXPECT_FALSE(vote.conditions_held) << "nothing is at c";
  EXPECT_TRUE(vote.operations.writes);
  EXPECT_FALSE(replica_.group->MustWait("b", before));
  EXPECT_TRUE(replica_.group->MustWait("b", vote.prepared));
  EXPECT_TRUE(replica_.group->MustWait(KeyRange{"a", "c"}, vote.prepared));
  EXPECT_FALSE(replica_.group->MustWait("c", vote.prepared)) << "it is not written";
  for (const char* key : {"b", "c"}) {
    absl::Status locked = replica_.Apply(Put(key, "other")).status;
    EXPECT_EQ(ReasonOf(locked), ErrorReason::kBusy) << key << locked;
  }
  Timestamp at = vote.prepared + 3;
  int told = replica_.told;
  EXPECT_TRUE(Resolve(at).ok());
  EXPECT_EQ(replica_.told, told + 1) << "what waits goes on";
  EXPECT_EQ(Get("b", at - 1), "old");
  EXPECT_EQ(Get("b", at), "new");
  EXPECT_TRUE(Resolve(at).ok()) << "again";
  EXPECT_TRUE(replica_.Apply(Put("c", "free")).status.ok());
}

TEST_F(TransactionGroupTest, APartThatIsGivenUpLeavesNothing) {
  replica_.Apply(Put("b", "old"));
  Prepare();
  EXPECT_TRUE(Resolve(Timestamp()).ok());
  EXPECT_EQ(Get("b", replica_.now()), "old");
  EXPECT_TRUE(replica_.group->meta().transactions.empty());
}

// That nothing of [start, end) has changed since then, and a write of the key `x`.
Command IfUnchanged(const std::string& start, const std::string& end, Timestamp since) {
  Command command = Put("x", "new");
  Condition& condition = command.conditions.emplace_back();
  condition.test = Condition::Test::kUnchanged;
  condition.key = start;
  condition.end = end;
  condition.version = since;
  return command;
}

TEST_F(TransactionGroupTest, AConditionOnARangeFailsOnceAKeyComesChangesOrGoes) {
  for (bool remembers : {true, false}) {
    Timestamp before = replica_.now();
    EXPECT_TRUE(replica_.Apply(IfUnchanged("b", "d", before)).conditions_held);
    replica_.Apply(Put("d", "behind it"));
    replica_.Apply(Put("a", "before it"));
    EXPECT_TRUE(replica_.Apply(IfUnchanged("b", "d", before)).conditions_held);
    replica_.Apply(Put("c", "1"));
    EXPECT_FALSE(replica_.Apply(IfUnchanged("b", "d", before)).conditions_held);
    Timestamp there = replica_.now();
    EXPECT_TRUE(replica_.Apply(IfUnchanged("b", "d", there)).conditions_held);
    Command gone = Put("c", "");
    gone.operations[0].type = Operation::Type::kDelete;
    replica_.Apply(gone);
    // Without what a process remembers of the latest changes it is the same.
    if (!remembers) replica_.Open();
    CommandResult changed = replica_.Apply(IfUnchanged("b", "", there));
    EXPECT_FALSE(changed.conditions_held);
    // It is kept for those who ask again, so it has to be the same on every replica.
    EXPECT_EQ(changed.current_version, Timestamp());
  }
}

TEST_F(TransactionGroupTest, AListedRangeDeleteAppliesTheChangesSinceItsListing) {
  for (bool remembers : {true, false}) {
    for (const char* key : {"k1", "k2", "k8"}) replica_.Apply(Put(key, "old"));
    Command range;
    range.kind = CommandKind::kDeleteRange;
    range.range = {"k", "l"};
    range.limit_bytes = 1000;
    *range.listing = {replica_.now(), "k8", {"k1", "k2"}};
    Command gone = Put("k2", "");
    gone.operations[0].type = Operation::Type::kDelete;
    replica_.Apply(gone);
    for (const char* key : {"k3", "k4", "k9"}) replica_.Apply(Put(key, "new"));
    // After a restart the changes are found in the engine.
    if (!remembers) replica_.Open();
    CommandResult result = replica_.Apply(range);
    EXPECT_EQ(result.deleted, 3u) << "k1, k3 and k4";
    EXPECT_TRUE(result.more);
    EXPECT_EQ(result.resume_key, "k8");
    EXPECT_EQ(Get("k9", replica_.now()), "new");

    Command safe_point;
    safe_point.kind = CommandKind::kSafePoint;
    safe_point.safe_point = replica_.now();
    replica_.Apply(safe_point);
    EXPECT_EQ(ReasonOf(replica_.Apply(range).status), ErrorReason::kBusy)
        << "compactions may have removed the changes";
  }
}

TEST_F(TransactionGroupTest, ARangeIsUnchangedSinceTheHighestTimestampOnEveryReplica) {
  replica_.Apply(Put("c", "1"));
  EXPECT_TRUE(replica_.Apply(IfUnchanged("b", "d", kTimestampMax)).conditions_held);
  replica_.Open();
  EXPECT_TRUE(replica_.Apply(IfUnchanged("b", "d", kTimestampMax)).conditions_held);
}

TEST_F(TransactionGroupTest, ARangeThatAConditionIsOnIsLockedAgainstNewKeys) {
  replica_.Apply(Put("b", "old"));
  Command prepare = IfUnchanged("b", "d", replica_.now());
  prepare.kind = CommandKind::kTransaction;
  prepare.transaction->kind = TransactionStepKind::kPrepare;
  prepare.transaction->run = kRun;
  prepare.transaction->key = "a";
  EXPECT_TRUE(replica_.Apply(prepare).status.ok());
  replica_.Open();
  replica_.group->meta().transactions.CheckState();
  EXPECT_EQ(ReasonOf(replica_.Apply(Put("c", "new")).status), ErrorReason::kBusy);
  EXPECT_TRUE(replica_.Apply(Put("d", "behind it")).status.ok());
  EXPECT_FALSE(replica_.group->MustWait(KeyRange{"b", "d"}, replica_.now())) << "it can be read";
  EXPECT_NE(Shard(StepKind::kBeginExport, 1).status.code(), absl::StatusCode::kInternal);
  EXPECT_EQ(ReasonOf(Shard(StepKind::kFreeze, 1).status), ErrorReason::kBusy);
  EXPECT_TRUE(Resolve(Timestamp()).ok());
  EXPECT_TRUE(replica_.group->meta().transactions.empty());
  EXPECT_TRUE(replica_.Apply(Put("c", "new")).status.ok());
}

TEST_F(TransactionGroupTest, LocksOutliveTheProcess) {
  TransactionVote vote = Prepare();
  replica_.Open();
  EXPECT_TRUE(replica_.group->MustWait("b", vote.prepared));
  replica_.group->meta().transactions.CheckState();
  EXPECT_TRUE(Resolve(vote.prepared + 1).ok());
  EXPECT_EQ(Get("b", replica_.now()), "new");
  replica_.Open();
  EXPECT_TRUE(replica_.group->meta().transactions.empty());
}

TEST_F(TransactionGroupTest, TheDecisionHasAllResultsAndIsFoundAgain) {
  Command command = Decision();
  CommandResult decided = replica_.Apply(command);
  ASSERT_TRUE(decided.status.ok()) << decided.status;
  ASSERT_EQ(decided.items.size(), 2u);
  EXPECT_EQ(decided.items[0].counter, 3);
  EXPECT_EQ(decided.items[1].counter, 8);
  command.attempt = 2;
  command.transaction->run = kRun + 1;
  command.transaction->others.operations.items = {{}, {.counter = 99}};
  CommandResult again = replica_.Apply(command);
  EXPECT_TRUE(again.duplicate);
  EXPECT_EQ(again.version, decided.version);
  EXPECT_EQ(again.items, decided.items);
  EXPECT_EQ(Get("a", replica_.now()), "3");

  auto fate = [&](uint64_t run) {
    Command settle = StepOf(TransactionStepKind::kSettle, "a");
    settle.transaction->run = run;
    return DecodeTransactionFate(replica_.Apply(settle).answer).value_or(TransactionFate());
  };
  EXPECT_EQ(fate(kRun).at, decided.version);
  EXPECT_FALSE(fate(kRun + 1).at) << "that attempt wrote nothing";
  Command forget = StepOf(TransactionStepKind::kForget, "");
  forget.transaction->runs = {kRun};
  replica_.Apply(forget);
  EXPECT_TRUE(replica_.group->meta().transactions.empty());
}

// Other groups may have asked since, and were told that the run is not committed.
TEST_F(TransactionGroupTest, ADecisionOfAnEarlierTermOrPlaceIsRefused) {
  Command command = Decision();
  command.transaction->term = Term(7);
  EXPECT_EQ(ReasonOf(replica_.Apply(command).status), ErrorReason::kBusy);
  command.transaction->term = Term(1);
  command.transaction->epoch = Epoch(2);
  EXPECT_EQ(ReasonOf(replica_.Apply(command).status), ErrorReason::kBusy);
  EXPECT_EQ(Get("a", replica_.now()), "none");
}

TEST_F(TransactionGroupTest, ACheckThatFailsElsewhereDecidesWhatIsWrittenHere) {
  Command command = Decision();
  command.otherwise = Put("a", "otherwise").operations;
  command.transaction->otherwise_places = {0};
  command.transaction->others.otherwise.items.resize(1);
  command.transaction->others.conditions_held = false;
  command.transaction->others.failed_condition = 4;
  CommandResult decided = replica_.Apply(command);
  EXPECT_FALSE(decided.conditions_held);
  EXPECT_EQ(decided.failed_condition, 4u);
  EXPECT_EQ(Get("a", replica_.now()), "otherwise");
}

TEST_F(TransactionGroupTest, AnOperationThatFailsElsewhereRefusesAll) {
  Command command = Decision();
  command.transaction->others.operations.failure = WriteFailure::kNotANumber;
  command.transaction->others.operations.failed_key = "x";
  EXPECT_TRUE(absl::IsFailedPrecondition(replica_.Apply(command).status));
  EXPECT_EQ(Get("a", replica_.now()), "none");
  EXPECT_TRUE(replica_.group->meta().transactions.empty());
}

// What is copied of a shard ends before the lock: the write may get any time from there on.
TEST_F(TransactionGroupTest, AShardStaysUntilItsWritesAreOver) {
  TransactionVote vote = Prepare();
  ASSERT_TRUE(Shard(StepKind::kBeginExport, 1).status.ok());
  EXPECT_LT(replica_.group->meta().shards.pin(), vote.prepared);
  EXPECT_EQ(ReasonOf(Shard(StepKind::kFreeze, 1).status), ErrorReason::kBusy);
  EXPECT_TRUE(Resolve(vote.prepared + 1).ok());
  ASSERT_TRUE(replica_.Apply(Decision()).status.ok());
  EXPECT_EQ(ReasonOf(Shard(StepKind::kFreeze, 1).status), ErrorReason::kBusy)
      << "others may ask for the decision";
  Command forget = StepOf(TransactionStepKind::kForget, "");
  forget.transaction->runs = {kRun};
  replica_.Apply(forget);
  EXPECT_TRUE(Shard(StepKind::kFreeze, 1).status.ok());
}

TEST(TransactionTable, KeysOfConditionsAreSharedAndNoLockIsLeft) {
  Random random(3);
  TransactionTable table;
  std::vector<uint64_t> runs;
  for (uint64_t run = 1; run < 2'000; ++run) {
    PreparedPart part;
    part.run = run;
    part.prepared = Timestamp(run);
    bool free = true;
    for (char key = 'a'; key < 'h'; ++key) {
      std::string name(1, key);
      if (random.Chance(0.2)) {
        part.operations.push_back({name, "x"});
        free = free && !table.IsLocked(name);
      } else if (random.Chance(0.2)) {
        part.reads.push_back(name);
        free = free && !table.MustWait(name, kTimestampMax);
      }
    }
    if (free) {
      EXPECT_EQ(DecodePreparedPart(Encode(part)), part);
      table.Add(std::move(part));
      runs.push_back(run);
    } else if (!runs.empty()) {
      std::swap(runs[random.Below(runs.size())], runs.back());
      table.Remove(runs.back());
      runs.pop_back();
    }
    table.CheckState();
  }
  for (uint64_t run : runs) table.Remove(run);
  EXPECT_TRUE(table.empty());
  EXPECT_FALSE(table.HasLocksIn(KeyRange()));
}

}  // namespace
}  // namespace kvd::shard
