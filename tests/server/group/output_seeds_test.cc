// The output of a job becomes part of a group's data: whoever reads sees all of it or none, as of
// one timestamp, in every phase and between any two steps.
#include <algorithm>
#include <map>

#include "absl/strings/str_cat.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/runtime/random.h"
#include "proto/types/error.h"
#include "tests/server/group/output_replica.h"

namespace kvd::shard {
namespace {

// What there was of each key, and when.
class Model {
 public:
  void Write(const std::string& key, Timestamp at, std::optional<std::string> value,
             Timestamp expiry = Timestamp()) {
    versions_[key][at] = {std::move(value), expiry};
  }
  void Publish(const Rows& rows, bool merge, Timestamp at) {
    for (auto& [key, versions] : versions_) {
      if (!merge && kRange.Contains(key)) versions[at] = {};
    }
    for (const auto& [key, value] : rows) versions_[key][at] = {value, Timestamp()};
  }
  Rows Expected(const KeyRange& range, Timestamp at, bool reverse = false) const {
    Rows rows;
    for (const auto& [key, versions] : versions_) {
      auto next = versions.upper_bound(at);
      if (!range.Contains(key) || next == versions.begin()) continue;
      const auto& [value, expiry] = std::prev(next)->second;
      if (value && (!expiry || at <= expiry)) rows.emplace_back(key, *value);
    }
    if (reverse) std::reverse(rows.begin(), rows.end());
    return rows;
  }

 private:
  std::map<std::string, std::map<Timestamp, std::pair<std::optional<std::string>, Timestamp>>>
      versions_;
};

const std::vector<std::string> kKeys = {"a",
                                        "n",
                                        "o",
                                        std::string("o\0", 2),
                                        std::string("o\0\0", 3),
                                        std::string("o\0\xff", 3),
                                        "o1",
                                        "o2",
                                        std::string("o2\0", 3),
                                        "o22",
                                        "o3",
                                        "o4",
                                        "o5",
                                        "o6",
                                        "o7",
                                        "o8",
                                        "o9",
                                        "o\xff",
                                        "p",
                                        "q"};

class OutputSeeds : public testing::TestWithParam<uint64_t> {
 protected:
  CommandResult All(const Command& command) {
    CommandResult first = replica_.Apply(command);
    CommandResult second = twin_.Apply(command);
    EXPECT_EQ(first.status, second.status);
    EXPECT_EQ(first.answer, second.answer);
    return first;
  }
  void Write() {
    std::string key = kKeys[random_.Below(kKeys.size())];
    uint64_t ttl_ms = random_.Chance(0.1) ? 1 : 0;
    Command command = Put(key, absl::StrCat("v", ++written_), ttl_ms);
    bool deletes = random_.Chance(0.3);
    if (deletes) command.operations[0].type = Operation::Type::kDelete;
    CommandResult result = All(command);
    bool locked = locked_ && kRange.Contains(key);
    EXPECT_EQ(ReasonOf(result.status), locked ? ErrorReason::kConflict : ErrorReason::kNone);
    if (locked || !result.version) return;
    Timestamp expiry = ttl_ms == 0 ? Timestamp() : result.version + (ttl_ms << 18);
    model_.Write(key, result.version,
                 deletes ? std::nullopt : std::optional(absl::StrCat("v", written_)), expiry);
  }
  // What happens to the two replicas meanwhile, each by itself, and to both.
  void Anything() {
    for (auto n = random_.Below(4); n > 0; --n) Write();
    if (random_.Chance(0.3)) {
      Command raise;
      raise.kind = CommandKind::kSafePoint;
      raise.safe_point = replica_.now() - random_.Below(200);
      All(raise);
    }
    for (Replica* replica : {&replica_, &twin_}) {
      if (random_.Chance(0.3)) Collect(replica);
      if (random_.Chance(0.2)) {
        replica->group.reset();
        replica->Open();
      }
    }
    if (random_.Chance(0.2)) Split();
    EXPECT_EQ(replica_.Hash(), twin_.Hash());
  }
  void Collect(Replica* replica) {
    bool all = random_.Chance(0.7);
    storage::GcFilter filter([&](GroupId) { return replica->group->meta().safe_point; }, all);
    replica->engine.Collect(filter, [&] { return all || random_.Chance(0.5); });
  }
  void Split() {
    const auto& shards = replica_.group->meta().shards.shards();
    const ShardDescriptor shard = std::prev(shards.end())->second;
    std::string key = kKeys[random_.Below(kKeys.size())];
    if (key <= shard.range.start) return;
    ShardStep split;
    split.kind = StepKind::kSplit;
    split.operation = OperationId(++operations_);
    split.shard = shard.id;
    split.epoch = shard.epoch;
    split.key = key;
    split.other = ShardId(100 + operations_);
    EXPECT_TRUE(All(Replica::Of(split)).status.ok());
  }
  // At timestamps of all times, but those at which nobody can tell yet.
  void CheckReads() {
    Timestamp floor = replica_.group->meta().floor;
    for (int i = 0; i < 4; ++i) {
      Timestamp at = i == 0 ? replica_.now() : replica_.now() - random_.Below(400);
      if (i == 1 && counts_from_) at = counts_from_;
      if (i == 2 && counts_from_) at = counts_from_ - 1;
      if (at < floor) continue;
      for (Replica* replica : {&replica_, &twin_}) CheckAt(replica, at);
    }
  }
  void CheckAt(Replica* replica, Timestamp at) {
    bool undecided = locked_ && !counts_from_ && at >= prepared_;
    EXPECT_EQ(replica->group->MustWait(KeyRange{"o3", "o4"}, at), undecided);
    EXPECT_EQ(replica->group->MustWait("o5", at), undecided);
    EXPECT_FALSE(replica->group->MustWait("n", at));
    if (undecided) return;
    View view(replica);
    Rows all = model_.Expected(KeyRange(), at);
    for (const std::string& key : kKeys) {
      auto row = std::find_if(all.begin(), all.end(), [&](auto& r) { return r.first == key; });
      EXPECT_EQ(view.Get(key, at), row == all.end() ? "none" : row->second)
          << Printable(key) << " at " << at.value();
    }
    KeyRange range{random_.Chance(0.5) ? "" : kKeys[random_.Below(kKeys.size())],
                   random_.Chance(0.5) ? "" : kKeys[random_.Below(kKeys.size())]};
    bool reverse = random_.Chance(0.5);
    Rows scanned = view.Scan(range, at, reverse, random_.Chance(0.5) ? 0 : random_.Between(1, 9),
                             random_.Between(1, 20));
    EXPECT_EQ(scanned, model_.Expected(range, at, reverse))
        << Printable(range.start) << " to " << Printable(range.end) << " at " << at.value();
  }

