// The buckets of etcd's database. Numbers are big-endian:
//
//   key    revision:8 "_" index:8, and "t" for a deletion -> mvccpb.KeyValue
//   lease  id:8 -> a message with the id in field 1 and the TTL in field 2
//   meta   "finishedCompactRev", "scheduledCompactRev" -> revision:8 "_" index:8
#include <google/protobuf/unknown_field_set.h>

#include <algorithm>

#include "absl/container/flat_hash_map.h"
#include "absl/strings/str_cat.h"
#include "client/etcd/bolt_reader.h"
#include "client/etcd/snapshots.h"

namespace kvd::etcd_import {
namespace {

constexpr size_t kRevisionBytes = 8;
constexpr size_t kChangeKeyBytes = 17;

// The result of the first pass.
struct Contents {
  int64_t revision = 1;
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
        (!deletes && pair.mod_revision() != RevisionOf(key)))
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
    google::protobuf::UnknownFieldSet fields;
    bool parsed = fields.ParseFromArray(value.data(), static_cast<int>(value.size()));
    int64_t ttl_s = 0;
    for (int i = 0; parsed && i < fields.field_count(); ++i) {
      const auto& field = fields.field(i);
      if (field.number() == 2 && field.type() == google::protobuf::UnknownField::TYPE_VARINT)
        ttl_s = static_cast<int64_t>(field.varint());
    }
    if (key.size() != sizeof(int64_t) || ttl_s <= 0) return file.Damaged("a lease is malformed");
    contents->lease_ttls_s[static_cast<int64_t>(BigEndian(key, sizeof(int64_t)))] = ttl_s;
    return absl::OkStatus();
  });
}

// A compaction may have removed the deletions that had the highest revisions.
absl::Status ReadCompaction(const BoltReader& bolt, Contents* contents) {
  return bolt.ForEach("meta", [&](std::string_view key, std::string_view value) {
    bool compaction = key == "finishedCompactRev" || key == "scheduledCompactRev";
    if (compaction && value.size() >= kRevisionBytes)
      contents->revision = std::max(contents->revision, RevisionOf(value));
    return absl::OkStatus();
  });
}

absl::Status WriteContents(const InputFile& file, const BoltReader& bolt, const Contents& contents,
                           Target* target) {
  absl::Status status = target->Begin(contents.revision, contents.keys);
  for (const auto& [id, ttl_s] : contents.lease_ttls_s) {
    if (status.ok()) status = target->AddLease(id, ttl_s);
  }
  if (!status.ok()) return status;
  size_t change = 0;
  return bolt.ForEach("key", [&](std::string_view, std::string_view value) {
    if (change == contents.current.size()) return file.Damaged("it has changed meanwhile");
    if (!contents.current[change++]) return absl::OkStatus();
    mvccpb::Event put;
    if (!Parse(value, put.mutable_kv())) return file.Damaged("it has changed meanwhile");
    // etcd, too, keeps a key for good whose lease is missing from the file.
    if (!contents.lease_ttls_s.contains(put.kv().lease())) put.mutable_kv()->clear_lease();
    return target->Add(std::move(put));
  });
}

}  // namespace

absl::Status CopyEtcdSnapshot(const InputFile& file, Target* target) {
  constexpr uint64_t kBlockBytes = 512;
  absl::StatusOr<BoltReader> bolt = BoltReader::Open(&file);
  if (!bolt.ok()) return bolt.status();
  // A snapshot has a checksum behind its pages; a member's database has none.
  uint64_t trailer_bytes = file.size() % kBlockBytes;
  if (trailer_bytes != 0 && trailer_bytes != InputFile::kChecksumBytes)
    return file.Damaged(absl::StrCat("it has ", trailer_bytes, " bytes behind its last page"));
  absl::Status status = trailer_bytes != 0 ? file.VerifyChecksum() : absl::OkStatus();
  Contents contents;
  if (status.ok()) status = ReadChanges(file, *bolt, &contents);
  if (status.ok()) status = ReadLeases(file, *bolt, &contents);
  if (status.ok()) status = ReadCompaction(*bolt, &contents);
  if (absl::IsNotFound(status)) {
    return absl::InvalidArgumentError(
        absl::StrCat(file.path(), " is a bbolt database, but not etcd's: ", status.message()));
  }
  if (status.ok()) status = WriteContents(file, *bolt, contents, target);
  return status.ok() ? target->EndCopy() : status;
}

}  // namespace kvd::etcd_import
