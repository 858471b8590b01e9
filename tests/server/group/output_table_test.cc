// Outputs of jobs in a group: which steps fit, which jobs give way, and that whatever comes twice
// or late changes nothing.
#include "server/group/state/output_table.h"

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "proto/foundation/encoding/crc32c.h"
#include "proto/types/error.h"
#include "server/group/state/command.h"
#include "server/group/state/output_codec.h"

namespace kvd::shard {
namespace {

using testing::ElementsAre;

const OutputOwner kJob{Timestamp(50), 5};
const OutputOwner kOlder{Timestamp(40), 4};
const OutputOwner kNewer{Timestamp(60), 3};  // its number was given before

class OutputTableTest : public testing::Test {
 protected:
  OutputTableTest() {
    Serve(1, {"", "c"}, ShardState::kServing);
    Serve(2, {"c", "f"}, ShardState::kServing);
    Serve(3, {"f", "h"}, ShardState::kImporting);
    Serve(4, {"h", "m"}, ShardState::kServing);
  }
  void Serve(uint64_t id, KeyRange range, ShardState state) {
    ShardDescriptor shard{ShardId(id), std::move(range), Epoch(1), state};
    if (state != ShardState::kServing) shard.operation = OperationId(1);
    ASSERT_TRUE(shards_.Restore(shard));
  }
  static OutputStep Step(OutputStepKind kind, const OutputOwner& owner = kJob) {
    OutputStep step;
    step.kind = kind;
    step.owner = owner;
    return step;
  }
  static OutputStep OpenStep(const OutputOwner& owner, KeyRange range, uint32_t round = 1) {
    OutputStep step = Step(OutputStepKind::kOpen, owner);
    step.range = std::move(range);
    step.round = round;
    return step;
  }
  static OutputStep Prepare(Timestamp token, const OutputOwner& owner = kJob) {
    OutputStep step = Step(OutputStepKind::kPrepare, owner);
    step.token = token;
    return step;
  }
  OutputEffect Try(const OutputStep& step) {
    now_ = now_ + 10;
    OutputEffect effect = table_.Apply(step, now_, shards_);
    table_.CheckState();
    return effect;
  }
  OutputAnswer Do(const OutputStep& step) {
    OutputEffect effect = Try(step);
    EXPECT_TRUE(effect.status.ok()) << effect.status;
    return effect.answer;
  }
  // Opened and prepared.
  Timestamp Lock(const OutputOwner& owner, const KeyRange& range) {
    return Do(Prepare(Do(OpenStep(owner, range)).token, owner)).prepared;
  }
  void Commit(Timestamp at, const OutputOwner& owner = kJob) {
    OutputStep step = Step(OutputStepKind::kCommit, owner);
    step.at = at;
    now_ = std::max(now_, at);
    Do(step);
  }

