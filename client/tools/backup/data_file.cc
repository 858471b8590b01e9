#include "client/tools/backup/data_file.h"

#include <fcntl.h>
#include <unistd.h>
#include <zstd.h>

#include <algorithm>
#include <cstring>
#include <deque>
#include <fstream>
#include <future>
#include <utility>

#include "absl/strings/str_cat.h"
#include "proto/types/own_keys.h"
#include "proto/util/bytes.h"
#include "proto/util/codec.h"
#include "proto/util/crc32c.h"
#include "raft/runtime/durable_file.h"

namespace kvd::backup {
namespace {

constexpr size_t kHeadBytes = 8;
// Above the largest answer of a store.
constexpr size_t kFrameBytesMax = 64 << 20;
// Other threads unpack and check so many frames at a time, ahead of the rows' taker.
constexpr size_t kFramesAhead = 3;

std::string DataPath(const Link& link) { return link.path + "/DATA"; }

absl::Status CheckValues(const Rows& rows) {
  for (const Row& row : rows.rows()) {
    if (!row.deleted() && ValueChecksum(row.key(), row.version().value()) != row.version().crc32c())
      return absl::DataLossError(
          absl::StrCat("the value of key ", Printable(row.key()), " does not match its checksum"));
  }
  return absl::OkStatus();
}

// Empty if the file ends in the frame, or its size is beyond the limit.
std::string ReadFrame(std::istream& in) {
  std::string frame(kHeadBytes, '\0');
  if (!in.read(frame.data(), kHeadBytes)) return "";
  uint32_t size = Reader(frame).Fixed32();
  if (size > kFrameBytesMax) return "";
  frame.resize(kHeadBytes + size);
  if (!in.read(frame.data() + kHeadBytes, size)) return "";
  return frame;
}

struct UnpackedFrame {
  google::protobuf::Arena arena;
  Rows* rows = Rows::default_instance().New(&arena);
};

// Null if the frame is empty or damaged.
std::unique_ptr<UnpackedFrame> UnpackFrame(const std::string& frame) {
  Reader reader(frame);
  uint32_t size = reader.Fixed32();
  uint32_t crc = reader.Fixed32();
  std::string_view packed = reader.Raw(size);
  if (!reader.Done() || Crc32c(packed) != crc) return nullptr;
  uint64_t plain_bytes = ZSTD_getFrameContentSize(packed.data(), size);
  if (plain_bytes > kFrameBytesMax) return nullptr;
  auto plain = std::make_unique_for_overwrite<char[]>(plain_bytes);
  if (ZSTD_decompress(plain.get(), plain_bytes, packed.data(), size) != plain_bytes) return nullptr;
  auto out = std::make_unique<UnpackedFrame>();
  bool whole = out->rows->ParseFromArray(plain.get(), static_cast<int>(plain_bytes)) &&
               CheckValues(*out->rows).ok();
  return whole ? std::move(out) : nullptr;
}

absl::Status CheckFileChecksum(const Link& link, std::atomic<uint64_t>* chunks) {
  std::ifstream in(DataPath(link), std::ios::binary);
  if (!in) return absl::DataLossError(FileError(DataPath(link)).message());
  std::string chunk;
  uint32_t crc = 0;
  for (uint64_t left = link.manifest.bytes(); left > 0; left -= chunk.size()) {
    chunk.resize(std::min(left, uint64_t{1} << 20));
    if (!in.read(chunk.data(), static_cast<std::streamsize>(chunk.size())))
      return absl::DataLossError(absl::StrCat(DataPath(link), " is shorter than the ",
                                              link.manifest.bytes(), " bytes in its manifest"));
    crc = Crc32c(chunk, crc);
    ++*chunks;
  }
  if (crc == link.manifest.crc32c()) return absl::OkStatus();
  return absl::DataLossError(DataPath(link) + " does not match the checksum in its manifest");
}

}  // namespace

DataWriter::~DataWriter() {
  if (fd_ >= 0) close(fd_);
}

absl::Status DataWriter::Open() {
  fd_ = open(DataPath(*link_).c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
  if (fd_ < 0 || ftruncate(fd_, static_cast<off_t>(link_->manifest.bytes())) != 0)
    return FileError(DataPath(*link_));
  return absl::OkStatus();
}

absl::StatusOr<Frame> PackRows(const Rows& rows) {
  absl::Status intact = CheckValues(rows);
  if (!intact.ok()) return intact;
  if (rows.rows().empty()) return Frame();
  std::string plain = rows.SerializeAsString();
  std::string packed(ZSTD_compressBound(plain.size()), '\0');
  size_t size = ZSTD_compress(packed.data(), packed.size(), plain.data(), plain.size(),
                              /*compressionLevel=*/1);
  if (ZSTD_isError(size) != 0) return absl::InternalError(ZSTD_getErrorName(size));
  packed.resize(size);
  std::string frame;
  Writer writer(&frame);
  writer.Fixed32(static_cast<uint32_t>(size));
  writer.Fixed32(Crc32c(packed));
  writer.Raw(packed);
  bool etcd_leases = std::any_of(rows.rows().begin(), rows.rows().end(),
                                 [](const Row& row) { return row.version().has_etcd_lease(); });
  return Frame{std::move(frame), static_cast<uint64_t>(rows.rows_size()), etcd_leases};
}

absl::Status DataWriter::Append(const Frame& frame) {
  for (std::string_view rest = frame.bytes; !rest.empty();) {
    ssize_t written = write(fd_, rest.data(), rest.size());
    if (written < 0) return FileError(DataPath(*link_));
    rest.remove_prefix(static_cast<size_t>(written));
  }
  Manifest& manifest = link_->manifest;
  manifest.set_bytes(manifest.bytes() + frame.bytes.size());
  manifest.set_crc32c(Crc32c(frame.bytes, manifest.crc32c()));
  manifest.set_rows(manifest.rows() + frame.rows);
  if (frame.etcd_leases) manifest.set_etcd_leases(true);
  return absl::OkStatus();
}

absl::Status DataWriter::Checkpoint() {
  return fsync(fd_) == 0 ? SaveManifest(*link_) : FileError(DataPath(*link_));
}

absl::Status ReadFrames(const Link& link, const std::function<absl::Status(Rows&)>& take) {
  if (!link.damage.ok()) return link.damage;
  std::ifstream in(DataPath(link), std::ios::binary);
  if (!in) return absl::DataLossError(FileError(DataPath(link)).message());
  std::deque<std::pair<uint64_t, std::future<std::unique_ptr<UnpackedFrame>>>> ahead;  // by offset
  uint32_t crc = 0;
  for (uint64_t at = 0; at < link.manifest.bytes() || !ahead.empty();) {
    if (at < link.manifest.bytes() && ahead.size() < kFramesAhead) {
      std::string frame = ReadFrame(in);
      crc = Crc32c(frame, crc);
      uint64_t next = frame.empty() ? link.manifest.bytes() : at + frame.size();
      ahead.emplace_back(at, std::async(UnpackFrame, std::move(frame)));
      at = next;
      continue;
    }
    std::unique_ptr<UnpackedFrame> unpacked = ahead.front().second.get();
    if (unpacked == nullptr)
      return absl::DataLossError(absl::StrCat(
          DataPath(link), " is corrupt or truncated in the frame at byte ", ahead.front().first));
    ahead.pop_front();
    absl::Status taken = take(*unpacked->rows);
    if (!taken.ok()) return taken;
  }
  if (crc == link.manifest.crc32c()) return absl::OkStatus();
  return absl::DataLossError(DataPath(link) + " does not match the checksum in its manifest");
}

absl::Status ReadRows(const Link& link, const std::function<absl::Status(Row&)>& take) {
  return ReadFrames(link, [&take](Rows& frame) {
    for (Row& row : *frame.mutable_rows()) {
      absl::Status taken = take(row);
      if (!taken.ok()) return taken;
    }
    return absl::OkStatus();
  });
}

absl::Status VerifyRows(const Link& link) {
  return ReadRows(link, [](Row&) { return absl::OkStatus(); });
}

absl::Status DataChecker::CheckRows(const Link& link) {
  return ReadRows(link, [this](Row&) {
    ++progress_;
    return absl::OkStatus();
  });
}

absl::Status DataChecker::Check(const std::vector<Link>& chain) {
  auto earlier = std::exchange(passed_, {});
  for (const Link& link : chain) {
    std::error_code error;
    auto modified = std::filesystem::last_write_time(DataPath(link), error);
    auto known = earlier.find(link.path);
    if (error || known == earlier.end() || known->second != modified) {
      absl::Status intact = CheckFileChecksum(link, &progress_);
      if (!intact.ok()) return intact;
    }
    passed_[link.path] = modified;
  }
  return absl::OkStatus();
}

}  // namespace kvd::backup
