// What commands go by is read from disk: they give the same as from memory.
#include "proto/foundation/encoding/crc32c.h"
#include "server/group/apply/executor.h"
#include "tests/server/storage/cold_files.h"

namespace kvd::shard {
namespace {

using storage::ColdFiles;

// Where a state is kept, and what applying commands to it needs.
struct Replica {
  explicit Replica(storage::Engine* engine_in) : engine(engine_in) {
    KVD_CHECK(meta.shards.Restore({ShardId(1), KeyRange(), Epoch(1), ShardState::kServing}));
  }
  storage::Engine* const engine;
  GroupMeta meta;
  WriterTable writers;
  storage::RowCache rows{0, 0};
  RecentWrites recent{0};
};

// Conditions, counters and deletes go by what is stored: each replica must find the same.
TEST_F(ColdFiles, CommandsGiveWhatTheyGiveFromMemory) {
  Replica cold(engine_.get()), warm(&memory_);
  for (int i = 0; i < 500; ++i) {
    clock_ = clock_ + 1;
    Command command;
    std::string key = KeyOf(random_.Below(kKeys));
    Condition condition;
    condition.key = KeyOf(random_.Below(kKeys));
    if (random_.Chance(0.5)) condition.test = Condition::Test::kPresent;
    if (random_.Chance(0.7)) command.conditions.push_back(condition);
    auto type = static_cast<Operation::Type>(random_.Between(1, 4));
    command.operations.push_back({type, key, "", ValueChecksum(key, ""), 0, 1});
    if (random_.Chance(0.1)) {
      command.kind = CommandKind::kDeleteRange;
      command.range = {key, KeyOf(kKeys)};
      command.limit = 10;
    }
    auto apply = [&](Replica& replica) {
      auto batch = replica.engine->NewBatch();
      Executor executor(kGroup, replica.engine, &replica.meta, &replica.writers, batch.get(),
                        &replica.rows, &replica.recent, nullptr);
      auto result = command.kind == CommandKind::kWrite ? executor.Write(command, clock_)
                                                        : executor.DeleteRange(command, clock_);
      bool written = Attempt::HasMissed() || replica.engine->Write(*batch).ok();
      EXPECT_TRUE(written);
      return result;
    };
    auto got = InAttempts([&] { return apply(cold); });
    auto wanted = apply(warm);
    ASSERT_TRUE(got.ok() && wanted.ok()) << got.status() << wanted.status();
    ASSERT_EQ(got->status, wanted->status);
    ASSERT_EQ(got->conditions_held, wanted->conditions_held);
    ASSERT_EQ(got->current_version, wanted->current_version);
    ASSERT_EQ(got->deleted, wanted->deleted);
    ASSERT_EQ(got->resume_key, wanted->resume_key);
    ASSERT_EQ(got->items.size(), wanted->items.size());
    for (size_t n = 0; n < got->items.size(); ++n) {
      ASSERT_EQ(got->items[n].existed, wanted->items[n].existed);
      ASSERT_EQ(got->items[n].length, wanted->items[n].length);
      ASSERT_EQ(got->items[n].counter, wanted->items[n].counter);
    }
  }
  for (int i = 0; i < 200; ++i) ASSERT_NO_FATAL_FAILURE(ReadSomething());
  EXPECT_EQ(engine_->loop_reads(), 0u);
}

}  // namespace
}  // namespace kvd::shard