  ShardTable shards_;
  OutputTable table_;
  Timestamp now_{100};
};

TEST_F(OutputTableTest, AnEmptyOrInvertedRangeIsRefused) {
  Do(OpenStep(kOlder, {"c", "f"}));
  for (const KeyRange& range : {KeyRange{"e", "d"}, KeyRange{"d", "d"}}) {
    Command command;
    command.kind = CommandKind::kOutput;
    *command.output = OpenStep(kJob, range);
    EXPECT_EQ(Validate(command).code(), absl::StatusCode::kInvalidArgument);
    EXPECT_EQ(Try(*command.output).status.code(), absl::StatusCode::kFailedPrecondition);
    EXPECT_EQ(table_.Find(kJob), nullptr);
    EXPECT_NE(table_.Find(kOlder), nullptr);
  }
}

TEST_F(OutputTableTest, ItTellsWhatIsServed) {
  EXPECT_THAT(Do(OpenStep(kJob, {"b", "i"})).ranges,
              ElementsAre(KeyRange{"b", "f"}, KeyRange{"h", "i"}));
  EXPECT_THAT(Do(OpenStep(kJob, {"b", ""}, 2)).ranges,
              ElementsAre(KeyRange{"b", "f"}, KeyRange{"h", "m"}));
  OutputAnswer none = Do(OpenStep(kJob, {"f", "h"}, 3));
  EXPECT_TRUE(none.ranges.empty() && !none.token);
  EXPECT_TRUE(table_.records().empty());
}

TEST_F(OutputTableTest, ARoundIsOpenedOnce) {
  OutputAnswer first = Do(OpenStep(kJob, {"a", "c"}, 2));
  EXPECT_EQ(Do(OpenStep(kJob, {"a", "c"}, 2)), first);
  Timestamp prepared = Do(Prepare(first.token)).prepared;
  EXPECT_EQ(Do(OpenStep(kJob, {"a", "c"}, 2)), first);
  EXPECT_TRUE(absl::IsFailedPrecondition(Try(OpenStep(kJob, {"a", "c"}, 1)).status));
  EXPECT_TRUE(absl::IsFailedPrecondition(Try(OpenStep(kJob, {"a", "b"}, 2)).status));
  EXPECT_EQ(Do(Prepare(first.token)).prepared, prepared);
  // Other groups have lost what was staged there: the lock is given up.
  OutputEffect anew = Try(OpenStep(kJob, {"a", "c"}, 3));
  EXPECT_TRUE(anew.unlocked && anew.answer.token > first.token && !table_.locks());
  EXPECT_TRUE(absl::IsNotFound(Try(Prepare(first.token)).status));
}

TEST_F(OutputTableTest, ANewerJobTakesThePlaceOfWhatIsOnlyStaged) {
  Timestamp token = Do(OpenStep(kJob, {"a", "c"})).token;
  EXPECT_EQ(ReasonOf(Try(OpenStep(kOlder, {"b", "d"})).status), ErrorReason::kConflict);
  Do(OpenStep(kOlder, {"c", "d"}));
  EXPECT_EQ(table_.records().size(), 2u);
  OutputEffect newer = Try(OpenStep(kNewer, {"b", "d"}));
  EXPECT_TRUE(newer.status.ok());
  EXPECT_THAT(newer.erased, ElementsAre(KeyRange{"c", "d"}, KeyRange{"a", "c"}));
  EXPECT_TRUE(absl::IsNotFound(Try(Prepare(token)).status));
}

TEST_F(OutputTableTest, WhatIsBeingPublishedComesToItsEnd) {
  Timestamp prepared = Lock(kJob, {"a", "c"});
  EXPECT_EQ(ReasonOf(Try(OpenStep(kNewer, {"b", "d"})).status), ErrorReason::kBusy);
  Commit(prepared);
  EXPECT_EQ(ReasonOf(Try(OpenStep(kNewer, {"b", "d"})).status), ErrorReason::kBusy);
  EXPECT_TRUE(absl::IsFailedPrecondition(Try(Step(OutputStepKind::kDiscard)).status));
  EXPECT_TRUE(absl::IsFailedPrecondition(Try(OpenStep(kJob, {"a", "c"}, 2)).status));
  // A controller that has lost the decision is told of it.
  EXPECT_EQ(Do(Step(OutputStepKind::kResolve)).prepared, prepared);
  OutputEffect effect;
  table_.Resolve(kJob, "", &effect);
  EXPECT_TRUE(effect.answer.done);
  Do(OpenStep(kNewer, {"b", "d"}));
  OutputAnswer over = Do(Step(OutputStepKind::kResolve));
  EXPECT_TRUE(over.done && over.prepared == prepared);
  EXPECT_TRUE(absl::IsFailedPrecondition(Try(Step(OutputStepKind::kDiscard)).status));
}

TEST_F(OutputTableTest, ShardsWaitForWhatIsStagedButNotForEver) {
  Timestamp first = Do(OpenStep(kJob, {"a", "c"})).token;
  Timestamp soon = TimestampFromMillis(MillisOf(now_) + 899'000);
  EXPECT_NE(table_.StagedOn({"b", "d"}, soon), nullptr);
  EXPECT_EQ(table_.StagedOn({"c", "d"}, soon), nullptr);
  now_ = soon;
  OutputStep again = OpenStep(kJob, {"a", "c"}, 2);
  again.at = first;
  Do(again);
  EXPECT_EQ(table_.StagedOn({"b", "d"}, TimestampFromMillis(MillisOf(soon) + 2'000)), nullptr)
      << "a round after the other does not hold them longer";
}

TEST_F(OutputTableTest, OnlyWhatIsPreparedIsCommitted) {
  auto commit = [&](uint64_t at) {
    OutputStep step = Step(OutputStepKind::kCommit);
    step.at = Timestamp(at);
    return Try(step).status;
  };
  EXPECT_TRUE(commit(1).ok()) << "a group that had no part in it";
  EXPECT_TRUE(table_.records().empty());
  Timestamp token = Do(OpenStep(kJob, {"a", "c"})).token;
  EXPECT_TRUE(absl::IsFailedPrecondition(commit(now_.value())));
  uint64_t prepared = Do(Prepare(token)).prepared.value();
  EXPECT_TRUE(absl::IsFailedPrecondition(commit(prepared - 1)));
  EXPECT_TRUE(commit(prepared).ok());
  EXPECT_TRUE(commit(prepared).ok());
  EXPECT_TRUE(absl::IsFailedPrecondition(commit(prepared + 1)));
}

TEST_F(OutputTableTest, WhoMustWait) {
  Timestamp prepared = Lock(kJob, {"b", "i"});
  EXPECT_FALSE(table_.MustWait("c", prepared - 1));
  EXPECT_TRUE(table_.MustWait("c", prepared) && table_.MustWait("h", prepared));
  EXPECT_FALSE(table_.MustWait("a", prepared) || table_.MustWait("g", prepared));
  EXPECT_TRUE(table_.MustWait(KeyRange{"e", "g"}, prepared));
  EXPECT_TRUE(table_.MustWait(KeyRange{"g", ""}, prepared));
  EXPECT_FALSE(table_.MustWait(KeyRange{"f", "h"}, prepared));
  EXPECT_FALSE(table_.MustWait(KeyRange{"", "b"}, prepared));
  EXPECT_FALSE(table_.MustWait(KeyRange{"i", ""}, prepared));
  EXPECT_EQ(table_.LockOn("c")->owner, kJob);
  EXPECT_EQ(table_.LockOn("g"), nullptr);
  EXPECT_EQ(table_.SettledUpto({"a", "c"}), prepared - 1);
  EXPECT_EQ(table_.SettledUpto({"f", "h"}), kTimestampMax);
  EXPECT_EQ(table_.pin(), prepared - 1);
  Commit(prepared);
  EXPECT_FALSE(table_.MustWait("c", prepared));
  EXPECT_NE(table_.LockOn("c"), nullptr);
}

TEST_F(OutputTableTest, WhatIsResolvedIsReadAsVersions) {
  Timestamp prepared = Lock(kJob, {"b", "i"});
  EXPECT_TRUE(table_.overlay().empty());
  Commit(prepared);
  auto decided = [&](const char* key) { return table_.overlay().Find(key, prepared) != nullptr; };
  EXPECT_TRUE(decided("b") && decided("e") && decided("h"));
  EXPECT_FALSE(decided("a") || decided("g") || decided("i"));
  EXPECT_EQ(table_.overlay().Find("b", prepared - 1), nullptr);
  OutputEffect effect;
  table_.Resolve(kJob, "d", &effect);
  EXPECT_TRUE(!decided("b") && decided("d") && decided("h"));
  table_.Resolve(kJob, "h", &effect);
  EXPECT_TRUE(!decided("e") && decided("h"));
  table_.CheckState();
}

TEST_F(OutputTableTest, OfJobsThatAreOverNothingIsLeft) {
  Do(OpenStep(kOlder, {"a", "b"}));
  Timestamp prepared = Lock(kJob, {"b", "c"});
  Do(Step(OutputStepKind::kDiscard, {Timestamp(45), 1}));
  OutputStep open = OpenStep(kNewer, {"d", "e"});
  open.closed_below = kNewer.submitted;
  Do(open);
  EXPECT_EQ(table_.records().size(), 1u);
  EXPECT_TRUE(table_.over().empty() && !table_.locks());
  EXPECT_TRUE(absl::IsFailedPrecondition(Try(OpenStep(kJob, {"b", "c"})).status));
  EXPECT_TRUE(absl::IsNotFound(Try(Prepare(prepared)).status));
  EXPECT_TRUE(Do(Step(OutputStepKind::kDiscard)).done);
  EXPECT_TRUE(Do(Step(OutputStepKind::kCommit)).done);
  EXPECT_TRUE(table_.over().empty()) << "nothing is remembered of them";
}

TEST_F(OutputTableTest, WhatIsCommittedIsAnOrphanWithoutItsJob) {
  Commit(Lock(kJob, {"b", "c"}));
  EXPECT_EQ(table_.Orphan(), nullptr);
  OutputStep open = OpenStep(kNewer, {"d", "e"});
  open.closed_below = kNewer.submitted;
  Do(open);
  ASSERT_NE(table_.Orphan(), nullptr);
  EXPECT_EQ(table_.Orphan()->owner, kJob);
}

TEST_F(OutputTableTest, OtherKeysMakeWhatIsStagedWorthless) {
  Do(OpenStep(kJob, {"a", "i"}));
  Lock(kOlder, {"i", "k"});
  EXPECT_TRUE(table_.Moved({"k", "m"}).changed.empty());
  EXPECT_THAT(table_.Moved({"f", "j"}).changed, ElementsAre(kJob));
  EXPECT_NE(table_.Find(kOlder), nullptr) << "others may count on it";
}

TEST(OutputCodec, WhatIsEncodedComesBack) {
  Command command;
  command.kind = CommandKind::kOutput;
  OutputStep& step = *command.output;
  step = {OutputStepKind::kStage,
          kJob,
          Timestamp(3),
          4,
          {"a", std::string("b\0", 2)},
          true,
          /*exclusive=*/false,
          /*allows_expiry=*/false,
          /*writer=*/Timestamp(),
          Timestamp(5),
          "",
          true,
          /*blocks=*/{},
          Timestamp(6),
          7};
  AppendOutputRow(&step.rows, {"a", 300, ValueChecksum("a", "value"), "value"});
  auto decoded = DecodeCommand(Encode(command));
  ASSERT_TRUE(decoded.ok());
  EXPECT_EQ(*decoded->output, step);
  EXPECT_TRUE(Validate(command).ok()) << Validate(command);
  OutputAnswer answer{Timestamp(1), {{"a", "b"}, {"c", ""}}, Timestamp(2), true};
  EXPECT_EQ(DecodeOutputAnswer(Encode(answer)), answer);
  OutputRecord record{kJob,
                      OutputPhase::kCommitted,
                      2,
                      {"a", ""},
                      true,
                      Timestamp(3),
                      {{"a", "b"}},
                      Timestamp(4),
                      Timestamp(5),
                      "aa"};
  EXPECT_EQ(DecodeOutputRecord(Encode(record)), record);
}

// What a group could never apply, or would read as damage, does not get into its log.
TEST(OutputCodec, WrongRowsAreRefused) {
  auto refused = [](const std::vector<OutputRow>& rows) {
    Command command;
    command.kind = CommandKind::kOutput;
    command.output->kind = OutputStepKind::kStage;
    command.output->owner = kJob;
    for (const OutputRow& row : rows) AppendOutputRow(&command.output->rows, row);
    return Validate(command).code();
  };
  uint32_t a = ValueChecksum("a", "v"), b = ValueChecksum("b", "v");
  EXPECT_EQ(refused({{"a", 0, a, "v"}, {"b", 0, b, "v"}}), absl::StatusCode::kOk);
  EXPECT_EQ(refused({{"b", 0, b, "v"}, {"a", 0, a, "v"}}), absl::StatusCode::kInvalidArgument);
  EXPECT_EQ(refused({{"a", 0, a, "v"}, {"a", 0, a, "v"}}), absl::StatusCode::kInvalidArgument);
  EXPECT_EQ(refused({{"", 0, a, "v"}}), absl::StatusCode::kInvalidArgument);
  EXPECT_EQ(refused({{"a", 0, b, "v"}}), absl::StatusCode::kDataLoss);
}

}  // namespace
}  // namespace kvd::shard
