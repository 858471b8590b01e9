// Iterators over copied pairs against those of an engine that has the same.
#include "server/storage/engine/copied_range.h"

#include "gtest/gtest.h"
#include "proto/foundation/runtime/random.h"
#include "tests/sim/memory/memory_engine.h"

namespace kvd::storage {
namespace {

class CopiedRangeTest : public testing::TestWithParam<uint64_t> {
 protected:
  std::string Key() { return std::string(1, static_cast<char>('a' + random_.Below(12))); }
  static std::string At(const Iterator& it) {
    return it.Valid() ? std::string(it.key()) + "=" + std::string(it.value()) : "end";
  }

  Random random_{GetParam()};
};

TEST_P(CopiedRangeTest, ReadsAsTheEngineDoes) {
  MemoryEngine engine;
  auto batch = engine.NewBatch();
  for (int i = 0; i < 6; ++i) batch->Put(Key(), std::to_string(i));
  ASSERT_TRUE(engine.Write(*batch).ok());
  auto copy = CopiedRange::Copy(engine, "b", "k");
  ASSERT_TRUE(copy.ok());
  for (int round = 0; round < 200; ++round) {
    IterateOptions options;
    options.lower = std::max(Key(), std::string("b"));
    options.upper = std::min(Key(), std::string("k"));
    auto expected = engine.NewIterator(options);
    auto it = (*copy)->NewIterator(options);
    std::string key = Key();
    bool back = random_.Chance(0.5);
    back ? expected->SeekForPrev(key) : expected->Seek(key);
    back ? it->SeekForPrev(key) : it->Seek(key);
    ASSERT_EQ(At(*it), At(*expected)) << options.lower << options.upper << key << back;
    while (expected->Valid()) {
      back ? expected->Prev() : expected->Next();
      back ? it->Prev() : it->Next();
      ASSERT_EQ(At(*it), At(*expected)) << options.lower << options.upper << key << back;
    }
  }
  for (const char* key : {"b", "c", "d", "e", "f", "g", "h", "i", "j"}) {
    EXPECT_EQ(*(*copy)->Get(key), *engine.Get(key));
  }
}

INSTANTIATE_TEST_SUITE_P(, CopiedRangeTest, testing::Range<uint64_t>(1, 11));

}  // namespace
}  // namespace kvd::storage
