// What a group does while the output of a job is published in it, case by case.
#include "proto/types/error.h"
#include "tests/install_snapshot.h"
#include "tests/server/group/output_replica.h"

namespace kvd::shard {
namespace {

class OutputGroupTest : public testing::Test {
 protected:
  OutputAnswer Do(const OutputStep& step) { return AnswerOf(replica_.Apply(Of(step))); }
  absl::Status Refused(const OutputStep& step, const OutputOwner& owner = kJob) {
    return replica_.Apply(Of(step, owner)).status;
  }
  // With one row for "o1".
  OutputAnswer Prepare(bool merge = false) {
    Timestamp token = Do(OpenStep(merge)).token;
    Do(StageStep(token, {{"o1", "new"}}));
    return Do(Step(OutputStepKind::kPrepare, token));
  }
  CommandResult Move(StepKind kind, uint64_t epoch, OperationId operation = OperationId(9)) {
    ShardStep step;
    step.kind = kind;
    step.operation = operation;
    step.shard = kShard;
    step.epoch = Epoch(epoch);
    step.peer = GroupId(3);
    return replica_.Apply(Replica::Of(step));
  }
  absl::StatusOr<ExportedRows> Export(Timestamp after) {
    ExportRequest request;
    request.shard = kShard;
    request.operation = OperationId(9);
    request.after = after;
    request.bytes_max = 10'000;
    return replica_.group->handlers().shards.Export(request);
  }
  std::string Get(const std::string& key) { return View(&replica_).Get(key, replica_.now()); }

