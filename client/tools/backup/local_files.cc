#include "client/tools/backup/local_files.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <fstream>
#include <utility>

#include "absl/strings/str_cat.h"
#include "proto/foundation/encoding/crc32c.h"
#include "proto/foundation/runtime/durable_file.h"

namespace kvd::backup {
namespace {

std::string DataPath(const Link& link) { return link.path + "/DATA"; }

void SetFolder(const char* suffix, Link* link) {
  std::string name = TimestampName(link->timestamp) + suffix;
  link->folder = name + "/";
  link->path = link->archive.objects->PathOf(name);
}

absl::Status SaveManifest(const Link& link) {
  Keyring* keys = link.manifest.data_key().empty() ? nullptr : link.archive.keys.get();
  absl::StatusOr<std::string> bytes = EncodeManifest(link.manifest, keys);
  return bytes.ok() ? ReplaceFile(link.path, "MANIFEST", *bytes) : bytes.status();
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

absl::StatusOr<Link> BeginLink(const Archive& archive, const Manifest& manifest) {
  Link link{.archive = archive,
            .timestamp = manifest.timestamp(),
            .partial = true,
            .loaded = true,
            .manifest = manifest};
  SetFolder(".partial", &link);
  if (mkdir(link.path.c_str(), S_IRWXU) != 0) return FileError(link.path);
  absl::Status status = SaveManifest(link);
  status.Update(SyncDirectory(archive.objects->PathOf("")));
  if (!status.ok()) return status;
  return link;
}

absl::Status CompleteLink(Link* link) {
  Link whole = *link;
  whole.partial = false;
  SetFolder(".backup", &whole);
  if (rename(link->path.c_str(), whole.path.c_str()) != 0) return FileError(whole.path);
  *link = std::move(whole);
  return SyncDirectory(link->archive.objects->PathOf(""));
}

DataWriter::~DataWriter() {
  if (fd_ >= 0) close(fd_);
}

absl::Status DataWriter::Open() {
  fd_ = open(DataPath(*link_).c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
  if (fd_ < 0 || ftruncate(fd_, static_cast<off_t>(link_->manifest.bytes())) != 0)
    return FileError(DataPath(*link_));
  return absl::OkStatus();
}

absl::Status DataWriter::Append(const PackedRows& packed) {
  Manifest& manifest = link_->manifest;
  std::string frame;
  if (packed.rows != 0)
    AppendFrame(packed.bytes, {.data_key = manifest.data_key(), .offset = manifest.bytes()},
                &frame);
  for (std::string_view rest = frame; !rest.empty();) {
    ssize_t written = write(fd_, rest.data(), rest.size());
    if (written < 0) return FileError(DataPath(*link_));
    rest.remove_prefix(static_cast<size_t>(written));
  }
  manifest.set_bytes(manifest.bytes() + frame.size());
  manifest.set_crc32c(Crc32c(frame, manifest.crc32c()));
  manifest.set_rows(manifest.rows() + packed.rows);
  if (packed.etcd_leases) manifest.set_etcd_leases(true);
  return absl::OkStatus();
}

absl::Status DataWriter::Checkpoint() {
  return fsync(fd_) == 0 ? SaveManifest(*link_) : FileError(DataPath(*link_));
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
