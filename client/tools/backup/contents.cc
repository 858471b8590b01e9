#include "client/tools/backup/contents.h"

#include <algorithm>
#include <string>

#include "absl/container/flat_hash_map.h"
#include "absl/hash/hash.h"
#include "client/tools/tables/descriptors.h"
#include "proto/types/etcd_keyspace.h"
#include "proto/types/etcd_quota.h"
#include "proto/types/own_keys.h"

namespace kvd::backup {
namespace {

uint64_t BytesOf(const Row& row) {
  return row.deleted() ? 0 : row.key().size() + row.version().value().size();
}

void ChargeKeyspace(std::string_view name, uint64_t row_bytes, Contents* contents) {
  if (row_bytes == 0 || name.empty()) return;
  contents->keyspaces[std::string(name)] +=
      row_bytes - EtcdPrefixOf(name).size() + kQuotaBytesPerVersion;
}

}  // namespace

absl::StatusOr<Contents> ReadContents(const std::vector<Link>& chain, uint64_t at,
                                      const KeyRange& range) {
  Contents contents;
  auto selected = [&](const Row& row) {
    if (row.version().version() > at) return false;
    bool own = IsOwnKey(row.key());
    if (own || row.key().starts_with(kDescriptorPrefix)) contents.metadata.push_back(row);
    if (own || !range.Contains(row.key())) return false;
    contents.etcd_keys = contents.etcd_keys || IsInEtcdRegion(row.key());
    return true;
  };
  // The bytes of each changed key after its last change, by the hash of the key; 0: deleted.
  absl::flat_hash_map<size_t, uint64_t> changed;
  absl::flat_hash_map<size_t, std::string> keyspace_of;
  absl::Hash<std::string> hash;
  for (size_t i = 1; i < chain.size(); ++i) {
    absl::Status read = ReadRows(chain[i], [&](const Row& row) {
      if (!selected(row)) return absl::OkStatus();
      changed[hash(row.key())] = BytesOf(row);
      if (row.key().starts_with(kNamedEtcdPrefix))
        keyspace_of[hash(row.key())] = KeyspaceOfKey(row.key());
      return absl::OkStatus();
    });
    if (!read.ok()) return read;
  }
  const auto incremental_rows = std::ssize(contents.metadata);
  auto count = [&contents](uint64_t bytes) {
    if (bytes != 0) ++contents.keys;
    contents.bytes += bytes;
  };
  for (const auto& [key, bytes] : changed) count(bytes);
  for (const auto& [key, name] : keyspace_of) ChargeKeyspace(name, changed[key], &contents);
  absl::Status read = ReadRows(chain.front(), [&](const Row& row) {
    if (!selected(row)) return absl::OkStatus();
    if (changed.empty() || !changed.contains(hash(row.key()))) {
      count(BytesOf(row));
      if (row.key().starts_with(kNamedEtcdPrefix))
        ChargeKeyspace(KeyspaceOfKey(row.key()), BytesOf(row), &contents);
    }
    if (!IsInEtcdRegion(row.key())) contents.sample.Add(row.key(), BytesOf(row));
    return absl::OkStatus();
  });
  if (!read.ok()) return read;
  std::rotate(contents.metadata.begin(), contents.metadata.begin() + incremental_rows,
              contents.metadata.end());
  return contents;
}

}  // namespace kvd::backup
