// The buckets of etcd's database. Numbers are big-endian:
//
//   key    revision:8 "_" index:8, and "t" for a deletion -> mvccpb.KeyValue
//   lease  id:8 -> a message with the id in field 1 and the TTL in field 2
//   meta   "finishedCompactRev", "scheduledCompactRev" -> revision:8 "_" index:8
//          "consistent_index" -> 8 bytes: the database has the WAL's entries up to this one
#include <algorithm>
#include <filesystem>
#include <optional>

#include "absl/container/flat_hash_map.h"
#include "absl/strings/str_cat.h"
#include "client/tools/etcd_import/bolt_reader.h"
#include "client/tools/etcd_import/message_fields.h"
#include "client/tools/etcd_import/snapshots.h"
#include "client/tools/etcd_import/wal_tail.h"

namespace kvd::etcd_import {
namespace {

constexpr size_t kRevisionBytes = 8;
constexpr size_t kChangeKeyBytes = 17;

// The result of the first pass.
struct Contents {
  int64_t revision = 1;
  uint64_t applied_index = 0;
  std::map<int64_t, int64_t> lease_ttls_s;
  // For each change in the bucket "key": whether it is the last one of a key that exists.
  std::vector<bool> current;
  uint64_t keys = 0;
};

int64_t RevisionOf(std::string_view bytes) {
  return static_cast<int64_t>(BigEndian(bytes, kRevisionBytes));
}

bool Parse(std::string_view bytes, mvccpb::KeyValue* pair) {
  return pair->ParseFromArray(bytes.data(), static_cast<int>(bytes.size()));
}

absl::Status ReadChanges(const InputFile& file, const BoltReader& bolt, Contents* contents) {
  absl::flat_hash_map<std::string, size_t> last_change;
  // A key that exceeds a limit does no harm if it has been deleted or changed since.
  std::map<size_t, absl::Status> oversized;
  mvccpb::KeyValue pair;
  absl::Status status = bolt.ForEach("key", [&](std::string_view key, std::string_view value) {
    bool deletes = key.size() == kChangeKeyBytes + 1 && key.back() == 't';
    size_t change = contents->current.size();
    if ((!deletes && key.size() != kChangeKeyBytes) || !Parse(value, &pair) ||
        (!deletes && !value.empty() && pair.mod_revision() != RevisionOf(key)))
      return file.Damaged(absl::StrCat("entry ", change, " of the bucket key is malformed"));
    contents->revision = std::max(contents->revision, RevisionOf(key));
    contents->current.push_back(!deletes);
    if (auto before = last_change.find(pair.key()); before != last_change.end()) {
      contents->current[before->second] = false;
      oversized.erase(before->second);
      last_change.erase(before);
    }
    // `etcdctl snapshot restore --bump-revision` writes an entry without a key.
    if (deletes || pair.key().empty()) {
      contents->current.back() = false;
      return absl::OkStatus();
    }
    last_change.emplace(pair.key(), change);
    if (absl::Status fits = CheckLimits(pair); !fits.ok()) oversized.emplace(change, fits);
    return absl::OkStatus();
  });
  contents->keys = last_change.size();
  return !status.ok() || oversized.empty() ? status : oversized.begin()->second;
}

absl::Status ReadLeases(const InputFile& file, const BoltReader& bolt, Contents* contents) {
  return bolt.ForEach("lease", [&](std::string_view key, std::string_view value) {
    MessageFields fields;
    int64_t ttl_s = fields.Parse(value) ? static_cast<int64_t>(fields.Number(2)) : 0;
    if (key.size() != sizeof(int64_t) || ttl_s <= 0) return file.Damaged("a lease is malformed");
    contents->lease_ttls_s[static_cast<int64_t>(BigEndian(key, sizeof(int64_t)))] = ttl_s;
    return absl::OkStatus();
  });
}

absl::Status ReadMetaBucket(const BoltReader& bolt, Contents* contents) {
  return bolt.ForEach("meta", [&](std::string_view key, std::string_view value) {
    if (value.size() < kRevisionBytes) return absl::OkStatus();
    // A compaction may have removed the deletions that had the highest revisions.
    if (key == "finishedCompactRev" || key == "scheduledCompactRev")
      contents->revision = std::max(contents->revision, RevisionOf(value));
    if (key == "consistent_index") contents->applied_index = BigEndian(value, sizeof(uint64_t));
    return absl::OkStatus();
  });
}

absl::Status ForEachCurrentKey(const InputFile& file, const BoltReader& bolt,
                               const Contents& contents,
                               const std::function<absl::Status(mvccpb::KeyValue*)>& visit) {
  size_t change = 0;
  return bolt.ForEach("key", [&](std::string_view, std::string_view value) {
    if (change == contents.current.size())
      return file.Damaged("it changed while it was being read");
    if (!contents.current[change++]) return absl::OkStatus();
    mvccpb::KeyValue pair;
    if (!Parse(value, &pair)) return file.Damaged("it changed while it was being read");
    // etcd, too, keeps a key permanently if its lease is missing from the file.
    if (!contents.lease_ttls_s.contains(pair.lease())) pair.clear_lease();
    return visit(&pair);
  });
}

// OK if the WAL shows that the database has all writes. Else the message is the reason for doubt.
absl::Status CompareWithWal(const InputFile& file, const BoltReader& bolt, const Contents& contents,
                            const std::string& directory) {
  auto entries = ReadWalAfter(directory, contents.applied_index);
  if (absl::IsNotFound(entries.status())) {
    return absl::NotFoundError(
        absl::StrCat("it is a member's database, not a snapshot, and its WAL is missing (",
                     entries.status().message(), "; --wal-dir sets another directory)"));
  }
  if (!entries.ok()) return entries.status();
  auto tail = WalTail::Parse(*entries);
  if (!tail.ok() || tail->empty()) return tail.status();
  absl::Status status = ForEachCurrentKey(file, bolt, contents, [&tail](mvccpb::KeyValue* pair) {
    tail->AddKey(std::move(*pair));
    return absl::OkStatus();
  });
  std::optional<uint64_t> missing = tail->FirstMissing(contents.lease_ttls_s);
  if (!status.ok() || !missing) return status;
  return absl::DataLossError(absl::StrCat(
      "the WAL in ", directory, " has writes that are not in the database, from entry ", *missing,
      " to at most entry ", entries->rbegin()->first));
}

absl::Status CheckMember(const InputFile& file, const BoltReader& bolt, const Contents& contents,
                         const MemberOptions& member) {
  std::string directory = member.wal_directory;
  if (directory.empty()) {
    std::error_code ignored;
    directory =
        std::filesystem::canonical(file.path(), ignored).parent_path().parent_path() / "wal";
  }
  absl::Status complete = CompareWithWal(file, bolt, contents, directory);
  if (complete.ok()) return complete;
  std::string doubt =
      absl::StrCat(file.path(), " may lack acknowledged writes: ", complete.message());
  if (member.on_incomplete) {
    member.on_incomplete(doubt);
    return absl::OkStatus();
  }
  return absl::FailedPreconditionError(
      doubt +
      ". Start etcd on its data directory, and import its endpoints or a file of `etcdctl snapshot "
      "save`; --force imports the database as it is");
}

absl::Status WriteContents(const InputFile& file, const BoltReader& bolt, const Contents& contents,
                           Target* target) {
  uint64_t bytes = 0;
  absl::Status status = ForEachCurrentKey(file, bolt, contents, [&bytes](mvccpb::KeyValue* pair) {
    bytes += pair->key().size() + pair->value().size();
    return absl::OkStatus();
  });
  if (status.ok()) status = target->CheckQuota(contents.keys, bytes);
  if (status.ok()) status = target->Begin(contents.revision, contents.keys);
  for (const auto& [id, ttl_s] : contents.lease_ttls_s) {
    if (status.ok()) status = target->AddLease(id, ttl_s);
  }
  if (!status.ok()) return status;
  return ForEachCurrentKey(file, bolt, contents, [target](mvccpb::KeyValue* pair) {
    mvccpb::Event put;
    put.mutable_kv()->Swap(pair);
    return target->Add(std::move(put));
  });
}

}  // namespace

absl::Status CopyEtcdSnapshot(const InputFile& file, const MemberOptions& member, Target* target) {
  constexpr uint64_t kBlockBytes = 512;
  absl::StatusOr<BoltReader> bolt = BoltReader::Open(&file);
  if (!bolt.ok()) return bolt.status();
  // A snapshot has a checksum behind its pages; a member's database has none.
  uint64_t trailer_bytes = file.size() % kBlockBytes;
  if (trailer_bytes != 0 && trailer_bytes != InputFile::kChecksumBytes)
    return file.Damaged(absl::StrCat("it has ", trailer_bytes, " bytes after its last page"));
  absl::Status status = trailer_bytes != 0 ? file.VerifyChecksum() : absl::OkStatus();
  Contents contents;
  if (status.ok()) status = ReadChanges(file, *bolt, &contents);
  if (status.ok()) status = ReadLeases(file, *bolt, &contents);
  if (status.ok()) status = ReadMetaBucket(*bolt, &contents);
  if (absl::IsNotFound(status)) {
    return absl::InvalidArgumentError(
        absl::StrCat(file.path(), " is a bbolt database, but not etcd's: ", status.message()));
  }
  if (status.ok() && trailer_bytes == 0) status = CheckMember(file, *bolt, contents, member);
  if (status.ok()) status = WriteContents(file, *bolt, contents, target);
  return status.ok() ? target->EndCopy() : status;
}

}  // namespace kvd::etcd_import
