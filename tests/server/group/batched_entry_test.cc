// Log entries with several writes, and entries that share a write batch, have the effects and
// results of separate ones.
#include <map>
#include <set>
#include <tuple>

#include "absl/strings/str_cat.h"
#include "proto/foundation/runtime/random.h"
#include "server/group/entry_batcher.h"
#include "tests/server/group/output_replica.h"

namespace kvd::shard {
namespace {

// The entries that a leader makes of these writes, if all of them arrive during one round.
std::vector<std::string> BatchedEntries(const std::vector<Command>& writes) {
  EntryBatcher batcher;
  std::vector<std::string> entries;
  for (const Command& write : writes) {
    EXPECT_TRUE(EntryBatcher::Accepts(write));
    std::string bytes = EncodeBatched(write);
    raft::Batching place =
        batcher.Place(write, bytes.size(), entries.empty() ? 0 : entries.back().size());
    batcher.Add(write, place);
    if (place == raft::Batching::kOpen) entries.emplace_back();
    entries.back() += bytes;
  }
  return entries;
}

// Applies the entries in one call, and returns the result of each command.
std::vector<CommandResult> ApplyTogether(Replica& replica, const std::vector<std::string>& data) {
  std::vector<raft::Entry> entries;
  std::vector<raft::ApplyItem> items;
  entries.reserve(data.size());
  Index index = replica.group->meta().applied.index;
  for (const std::string& bytes : data) {
    entries.push_back({Term(1), ++index, raft::EntryType::kCommand, bytes});
    items.push_back({&entries.back(), nullptr});
  }
  std::vector<CommandResult> results;
  replica.group->on_applied = [&](const auto&, const CommandResult& one) {
    results.push_back(one);
  };
  EXPECT_EQ(replica.group->Apply(items).value_or(0), items.size());
  replica.group->on_applied = nullptr;
  return results;
}

std::vector<Operation> RandomOperations(Random& random) {
  std::set<uint64_t> keys;
  for (uint64_t n = random.Between(1, 2); n > 0; --n) keys.insert(random.Below(60));
  std::vector<Operation> operations;
  for (uint64_t key : keys) {
    Operation op = Put(absl::StrCat(".etcd:", key), random.Chance(0.8) ? "7" : "x").operations[0];
    if (random.Chance(0.4)) op.type = static_cast<Operation::Type>(random.Between(2, 4));
    op.delta = 3;
    op.keeps_lifetime = random.Chance(0.2);
    op.leased = !op.keeps_lifetime && random.Chance(0.2);
    op.ttl_ms = !op.keeps_lifetime && random.Chance(0.2) ? 1000 : 0;
    operations.push_back(op);
  }
  return operations;
}

// Some of the writes are retries or copies of earlier ones.
std::vector<Command> RandomWrites(Random& random, ClientId client, Timestamp now) {
  std::vector<Command> writes;
  for (uint64_t n = 1; n <= 50; ++n) {
    Command write{.timestamp = now + random.Below(100), .expiring_ms = 5000, .token = now};
    if (random.Chance(0.8)) write.writer = {client, Sequence(n)};
    write.operations = RandomOperations(random);
    if (random.Chance(0.2)) {
      write.conditions.push_back(
          {absl::StrCat(".etcd:", random.Below(60)), Condition::Test::kPresent});
      if (random.Chance(0.5)) write.otherwise = RandomOperations(random);
    }
    if (n > 1 && random.Chance(0.15)) {
      write = writes[random.Below(writes.size())];
      write.attempt = static_cast<uint32_t>(random.Between(1, 2));
    }
    writes.push_back(write);
  }
  return writes;
}

auto VisibleFields(const CommandResult& r) {
  return std::tuple(r.status, r.applied_at.value(), r.duplicate, r.conditions_held,
                    r.version.value(), r.items, r.failed_condition, r.current_version.value());
}

storage::MemoryEngine::Map WithoutAppliedIndex(const Replica& replica) {
  storage::MemoryEngine::Map contents = replica.engine.contents();
  contents.erase(AppliedKey(GroupId(2)));
  return contents;
}

void CompareWithOneEntryForEachWrite(Replica& batched, Replica& single) {
  Random random(1);
  for (uint64_t round = 1; round <= 100; ++round) {
    SCOPED_TRACE(round);
    std::vector<Command> writes = RandomWrites(random, ClientId(round), single.now());
    std::vector<CommandResult> results = ApplyTogether(batched, BatchedEntries(writes));
    ASSERT_EQ(results.size(), writes.size());
    for (size_t i = 0; i < writes.size(); ++i)
      ASSERT_EQ(VisibleFields(results[i]),
                VisibleFields(ApplyTogether(single, {Encode(writes[i])}).at(0)))
          << i;
    ASSERT_TRUE(WithoutAppliedIndex(batched) == WithoutAppliedIndex(single));
  }
  EXPECT_GE(batched.group->CommandsPerEntry(), 3u);
  EXPECT_EQ(single.group->CommandsPerEntry(), 1u);
}

TEST(BatchedEntry, EqualsOneEntryForEachWrite) {
  Replica batched, single;
  CompareWithOneEntryForEachWrite(batched, single);
}

TEST(BatchedEntry, GivesEachWriteItsOwnEtcdRevision) {
  Replica batched, single;
  for (Replica* replica : {&batched, &single})
    const_cast<GroupMeta&>(replica->group->meta()).etcd.revision = 1;
  CompareWithOneEntryForEachWrite(batched, single);
  EXPECT_GT(batched.group->meta().etcd.revision, 1000);
}

// Marks some of the conditions that hold on the replica, and some deletes of its live keys.
void Precheck(const Replica& replica, Random& random, Command* write) {
  auto find = [&](const std::string& key) {
    return replica.group->reader().Get(key, kTimestampMax).value();
  };
  for (Condition& condition : write->conditions)
    condition.prechecked = Satisfies(find(condition.key), condition) && random.Chance(0.9);
  for (Operation& op : write->operations)
    op.prechecked = op.type == Operation::Type::kDelete && find(op.key) && random.Chance(0.9);
}

TEST(BatchedEntry, PrechecksChangeNeitherResultsNorEffects) {
  for (int64_t etcd_revision : {0, 1}) {
    Replica trusting, checking;
    for (Replica* replica : {&trusting, &checking})
      const_cast<GroupMeta&>(replica->group->meta()).etcd.revision = etcd_revision;
    Random random(1);
    size_t marked = 0;
    for (uint64_t round = 1; round <= 40; ++round) {
      for (Command& write : RandomWrites(random, ClientId(round), checking.now())) {
        const std::string plain = EncodeBatched(write);
        Precheck(trusting, random, &write);
        marked += EncodeBatched(write) != plain ? 1 : 0;
        ASSERT_EQ(VisibleFields(ApplyTogether(trusting, {EncodeBatched(write)}).at(0)),
                  VisibleFields(ApplyTogether(checking, {plain}).at(0)));
      }
      ASSERT_TRUE(trusting.engine.contents() == checking.engine.contents());
    }
    EXPECT_GT(marked, 300u);
  }
}

// A command that reads or writes keys. `prepared` has the runs that hold locks, with a key of each.
Command RandomCommand(Random& random, Timestamp now,
                      const std::map<uint64_t, std::string>& prepared) {
  auto key = [&random] { return absl::StrCat(".etcd:", random.Below(60)); };
  Command command{.timestamp = now + 2, .expiring_ms = 5000 + now.value() * 20};
  uint64_t kind = random.Below(10);
  if (kind == 0) {
    command.kind = CommandKind::kDeleteRange;
    command.range.start = key();
    command.range.end = PrefixEnd(command.range.start);
  } else if (kind == 1) {
    command.kind = CommandKind::kExpire;
    command.limit = 100;
  } else if (kind == 2 && !prepared.empty()) {
    command.kind = CommandKind::kTransaction;
    command.transaction->kind = TransactionStepKind::kResolve;
    std::tie(command.transaction->run, command.transaction->key) = *prepared.begin();
    command.transaction->at = now + 1;
  } else {
    command.operations = RandomOperations(random);
    if (random.Chance(0.2)) command.conditions.push_back({key(), Condition::Test::kPresent});
    if (kind > 4) return command;
    command.kind = CommandKind::kTransaction;
    TransactionStep& step = *command.transaction;
    step.kind = kind == 3 ? TransactionStepKind::kPrepare : TransactionStepKind::kDecide;
    step.run = now.value();
    step.key = command.PrimaryKey();
    step.term = Term(1);
    step.epoch = Epoch(1);
  }
  return command;
}

// Replicas end their write batches at different entries. They diverge if a handler does not declare
// a read of the engine, or a key that it writes.
TEST(WriteBatch, ItsEndsDoNotChangeTheEffectsOfCommands) {
  std::map<CommandKind, size_t> effective;
  for (uint64_t seed = 1; seed <= 100; ++seed) {
    SCOPED_TRACE(seed);
    Random random(seed);
    Replica together, single;
    std::map<uint64_t, std::string> prepared;
    std::vector<std::string> entries;
    std::vector<CommandResult> expected;
    while (entries.size() < 100) {
      Command command = RandomCommand(random, single.now(), prepared);
      entries.push_back(Encode(command));
      expected.push_back(ApplyTogether(single, {entries.back()}).at(0));
      effective[command.kind] += expected.back().version || expected.back().deleted != 0 ? 1 : 0;
      if (command.kind != CommandKind::kTransaction) continue;
      const TransactionStep& step = *command.transaction;
      prepared.erase(step.run);
      if (single.group->meta().transactions.parts().contains(step.run))
        prepared[step.run] = step.key;
    }
    std::vector<CommandResult> results = ApplyTogether(together, entries);
    ASSERT_EQ(results.size(), expected.size());
    for (size_t i = 0; i < results.size(); ++i) {
      ASSERT_EQ(VisibleFields(results[i]), VisibleFields(expected[i])) << i;
      ASSERT_EQ(results[i].answer, expected[i].answer) << i;
    }
    ASSERT_TRUE(together.engine.contents() == single.engine.contents());
  }
  EXPECT_EQ(effective.size(), 4u);
  for (const auto& [kind, count] : effective) EXPECT_GT(count, 50u) << static_cast<int>(kind);
}

TEST(BatchedEntry, IsBoundedInBytesAndInReads) {
  std::vector<Command> puts, deletes;
  for (int i = 0; i < 20; ++i) {
    puts.push_back(Put(absl::StrCat("users/", i, "/preferences"), std::string(4000, 'v')));
    deletes.push_back(puts.back());
    deletes.back().operations[0].type = Operation::Type::kDelete;
  }
  EXPECT_EQ(BatchedEntries(puts).size(), 2u);
  EXPECT_EQ(BatchedEntries(deletes).size(), 2u);
  EXPECT_FALSE(EntryBatcher::Accepts(Put("k", std::string(9000, 'v'))));
  puts[0].conditions.push_back({.key = "a", .test = Condition::Test::kUnchanged, .end = "b"});
  EXPECT_FALSE(EntryBatcher::Accepts(puts[0]));
}

TEST(BatchedEntry, HasItsLastTimestampAtTheEndAndIsNotDecodedInPart) {
  Command first = Put("a", "1"), second = Put("b", "2");
  first.timestamp = Timestamp(5);
  second.timestamp = Timestamp(9);
  std::string entry = EncodeBatched(first) + EncodeBatched(second);
  EXPECT_EQ(LastTimestampOf(entry), Timestamp(9));
  EXPECT_EQ(LastTimestampOf(Encode(first)), Timestamp(5));
  EXPECT_EQ(Encode(DecodeCommandAt(entry, 1).value()), Encode(second));
  EXPECT_FALSE(DecodeCommand(entry).ok());
  for (size_t size = 0; size < entry.size(); ++size)
    EXPECT_FALSE(DecodeCommandAt(entry.substr(0, size), 1).ok()) << size;
}

}  // namespace
}  // namespace kvd::shard
