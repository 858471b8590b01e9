#include "server/datadir/data_directory.h"

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <sstream>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "proto/foundation/base/files.h"
#include "proto/foundation/base/status_message.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/crc32c.h"
#include "proto/foundation/runtime/durable_file.h"

namespace kvd::server {
namespace {

// Cluster version 1 wrote format 3.
constexpr uint64_t kFormatOfVersion = 2;
constexpr uint64_t kNewestFormat = kFormatOfVersion + kProgramClusterVersion;
constexpr uint64_t kOldestFormat = kFormatOfVersion + kFirstClusterVersion;
constexpr const char* kStates[] = {"new", "joining", "bootstrapping", "ready"};
constexpr char kChecksum[] = "checksum ";

// False if the text's last line is a checksum of something else. One digit that changed would make
// it another store's.
bool ChecksumMatches(const std::string& text) {
  size_t at = text.rfind(kChecksum);
  uint64_t noted = 0;
  if (at == std::string::npos) return true;
  std::string_view digits = std::string_view(text).substr(at + sizeof kChecksum - 1);
  digits = digits.substr(0, digits.find('\n'));
  return absl::SimpleAtoi(absl::string_view(digits.data(), digits.size()), &noted) &&
         noted == Crc32c(std::string_view(text).substr(0, at));
}

}  // namespace

absl::StatusOr<std::unique_ptr<DataDirectory>> DataDirectory::Open(const std::string& path) {
  std::error_code error;
  std::filesystem::create_directories(path, error);
  if (error) {
    return absl::UnavailableError(absl::StrCat("--data-dir ", path, " cannot be created (",
                                               error.message(),
                                               "); use a directory that this user can write to"));
  }
  // Its own entry must outlive a power loss too, or its data would be gone with it.
  std::string parent =
      std::filesystem::absolute(path, error).lexically_normal().parent_path().string();
  absl::Status synced = SyncDirectory(parent.empty() ? "/" : parent);
  if (!synced.ok()) return synced;
  std::string lock_path = path + "/LOCK";
  int lock = open(lock_path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0644);
  if (lock < 0) {
    return absl::UnavailableError(absl::StrCat("--data-dir ", path, " is not writable (",
                                               std::strerror(errno),
                                               "); use a directory that this user can write to"));
  }
  if (flock(lock, LOCK_EX | LOCK_NB) != 0) {
    close(lock);
    return absl::UnavailableError(
        absl::StrCat("--data-dir ", path,
                     " is in use by another kvd; stop that process or use another directory"));
  }
  std::unique_ptr<DataDirectory> directory(new DataDirectory(path, lock));
  absl::Status loaded = directory->Load();
  if (!loaded.ok()) return loaded;
  return directory;
}

DataDirectory::~DataDirectory() { close(lock_); }

absl::Status DataDirectory::Load() {
  std::ifstream file(path_ + "/KVD");
  if (!file) {
    std::error_code error;
    bool has_log = std::filesystem::exists(raft_path(), error);
    if (!error) has_log |= std::filesystem::exists(raft_path() + ".rebuilt", error);
    if (error) {
      return absl::UnavailableError(
          absl::StrCat("--data-dir ", path_, " cannot be read: ", error.message()));
    }
    if (has_log) {
      return absl::DataLossError(
          absl::StrCat("--data-dir ", path_,
                       " holds data but no KVD file to identify the store; restore it, or empty "
                       "the directory and let the store rejoin the cluster"));
    }
    return absl::OkStatus();
  }
  std::string text = ReadAll(file);
  if (file.bad()) {
    return absl::UnavailableError(absl::StrCat(
        "--data-dir ", path_, ": the file KVD cannot be read: ", std::strerror(errno)));
  }
  auto identity = ParseIdentity(text);
  if (!identity.ok()) {
    return WithPrefix(identity.status(), "--data-dir ", path_, ": ");
  }
  identity_ = *identity;
  return absl::OkStatus();
}

absl::StatusOr<StoreIdentity> ParseIdentity(const std::string& text) {
  StoreIdentity identity;
  if (!ChecksumMatches(text)) {
    return absl::DataLossError(
        "KVD is corrupt; restore it, or empty the directory and let the store rejoin the cluster");
  }
  uint64_t format = 0, cluster = 0, store = 0, lost = 0, rejoins = 0, version = 1;
  std::string name, value, state;
  std::istringstream in(text);
  while (in >> name >> value) {
    bool ok = true;
    if (name == "format")
      ok = absl::SimpleAtoi(value, &format);
    else if (name == "cluster")
      ok = absl::SimpleAtoi(value, &cluster);
    else if (name == "store")
      ok = absl::SimpleAtoi(value, &store);
    else if (name == "nonce")
      ok = absl::SimpleAtoi(value, &identity.nonce);
    else if (name == "lost")
      ok = absl::SimpleAtoi(value, &lost);
    else if (name == "rejoins")
      ok = absl::SimpleAtoi(value, &rejoins);
    else if (name == "version")
      ok = absl::SimpleAtoi(value, &version);
    else if (name == "birth")
      ok = absl::SimpleAtoi(value, &identity.identity.birth);
    else if (name == "reign")
      ok = absl::SimpleAtoi(value, &identity.identity.reign);
    else if (name == "mark")
      ok = absl::SimpleAtoi(value, &identity.identity.reign_mark);
    else if (name == "strict")
      ok = absl::SimpleAtob(value, &identity.strict);
    else if (name == "users")
      ok = absl::SimpleAtob(value, &identity.users.emplace());
    else if (name == "state")
      state = value;
    if (!ok)
      return absl::DataLossError(
          absl::StrCat("KVD: ", name, " ", Printable(value), " is not a valid number"));
  }
  if (format > kNewestFormat) {
    return absl::FailedPreconditionError(absl::StrCat("it has format ", format,
                                                      ", this kvd supports formats up to ",
                                                      kNewestFormat, "; start a newer kvd"));
  }
  // A file without a state was cut short, perhaps after the first digit of its format.
  if (format != 0 && format < kOldestFormat && !state.empty()) {
    return absl::FailedPreconditionError(
        absl::StrCat("it has format ", format, ", this kvd supports formats from ", kOldestFormat,
                     " on; export the data with the kvd that wrote it"));
  }
  using State = StoreIdentity::State;
  for (State known : {State::kJoining, State::kBootstrapping, State::kReady}) {
    if (state == kStates[static_cast<int>(known)]) identity.state = known;
  }
  identity.cluster = ClusterId(cluster);
  identity.store = StoreId(store);
  identity.lost = StoreId(lost);
  identity.rejoins = rejoins != 0;
  if (format != 0) identity.marked = static_cast<uint32_t>(format - kFormatOfVersion);
  identity.identity.version = static_cast<uint32_t>(version);
  bool named = identity.cluster && identity.store;
  bool joining = identity.state == State::kJoining && identity.nonce != 0;
  bool member = identity.state == State::kBootstrapping || identity.state == State::kReady;
  // Only the first format may lack the checksum: its last line is the state. A later one without a
  // checksum was cut short, perhaps within a number or before the line that requires TLS.
  bool whole = absl::StrContains(text, kChecksum) ||
               (format == kOldestFormat && absl::EndsWith(text, "state " + state + "\n"));
  if (format < kOldestFormat || !whole || !(joining || (member && named)))
    return absl::DataLossError("its file KVD is corrupt");
  return identity;
}

std::string FormatIdentity(const StoreIdentity& identity) {
  std::string lost = identity.lost ? absl::StrCat("\nlost ", identity.lost.value()) : "";
  if (identity.rejoins) lost += "\nrejoins 1";
  std::string text = absl::StrCat("format ", kFormatOfVersion + identity.marked, "\ncluster ",
                                  identity.cluster.value(), "\nstore ", identity.store.value(),
                                  "\nnonce ", identity.nonce, lost, "\nstate ",
                                  kStates[static_cast<int>(identity.state)], "\n");
  const ClusterIdentity& known = identity.identity;
  if (identity.marked > kFirstClusterVersion) {
    absl::StrAppend(&text, "version ", known.version, "\nbirth ", known.birth, "\nreign ",
                    known.reign, "\nmark ", known.reign_mark, "\n");
  }
  if (identity.strict) text += "strict 1\n";
  if (identity.users) text += *identity.users ? "users 1\n" : "users 0\n";
  return absl::StrCat(text, kChecksum, Crc32c(text), "\n");
}

absl::Status DataDirectory::Write(const StoreIdentity& identity) const {
  return ReplaceFile(path_, "KVD", FormatIdentity(identity));
}

absl::Status DataDirectory::Save(const StoreIdentity& identity) {
  absl::Status status = Write(identity);
  if (status.ok()) NoteWritten(identity);
  return status;
}

}  // namespace kvd::server