  Random random_{GetParam()};
  Replica replica_;
  Replica twin_;
  Model model_;
  uint64_t written_ = 0;
  uint64_t operations_ = 1;
  bool locked_ = false;
  Timestamp prepared_;
  Timestamp counts_from_;  // 0: not committed
};

TEST_P(OutputSeeds, AreSeenWholeOrNotAtAll) {
  for (int i = 0; i < 30; ++i) Write();
  bool merge = random_.Chance(0.5);
  OutputAnswer opened = AnswerOf(All(Of(OpenStep(merge))));
  EXPECT_EQ(opened.ranges, std::vector{kRange});
  Rows rows;
  for (const std::string& key : kKeys) {
    if (kRange.Contains(key) && random_.Chance(0.6)) rows.emplace_back(key, "new " + key);
  }
  std::vector<Command> steps = {Of(OpenStep(merge))};
  for (size_t i = 0; i < rows.size();) {
    size_t count = std::min<size_t>(random_.Between(1, 5), rows.size() - i);
    auto first = rows.begin() + static_cast<ptrdiff_t>(i);
    Rows chunk(first, first + static_cast<ptrdiff_t>(count));
    steps.push_back(Of(StageStep(opened.token, chunk, static_cast<uint32_t>(i))));
    i += count;
  }
  auto again = [&] {
    if (!steps.empty() && random_.Chance(0.3)) All(steps[random_.Below(steps.size())]);
  };
  for (const Command& step : std::vector(steps)) {
    EXPECT_TRUE(All(step).status.ok());
    again();
    Anything();
    CheckReads();
  }
  Command prepare = Of(Step(OutputStepKind::kPrepare, opened.token));
  steps.push_back(prepare);
  prepared_ = AnswerOf(All(prepare)).prepared;
  locked_ = true;
  EXPECT_EQ(prepared_, replica_.now());
  for (int i = 0; i < 2; ++i) {
    again();
    Anything();
    CheckReads();
  }
  // Another group was prepared later.
  Timestamp at = prepared_ + random_.Below(300);
  Command commit = Of(CommitStep(at));
  steps.push_back(commit);
  EXPECT_FALSE(AnswerOf(All(commit)).done);
  EXPECT_GT(replica_.now(), at);
  counts_from_ = at;
  model_.Publish(rows, merge, at);
  bool done = false;
  for (int resolved = 0; !done; ++resolved) {
    ASSERT_LT(resolved, 100);
    CheckReads();
    again();
    Anything();
    CheckReads();
    OutputStep resolve = Step(OutputStepKind::kResolve);
    resolve.limit = static_cast<uint32_t>(random_.Between(1, 6));
    if (random_.Chance(0.3)) resolve.range.end = kKeys[random_.Below(kKeys.size())];
    done = AnswerOf(All(Of(resolve))).done;
  }
  locked_ = false;
  EXPECT_EQ(replica_.Staged(), 0u);
  EXPECT_TRUE(replica_.group->meta().outputs.records().empty());
  for (int i = 0; i < 5; ++i) {
    CheckReads();
    for (const Command& step : steps) All(step);  // each comes late
    Anything();
  }
  CheckReads();
  EXPECT_EQ(replica_.Staged(), 0u);
}

INSTANTIATE_TEST_SUITE_P(Seeds, OutputSeeds, testing::Range<uint64_t>(1, 400));

}  // namespace
}  // namespace kvd::shard
