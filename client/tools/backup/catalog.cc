#include "client/tools/backup/catalog.h"

#include <sys/stat.h>

#include <algorithm>
#include <fstream>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "proto/types/timestamp.h"
#include "proto/types/timestamp_text.h"
#include "proto/util/codec.h"
#include "proto/util/crc32c.h"
#include "proto/util/files.h"
#include "raft/runtime/durable_file.h"

namespace kvd::backup {
namespace {

namespace fs = std::filesystem;

constexpr char kWhole[] = ".backup";
constexpr char kPartial[] = ".partial";

absl::Status LoadManifest(Link* link) {
  std::string path = link->path + "/MANIFEST";
  std::ifstream in(path, std::ios::binary);
  if (!in) return absl::DataLossError(FileError(path).message());
  std::string bytes = ReadAll(in);
  Reader reader(bytes);
  uint32_t crc = reader.Fixed32();
  if (!reader.ok() || crc != Crc32c(reader.rest()) ||
      !link->manifest.ParseFromString(std::string(reader.rest())))
    return absl::DataLossError(path + " does not match its checksum");
  if (link->manifest.format() > kFormat)
    return absl::FailedPreconditionError(absl::StrCat(path, " has format ", link->manifest.format(),
                                                      "; this kvctl reads format ", kFormat));
  if (link->manifest.timestamp() != link->timestamp)
    return absl::DataLossError(path + " belongs to another backup");
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<std::vector<Link>> ListLinks(const std::string& directory) {
  std::error_code error;
  std::vector<Link> links;
  for (const auto& entry : ListDirectory(directory, error)) {
    Link link{.path = entry.path(), .partial = entry.path().extension() == kPartial};
    bool ours = link.partial || entry.path().extension() == kWhole;
    constexpr size_t kDigits = 20;
    std::string stem = entry.path().stem();
    if (!ours || stem.size() != kDigits || !absl::SimpleAtoi(stem, &link.timestamp)) continue;
    link.damage = LoadManifest(&link);
    links.push_back(std::move(link));
  }
  if (error)
    return absl::InvalidArgumentError(
        absl::StrCat(directory, " cannot be read: ", error.message()));
  if (links.empty() && std::filesystem::exists(directory + "/MANIFEST", error)) {
    return absl::InvalidArgumentError(absl::StrCat(
        directory, " is a single backup: name its parent directory, and select it with --at"));
  }
  std::sort(links.begin(), links.end(),
            [](const Link& a, const Link& b) { return a.timestamp < b.timestamp; });
  return links;
}

absl::StatusOr<std::vector<Link>> ChainTo(const std::vector<Link>& links, uint64_t at) {
  std::vector<const Link*> whole;
  for (const Link& link : links) {
    if (!link.partial) whole.push_back(&link);
  }
  if (whole.empty()) return absl::NotFoundError("the directory holds no complete backup");
  if (at == 0) at = whole.back()->timestamp;
  auto next = std::find_if(whole.begin(), whole.end(),
                           [at](const Link* link) { return link->timestamp >= at; });
  if (next == whole.end() || ((*next)->full() && (*next)->timestamp != at)) {
    uint64_t nearest = next == whole.end() ? whole.back()->timestamp : (*next)->timestamp;
    return absl::OutOfRangeError(absl::StrCat(
        "no backup covers ", TimeOf(at), "; the ", next == whole.end() ? "newest" : "next",
        " one has the timestamp ", nearest, ", ", TimeOf(nearest)));
  }
  std::vector<Link> chain;
  for (;; --next) {
    const Link& link = chain.emplace_back(**next);
    if (!link.damage.ok()) return link.damage;
    if (link.full()) break;
    if (next == whole.begin() || (*std::prev(next))->timestamp != link.manifest.after())
      return absl::DataLossError(absl::StrCat(link.path, " follows the backup ",
                                              link.manifest.after(), ", which is missing"));
  }
  std::reverse(chain.begin(), chain.end());
  return chain;
}

absl::StatusOr<Link> BeginLink(const std::string& directory, const Manifest& manifest) {
  Link link{
      absl::StrCat(directory, "/", absl::Dec(manifest.timestamp(), absl::kZeroPad20), kPartial),
      manifest.timestamp(), true, absl::OkStatus(), manifest};
  if (mkdir(link.path.c_str(), S_IRWXU) != 0) return FileError(link.path);
  absl::Status status = SaveManifest(link);
  status.Update(SyncDirectory(directory));
  if (!status.ok()) return status;
  return link;
}

absl::Status SaveManifest(const Link& link) {
  std::string message = link.manifest.SerializeAsString();
  std::string checksum;
  Writer(&checksum).Fixed32(Crc32c(message));
  return ReplaceFile(link.path, "MANIFEST", checksum + message);
}

absl::Status CompleteLink(Link* link) {
  fs::path whole = fs::path(link->path).replace_extension(kWhole);
  if (rename(link->path.c_str(), whole.c_str()) != 0) return FileError(whole);
  link->path = whole;
  link->partial = false;
  return SyncDirectory(whole.parent_path());
}

absl::Status RemoveLink(const Link& link) {
  std::error_code error;
  fs::remove_all(link.path, error);
  if (error) return absl::UnavailableError(absl::StrCat(link.path, ": ", error.message()));
  return SyncDirectory(fs::path(link.path).parent_path());
}

std::string TimeOf(uint64_t timestamp) { return TimeText(Timestamp(timestamp)); }

}  // namespace kvd::backup
