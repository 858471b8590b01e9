// Logs that RocksDB's own checksum wrote stay readable, and the other way round.
#include "raft/rocks/fast_crc32c.h"

#include <string>

#include "gtest/gtest.h"
#include "proto/foundation/runtime/random.h"

// RocksDB installs no header for it.
namespace rocksdb::crc32c {
uint32_t Extend(uint32_t crc, const char* data, size_t size);
}  // namespace rocksdb::crc32c

namespace kvd::raft {
namespace {

TEST(FastCrc32c, EqualsRocksDbsAtEachSizeAndAlignment) {
  Random random(1);
  std::string bytes(40'000, '\0');
  for (char& c : bytes) c = static_cast<char>(random.Next());
  for (size_t size = 0; size < bytes.size() - 8; size += size < 300 ? 1 : 997) {
    auto before = static_cast<uint32_t>(random.Next());
    const char* data = bytes.data() + random.Below(8);
    ASSERT_EQ(ExtendCrc32c(before, data, size), rocksdb::crc32c::Extend(before, data, size))
        << size;
  }
}

}  // namespace
}  // namespace kvd::raft
