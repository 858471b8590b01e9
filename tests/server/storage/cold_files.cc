#include "tests/server/storage/cold_files.h"

#include <sys/uio.h>
#include <unistd.h>

#include <cerrno>

#include "absl/strings/str_cat.h"
#include "proto/foundation/encoding/crc32c.h"
#include "server/storage/mvcc/mvcc_key.h"

namespace kvd::storage {

thread_local int disk_fails_every = 0;

namespace {

thread_local int reads = 0;

using Text = absl::StatusOr<std::string>;

Text Get(const MvccReader& reader, const std::string& key, Timestamp at) {
  auto found = reader.Get(key, at);
  if (!found.ok()) return found.status();
  return found->has_value()
             ? absl::StrCat((*found)->timestamp.value(), "=", std::string((*found)->version.value))
             : "";
}
Text Scan(const MvccReader& reader, const ScanOptions& options, size_t rows_max) {
  std::string text;
  auto row = [&](const std::string& key, Timestamp timestamp, const Version& version) {
    absl::StrAppend(&text, key, "@", timestamp.value(), "=", std::string(version.value), "\n");
    return --rows_max != 0;
  };
  auto scanned = reader.Scan(options, row);
  if (!scanned.ok()) return scanned.status();
  return text;
}

}  // namespace

ColdFiles::ColdFiles() {
  RocksEngineOptions options;
  options.block_cache_bytes = 64 << 10;
  options.file_bytes = 16 << 10;
  engine_ = *RocksEngine::Open(directory_.path() + "/data", options);
  // In many files of the last level, in two of the first one that overlap, and in memory.
  WriteMany();
  EXPECT_TRUE(engine_->CompactAll().ok());
  for (int i = 0; i < 2; ++i) {
    WriteMany();
    auto [begin, end] = VersionBounds(kGroup, {KeyOf(300), KeyOf(350)});
    Write([&, begin = begin, end = end](WriteBatch& batch) { batch.DeleteRange(begin, end); });
    EXPECT_TRUE(engine_->Flush().ok());
  }
  WriteMany();
}

std::string ColdFiles::KeyOf(uint64_t i) {
  return absl::StrCat("key", absl::Dec(i, absl::kZeroPad4));
}

void ColdFiles::Write(const std::function<void(WriteBatch&)>& write) {
  for (Engine* engine : std::initializer_list<Engine*>{engine_.get(), &memory_}) {
    auto batch = engine->NewBatch();
    write(*batch);
    ASSERT_TRUE(engine->Write(*batch).ok());
  }
}

void ColdFiles::WriteMany() {
  for (int i = 0; i < 1'500; ++i) {
    std::string key = KeyOf(random_.Below(kKeys)), value;
    while (value.size() < 100) value += static_cast<char>(random_.Next());
    Version version;
    if (random_.Chance(0.1)) version.kind = VersionKind::kTombstone;
    version.crc32c = ValueChecksum(key, value);
    version.value = value;
    clock_ = clock_ + 1;
    Write([&](WriteBatch& b) { b.Put(VersionKey(kGroup, key, clock_), Encode(version)); });
  }
}

void ColdFiles::ReadSomething() {
  Timestamp at(random_.Between(clock_.value() / 4, clock_.value()));
  if (random_.Chance(0.7)) {
    std::string key = KeyOf(random_.Below(kKeys));
    return Expect(InAttempts([&] {
                    return Get({engine_.get(), kGroup}, key, at);
                  }),
                  Get({&memory_, kGroup}, key, at));
  }
  ScanOptions scan;
  uint64_t first = random_.Below(kKeys);
  scan.range = {KeyOf(first), KeyOf(first + random_.Below(100))};
  scan.at = at;
  scan.reverse = random_.Chance(0.5);
  size_t rows = random_.Between(1, 50);
  Expect(InAttempts([&] {
           return Scan({engine_.get(), kGroup}, scan, rows);
         }),
         Scan({&memory_, kGroup}, scan, rows));
}

void ColdFiles::Expect(const Text& got, const Text& wanted) {
  ASSERT_TRUE(wanted.ok());
  if (fails_every_ != 0 && !got.ok()) {
    ASSERT_TRUE(absl::IsDataLoss(got.status())) << got.status();
    ++errors_;
    return;
  }
  ASSERT_TRUE(got.ok()) << got.status();
  ASSERT_TRUE(*got == *wanted) << got->size() << " bytes, not " << wanted->size();
}

}  // namespace kvd::storage

// Instead of the C library's: what is not waited for is never there.
extern "C" ssize_t preadv2(int, const iovec*, int, off_t, int) {
  errno = EAGAIN;
  return -1;
}
extern "C" ssize_t pread(int fd, void* buffer, size_t bytes, off_t at) {
  int every = kvd::storage::disk_fails_every;
  if (every == 0 || ++kvd::storage::reads % every != 0) return pread64(fd, buffer, bytes, at);
  errno = EIO;
  return -1;
}