  Replica replica_;
};

TEST_F(OutputGroupTest, TwoPartitionsMayNotHaveTheSameKey) {
  Timestamp token = Do(OpenStep()).token;
  Do(StageStep(token, {{"o1", "a"}, {"o2", "a"}}, 3));
  Do(StageStep(token, {{"o1", "a"}, {"o2", "a"}}, 3));  // again
  absl::Status refused = Refused(StageStep(token, {{"o2", "b"}, {"o3", "b"}}, 4));
  EXPECT_TRUE(absl::IsAlreadyExists(refused)) << refused;
  EXPECT_EQ(replica_.Staged(), 2u) << "nothing of it is taken";
  OutputStep sorted = StageStep(token, {{"o2", "b"}}, 4);
  sorted.distinct = false;
  Do(sorted);
}

TEST_F(OutputGroupTest, WhatWasReadBeforeIsNotAnsweredFromMemory) {
  replica_.Apply(Put("o1", "old"));
  replica_.Apply(Put("o2", "old"));
  EXPECT_EQ(Get("o1") + Get("o2"), "oldold");
  Timestamp before = replica_.now();
  Timestamp prepared = Prepare().prepared;
  Do(CommitStep(prepared));
  EXPECT_EQ(Get("o1"), "new");
  EXPECT_EQ(Get("o2"), "none");
  EXPECT_EQ(Get("o1"), "new");
  EXPECT_TRUE(Do(Step(OutputStepKind::kResolve)).done);
  EXPECT_EQ(Get("o1"), "new");
  EXPECT_EQ(Get("o2"), "none");
  EXPECT_EQ(View(&replica_).Get("o1", before), "old");
}

// What decides the write may be about to change, and what it would write to is not its own to
// write.
TEST_F(OutputGroupTest, WritesAreRefusedWhileItIsPublished) {
  Command retried = Put("o1", "first");
  retried.writer = {ClientId(5), Sequence(1)};
  retried.token = replica_.now();
  ASSERT_TRUE(replica_.Apply(retried).status.ok());
  Timestamp prepared = Prepare().prepared;
  auto conflict = [&](const Command& command) {
    return ReasonOf(replica_.Apply(command).status) == ErrorReason::kConflict;
  };
  Command condition = Put("a", "v");
  condition.conditions.resize(1);
  condition.conditions[0].key = "o2";
  Command range;
  range.kind = CommandKind::kDeleteRange;
  range.range = {"a", "o\x01"};
  for (int i = 0; i < 2; ++i) {
    EXPECT_TRUE(conflict(Put("o2", "v")) && conflict(condition) && conflict(range));
    EXPECT_FALSE(conflict(Put("n", "v")) || conflict(Put("p", "v")));
    retried.attempt = 2;
    EXPECT_TRUE(replica_.Apply(retried).duplicate) << "it was applied before";
    Do(CommitStep(prepared));
  }
  Do(Step(OutputStepKind::kResolve));
  EXPECT_FALSE(conflict(Put("o2", "v")) || conflict(condition) || conflict(range));
}

TEST_F(OutputGroupTest, WhatIsStagedGoesWithAShardThatLeaves) {
  Timestamp token = Do(OpenStep()).token;
  Do(StageStep(token, {{"o1", "new"}}));
  EXPECT_EQ(ReasonOf(Move(StepKind::kBeginExport, 1).status), ErrorReason::kBusy);
  Command later = Put("a", "v");
  later.timestamp = TimestampFromMillis(MillisOf(replica_.now()) + 900'000);
  replica_.Apply(later);
  ASSERT_TRUE(Move(StepKind::kBeginExport, 1).status.ok());
  EXPECT_EQ(replica_.Staged(), 1u);
  ASSERT_TRUE(Move(StepKind::kFreeze, 1).status.ok());
  EXPECT_EQ(replica_.Staged(), 0u);
  EXPECT_TRUE(absl::IsNotFound(Refused(StageStep(token, {{"o2", "new"}}))));
  EXPECT_TRUE(absl::IsNotFound(Refused(Step(OutputStepKind::kPrepare, token))));
  EXPECT_TRUE(Do(OpenStep()).ranges.empty());
}

TEST_F(OutputGroupTest, AShardDoesNotLeaveWhileItIsPublished) {
  replica_.Apply(Put("o2", "old"));
  Timestamp prepared = Prepare().prepared;
  EXPECT_EQ(ReasonOf(Move(StepKind::kBeginExport, 1).status), ErrorReason::kBusy);
  Do(CommitStep(prepared));
  EXPECT_EQ(ReasonOf(Move(StepKind::kBeginExport, 1).status), ErrorReason::kBusy);
  Do(Step(OutputStepKind::kResolve));
  EXPECT_TRUE(Move(StepKind::kBeginExport, 1).status.ok());
}

// The first of them has more rows than an entry takes.
TEST_F(OutputGroupTest, WhatIsServedInPiecesIsResolvedWhole) {
  for (auto [shard, other, key] : {std::tuple{1, 20, "o3"}, {20, 21, "o4"}}) {
    ShardStep split;
    split.kind = StepKind::kSplit;
    split.operation = OperationId(static_cast<uint64_t>(other));
    split.shard = ShardId(static_cast<uint64_t>(shard));
    split.epoch = replica_.group->meta().shards.Find(split.shard)->epoch;
    split.key = key;
    split.other = ShardId(static_cast<uint64_t>(other));
    absl::Status status = replica_.Apply(Replica::Of(split)).status;
    ASSERT_TRUE(status.ok()) << status;
  }
  ShardStep leave;
  leave.operation = OperationId(30);
  leave.shard = ShardId(20);
  leave.epoch = replica_.group->meta().shards.Find(ShardId(20))->epoch;
  leave.peer = GroupId(3);
  for (StepKind kind : {StepKind::kBeginExport, StepKind::kFreeze}) {
    leave.kind = kind;
    ASSERT_TRUE(replica_.Apply(Replica::Of(leave)).status.ok());
  }
  Rows rows;
  for (int i = 0; i < 2'500; ++i) rows.emplace_back(absl::StrCat("o1", 10'000 + i), "new");
  rows.emplace_back("o5", "new");
  OutputAnswer opened = Do(OpenStep());
  EXPECT_EQ(opened.ranges.size(), 2u);
  Do(StageStep(opened.token, rows));
  Do(CommitStep(Do(Step(OutputStepKind::kPrepare, opened.token)).prepared));
  int steps = 0;
  for (bool done = false; !done; ++steps) {
    ASSERT_LT(steps, 5);
    OutputStep resolve = Step(OutputStepKind::kResolve);
    // Up to where the second piece begins, as long as that is not all there is left.
    if (steps < 3) resolve.range.end = "o4";
    done = Do(resolve).done;
  }
  EXPECT_EQ(steps, 4);
  EXPECT_EQ(View(&replica_).Scan(kRange, replica_.now(), false, 0, rows.size()), rows);
}

// However many keys are dead, whose number depends on what a compaction has taken away, an entry
// steps over few.
TEST_F(OutputGroupTest, DeadKeysAreSteppedOverAFewAtATime) {
  constexpr int kKeys = 12'000;
  for (int i = 0; i < kKeys; ++i) {
    Command put = Put(absl::StrCat("o", 100'000 + i), "old");
    put.operations.push_back(put.operations[0]);
    put.operations.back().type = Operation::Type::kDelete;
    replica_.Apply(put);
  }
  Timestamp token = Do(OpenStep()).token;
  Do(StageStep(token, {{"o", "first"}, {"o9", "last"}}));
  Do(CommitStep(Do(Step(OutputStepKind::kPrepare, token)).prepared));
  int steps = 0;
  for (bool done = false; !done; ++steps) {
    OutputStep resolve = Step(OutputStepKind::kResolve);
    resolve.owner = kJob;
    replica_.group->BoundResolve(&resolve);
    done = Do(resolve).done;
    ASSERT_LT(steps, 20);
    EXPECT_EQ(Get("o") + Get("o9"), "firstlast");
  }
  EXPECT_GE(steps, 3);
}

// The leader's list replaces a scan, in which a replica would meet all that it has not compacted.
TEST_F(OutputGroupTest, AResolveStepWithLiveKeysHasTheSameEffectAsOneWithout) {
  Replica unlisted;
  auto both = [&](const Command& command) {
    unlisted.Apply(command);
    return replica_.Apply(command);
  };
  for (int i = 100; i < 200; ++i) {
    Command write = Put(absl::StrCat("o", i), "old");
    both(write);
    write.operations[0].type = Operation::Type::kDelete;
    if (i % 3 != 0) both(write);
  }
  Timestamp token = AnswerOf(both(Of(OpenStep()))).token;
  both(
      Of(StageStep(token, {{"o", "a"}, {"o102", "b"}, {"o103", "c"}, {"o150", "d"}, {"o9", "e"}})));
  both(Of(CommitStep(AnswerOf(both(Of(Step(OutputStepKind::kPrepare, token)))).prepared)));
  for (bool done = false; !done;) {
    OutputStep resolve = Step(OutputStepKind::kResolve);
    resolve.owner = kJob;
    resolve.limit = 7;
    replica_.group->BoundResolve(&resolve);
    ASSERT_TRUE(DecodeLiveKeys(resolve.rows).has_value());
    done = Do(resolve).done;
    resolve.rows.clear();
    ASSERT_EQ(AnswerOf(unlisted.Apply(Of(resolve))).done, done);
    ASSERT_EQ(unlisted.engine.contents(), replica_.engine.contents());
  }
  EXPECT_EQ(View(&replica_).Scan(kRange, replica_.now(), false, 0, 100).size(), 5u);
}

// Its history is copied up to what is settled, and the rest once that has its place in it.
TEST_F(OutputGroupTest, AShardThatIsBeingCopiedWaitsForWhatIsPublished) {
  replica_.Apply(Put("o2", "old"));
  ASSERT_TRUE(Move(StepKind::kBeginExport, 1).status.ok());
  Timestamp pinned = replica_.group->meta().shards.pin();
  OutputAnswer prepared = Prepare();
  EXPECT_EQ(ReasonOf(Move(StepKind::kFreeze, 1).status), ErrorReason::kBusy);
  replica_.Apply(Put("a", "v"));
  auto rows = Export(Timestamp());
  ASSERT_TRUE(rows.ok()) << rows.status();
  EXPECT_EQ(rows->upto, prepared.prepared - 1);
  EXPECT_GE(rows->upto, pinned);
  EXPECT_TRUE(absl::IsUnavailable(Export(rows->upto).status()));
  Do(CommitStep(prepared.prepared + 100));
  EXPECT_TRUE(absl::IsUnavailable(Export(rows->upto).status()));
  // Its writes are not known to whoever starts anew.
  replica_.group.reset();
  replica_.Open();
  Do(Step(OutputStepKind::kResolve));
  auto rest = Export(rows->upto);
  ASSERT_TRUE(rest.ok()) << rest.status();
  std::string keys;
  ForEachRow(rest->rows, [&](const ShardRow& row) {
    absl::StrAppend(&keys, std::string(row.key), "@", row.timestamp == prepared.prepared + 100,
                    " ");
    return true;
  });
  EXPECT_EQ(keys, "a@0 o1@1 o2@1 ");
  EXPECT_TRUE(Move(StepKind::kFreeze, 1).status.ok());
}

TEST_F(OutputGroupTest, HistoryIsKeptWhileItIsPublished) {
  replica_.Apply(Put("o2", "old"));
  Timestamp prepared = Prepare().prepared;
  Command raise;
  raise.kind = CommandKind::kSafePoint;
  auto raise_to_now = [&] {
    for (int i = 0; i < 10; ++i) replica_.Apply(Put("a", "v"));
    raise.safe_point = replica_.now();
    replica_.Apply(raise);
    return replica_.group->meta().safe_point;
  };
  EXPECT_EQ(raise_to_now(), prepared - 1);
  Do(CommitStep(prepared + 5));
  EXPECT_EQ(raise_to_now(), prepared - 1);
  Do(Step(OutputStepKind::kResolve));
  EXPECT_GT(raise_to_now(), prepared + 5);
  EXPECT_EQ(Get("o1") + Get("o2"), "newnone");
}

// Else a read here could be older than one that has seen the output elsewhere.
TEST_F(OutputGroupTest, ItCountsOnlyOnceTheClockIsAbove) {
  Timestamp prepared = Prepare().prepared;
  Command late = Of(CommitStep(prepared + 1'000'000));
  late.timestamp = Timestamp();
  EXPECT_TRUE(absl::IsFailedPrecondition(replica_.Apply(late).status));
  EXPECT_TRUE(replica_.group->MustWait("o1", replica_.now()));
  EXPECT_TRUE(absl::IsFailedPrecondition(Refused(CommitStep(prepared - 1))));
  Do(CommitStep(prepared + 1'000'000));
  EXPECT_FALSE(replica_.group->MustWait("o1", replica_.now()));
}

TEST_F(OutputGroupTest, ADiscardedOneLeavesNothing) {
  replica_.Apply(Put("o1", "old"));
  Prepare();
  int told = replica_.told;
  EXPECT_TRUE(Do(Step(OutputStepKind::kDiscard)).done);
  EXPECT_GT(replica_.told, told) << "who waits may go on";
  EXPECT_EQ(replica_.Staged(), 0u);
  EXPECT_EQ(Get("o1"), "old");
  EXPECT_TRUE(absl::IsFailedPrecondition(Refused(OpenStep())));
  EXPECT_TRUE(absl::IsFailedPrecondition(Refused(CommitStep(replica_.now()))));
}

// Whoever replaces this replica's state gets it as it is.
TEST_F(OutputGroupTest, ASnapshotHasIt) {
  replica_.Apply(Put("o2", "old"));
  Timestamp prepared = Prepare().prepared;
  Do(CommitStep(prepared));
  auto reader = replica_.group->TakeSnapshot();
  ASSERT_TRUE(reader.ok());
  Replica other;
  other.Apply(Put("o1", "replaced"));
  EXPECT_EQ(View(&other).Get("o1", other.now()), "replaced") << "and is in memory from now on";
  auto stage = other.group->StageSnapshot();
  ASSERT_TRUE(stage.ok());
  for (uint64_t i = 0;; ++i) {
    auto chunk = (*reader)->Read(i);
    ASSERT_TRUE(chunk.ok() && AddNow(**stage, chunk->data).ok());
    if (chunk->last) break;
  }
  int told = other.told;
  ASSERT_TRUE(InstallNow(*other.group, *std::move(stage), (*reader)->meta(), ReplicaId(1)).ok());
  EXPECT_GT(other.told, told);
  EXPECT_EQ(View(&other).Get("o1", other.now()) + View(&other).Get("o2", other.now()), "newnone");
  EXPECT_EQ(other.Hash(), replica_.Hash());
  EXPECT_TRUE(AnswerOf(other.Apply(Of(Step(OutputStepKind::kResolve)))).done);
  EXPECT_EQ(View(&other).Get("o1", other.now()) + View(&other).Get("o2", other.now()), "newnone");
}

// In another thread, as of a snapshot of the engine, whatever happens to the group meanwhile.
TEST_F(OutputGroupTest, AReaderOfASnapshotSeesItWhole) {
  replica_.Apply(Put("o2", "old"));
  Do(CommitStep(Prepare().prepared));
  auto engine = replica_.engine.Snapshot();
  Timestamp at = replica_.now();
  storage::MvccReader reader(engine.get(), GroupId(2), replica_.group->meta().outputs.overlay());
  Do(Step(OutputStepKind::kResolve));
  replica_.Apply(Put("o2", "later"));
  Rows rows;
  storage::ScanOptions all;
  all.at = at;
  ASSERT_TRUE(reader
                  .Scan(all,
                        [&](const std::string& key, Timestamp, const storage::Version& version) {
                          rows.emplace_back(key, version.value);
                          return true;
                        })
                  .ok());
  EXPECT_EQ(rows, (Rows{{"o1", "new"}}));
}

}  // namespace
}  // namespace kvd::shard
