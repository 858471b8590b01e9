// One replica of a group for tests of jobs' outputs, the steps it is given, and what a reader sees.
#pragma once

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "gtest/gtest.h"
#include "proto/foundation/encoding/crc32c.h"
#include "server/group/data_group.h"
#include "server/group/state/output_codec.h"
#include "server/group/state/shard_codec.h"
#include "tests/sim/memory/memory_engine.h"

namespace kvd::shard {

using Rows = std::vector<std::pair<std::string, std::string>>;

inline constexpr ShardId kShard{1};
inline const OutputOwner kJob{Timestamp(70), 7};
inline const KeyRange kRange{"o", "p"};

// One replica of a group that applies what it is given, without a host.
struct Replica {
  Replica() {
    Open();
    EXPECT_TRUE(group->Wipe(ReplicaId(1)).ok());
    ShardStep install;
    install.operation = OperationId(1);
    install.shard = kShard;
    install.epoch = Epoch(1);
    EXPECT_TRUE(Apply(Of(install)).status.ok());
  }
  void Open() {
    auto opened = DataGroup::Open(&engine, GroupId(2), DataGroupOptions());
    ASSERT_TRUE(opened.ok()) << opened.status();
    group = *std::move(opened);
    group->on_applied = [this](const raft::Entry&, const CommandResult& r) { result = r; };
    group->on_shards_changed = [this] { ++told; };
  }
  static Command Of(const ShardStep& step) {
    Command command;
    command.kind = CommandKind::kShard;
    command.step = step;
    return command;
  }
  CommandResult Apply(Command command) {
    command.timestamp = std::max(command.timestamp, group->meta().clock + 10);
    raft::Entry entry{Term(1), group->meta().applied.index + 1, raft::EntryType::kCommand,
                      Encode(command)};
    raft::ApplyItem item{&entry, nullptr};
    EXPECT_TRUE(group->Apply(absl::MakeConstSpan(&item, 1)).ok());
    group->meta().outputs.CheckState();
    return result;
  }
  Timestamp now() const { return group->meta().clock; }
  uint64_t Hash() const {
    const GroupMeta& meta = group->meta();
    auto totals = HashState(engine, GroupId(2), meta.safe_point, meta.clock);
    EXPECT_TRUE(totals.ok() && totals->damaged == 0) << totals.status();
    return totals->hash;
  }
  uint64_t Staged() const {
    auto [begin, end] = storage::StagedBounds(GroupId(2), KeyRange());
    return static_cast<uint64_t>(
        std::distance(engine.contents().lower_bound(begin), engine.contents().lower_bound(end)));
  }

  storage::MemoryEngine engine;
  std::unique_ptr<DataGroup> group;
  CommandResult result;
  int told = 0;
};

inline Command Put(const std::string& key, const std::string& value, uint64_t ttl_ms = 0) {
  Command command;
  command.operations.resize(1);
  Operation& op = command.operations[0];
  op.key = key;
  op.value = value;
  op.crc32c = ValueChecksum(key, value);
  op.ttl_ms = ttl_ms;
  return command;
}

inline Command Of(OutputStep step, const OutputOwner& owner = kJob) {
  step.owner = owner;
  Command command;
  command.kind = CommandKind::kOutput;
  if (step.kind == OutputStepKind::kCommit) command.timestamp = step.at + 1;
  command.output = std::move(step);
  return command;
}

inline OutputStep Step(OutputStepKind kind, Timestamp token = Timestamp()) {
  OutputStep step;
  step.kind = kind;
  step.token = token;
  return step;
}

inline OutputStep OpenStep(bool merge = false, uint64_t round = 1) {
  OutputStep step = Step(OutputStepKind::kOpen);
  step.range = kRange;
  step.merge = merge;
  step.round = round;
  return step;
}

inline OutputStep StageStep(Timestamp token, const Rows& rows, uint32_t partition = 0) {
  OutputStep step = Step(OutputStepKind::kStage, token);
  for (const auto& [key, value] : rows)
    AppendOutputRow(&step.rows, {key, partition, ValueChecksum(key, value), value});
  return step;
}

inline OutputStep CommitStep(Timestamp at) {
  OutputStep step = Step(OutputStepKind::kCommit);
  step.at = at;
  return step;
}

inline OutputAnswer AnswerOf(const CommandResult& result) {
  EXPECT_TRUE(result.status.ok()) << result.status;
  return DecodeOutputAnswer(result.answer).value_or(OutputAnswer());
}

// What a reader sees, asked in every way there is.
class View {
 public:
  explicit View(Replica* replica) : replica_(replica) {}

  std::string Get(const std::string& key, Timestamp at) const {
    auto found = replica_->group->reads().Get(key, at);
    EXPECT_TRUE(found.ok()) << found.status();
    return found.ok() && found->has_value() ? std::string((*found)->version.value) : "none";
  }
  // Page by page, each of a few versions.
  Rows Scan(const KeyRange& range, Timestamp at, bool reverse, uint64_t examined_max,
            size_t page_rows) const {
    Rows rows;
    storage::ScanOptions options;
    options.range = range;
    options.at = at;
    options.reverse = reverse;
    options.examined_max = examined_max;
    for (bool more = true; more;) {
      size_t taken = 0;
      std::optional<std::string> resume;
      auto scanned = replica_->group->reader().Scan(
          options, [&](const std::string& key, Timestamp, const storage::Version& version) {
            if (taken++ == page_rows) {
              resume = key;
              return false;
            }
            rows.emplace_back(key, version.value);
            return true;
          });
      EXPECT_TRUE(scanned.ok()) << scanned.status();
      if (!scanned.ok()) return rows;
      if (scanned->has_value()) resume = **scanned;
      more = resume.has_value();
      if (!more) break;
      (reverse ? options.range.end : options.range.start) = reverse ? *resume + '\0' : *resume;
    }
    return rows;
  }

 private:
  Replica* const replica_;
};

}  // namespace kvd::shard
