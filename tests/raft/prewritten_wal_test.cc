// The zeroes that are written ahead of the write-ahead log never replace a record.
#include "raft/log/rocks/prewritten_wal.h"

#include "proto/foundation/base/files.h"
#include "proto/foundation/encryption/file_cipher.h"
#include "proto/foundation/tls/openssl_lifetime.h"
#include "tests/raft/log_store_fixture.h"

namespace kvd::raft {
namespace {

std::string ContentsOf(const std::string& path) {
  std::ifstream in(path, std::ios::binary);
  return ReadAll(in);
}

// Without preallocated space, as on a full disk, the file must not grow by the zeroes.
TEST(PrewrittenWal, ChangesNeitherContentsNorSize) {
  for (uint64_t preallocated : {0, 100'000, 2'000'000}) {
    ScratchDirectory directory;
    std::string path = directory.path() + "/1.log", written;
    std::unique_ptr<rocksdb::FSWritableFile> file;
    ASSERT_TRUE(rocksdb::FileSystem::Default()->NewWritableFile(path, {}, &file, nullptr).ok());
    std::filesystem::resize_file(path, preallocated);
    file = Prewrite(std::move(file), path);
    for (size_t i = 0; i < 600; ++i) {
      std::string record(i == 300 ? 400'000 : 1 + i * 37 % 3000, static_cast<char>('a' + i % 26));
      ASSERT_TRUE(file->Append(record, {}, nullptr).ok());
      written += record;
      ASSERT_EQ(std::filesystem::file_size(path), std::max(written.size(), preallocated));
    }
    written.resize(std::max(written.size(), preallocated));
    EXPECT_TRUE(ContentsOf(path) == written) << preallocated;
  }
}

// Precedes LogStoreTest as a base class, so that the key outlives the store.
class DataKeyIfParam : public testing::WithParamInterface<bool> {
 protected:
  DataKeyIfParam() {
    // As in kvd: RocksDB's threads use OpenSSL, and outlive its exit handler.
    tls::DisableOpenSslCleanup();
    if (GetParam()) UseDataKeys({Key256{1, 2, 3}});
  }
  ~DataKeyIfParam() override { UseDataKeys({}); }
};

class PrewrittenLog : public DataKeyIfParam, public LogStoreTest {};

// The sectors of an unsynced write can reach the disk in any order.
TEST_P(PrewrittenLog, RecoversFromATornWriteAmongTheZeroes) {
  constexpr uint64_t kEntries = 200;
  const std::string data(2000, 'd');
  Create();
  for (uint64_t index = 1; index <= kEntries; ++index) Append({Make(index, 1, data)});
  std::string path = NewestLog(), crashed = ContentsOf(path);
  store_.reset();
  crashed.resize(std::max<size_t>(crashed.size(), 1 << 20));
  crashed.replace(crashed.find_last_not_of('\0') + 4096, 512, 512, 'x');
  std::ofstream(path, std::ios::binary) << crashed;
  Reopen();
  EXPECT_TRUE(store_->opening_report().starts_with("truncated")) << store_->opening_report();
  ASSERT_EQ(logs_[0].entries.size(), kEntries);
  for (const EntryPtr& entry : logs_[0].entries) ASSERT_EQ(entry->data, data);
}

INSTANTIATE_TEST_SUITE_P(Encryption, PrewrittenLog, testing::Bool());

}  // namespace
}  // namespace kvd::raft
