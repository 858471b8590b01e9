#include "client/tools/backup/contents.h"

#include <algorithm>
#include <string>

#include "absl/container/flat_hash_map.h"
#include "absl/hash/hash.h"
#include "client/tools/tables/descriptors.h"
#include "proto/foundation/base/budget.h"
#include "proto/types/etcd_keyspace.h"
#include "proto/types/own_keys.h"
#include "proto/types/storage_quota.h"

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

// The size of each key after its last change, for the keys whose hashes are in a sample.
class ChangedKeys {
 public:
  void Add(const Row& row) {
    size_t hash = hash_(row.key());
    // The quota of an etcd keyspace needs all of its keys.
    if (row.key().starts_with(kNamedEtcdPrefix)) keyspace_of_[hash] = KeyspaceOfKey(row.key());
    if (!IsFollowed(hash)) return;
    bytes_[hash] = BytesOf(row);
    while (bytes_.size() - keyspace_of_.size() > Budget(size_t{1'500'000}, 20'000)) {
      weight_ *= 2;
      absl::erase_if(bytes_, [this](const auto& entry) { return !IsFollowed(entry.first); });
    }
  }

  // Counts the changed keys. Call it after the last Add.
  void Count(Contents* contents) const {
    contents->estimated = weight_ > 1;
    for (const auto& [hash, bytes] : bytes_) {
      auto keyspace = keyspace_of_.find(hash);
      CountKey(bytes, keyspace == keyspace_of_.end() ? weight_ : 1, contents);
      if (keyspace != keyspace_of_.end()) ChargeKeyspace(keyspace->second, bytes, contents);
    }
  }

  // Counts a row of the full backup, unless its key has changed.
  void CountUnchanged(const Row& row, Contents* contents) const {
    size_t hash = bytes_.empty() ? 0 : hash_(row.key());
    if (bytes_.contains(hash)) return;
    bool named = row.key().starts_with(kNamedEtcdPrefix);
    if (named) ChargeKeyspace(KeyspaceOfKey(row.key()), BytesOf(row), contents);
    if (named || IsFollowed(hash)) CountKey(BytesOf(row), named ? 1 : weight_, contents);
  }

 private:
  bool IsFollowed(size_t hash) const { return hash % weight_ == 0 || keyspace_of_.contains(hash); }
  static void CountKey(uint64_t bytes, uint64_t weight, Contents* contents) {
    if (bytes != 0) contents->keys += weight;
    contents->bytes += bytes * weight;
  }

  absl::Hash<std::string> hash_;
  uint64_t weight_ = 1;                          // one of this many keys is in the sample
  absl::flat_hash_map<size_t, uint64_t> bytes_;  // by the hash of the key; 0: deleted
  absl::flat_hash_map<size_t, std::string> keyspace_of_;
};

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
  ChangedKeys changed;
  for (size_t i = 1; i < chain.size(); ++i) {
    absl::Status read = ReadRows(chain[i], [&](const Row& row) {
      if (selected(row)) changed.Add(row);
      return absl::OkStatus();
    });
    if (!read.ok()) return read;
  }
  const auto incremental_rows = std::ssize(contents.metadata);
  changed.Count(&contents);
  absl::Status read = ReadRows(chain.front(), [&](const Row& row) {
    if (!selected(row)) return absl::OkStatus();
    changed.CountUnchanged(row, &contents);
    if (!IsInEtcdRegion(row.key())) contents.sample.Add(row.key(), BytesOf(row));
    return absl::OkStatus();
  });
  if (!read.ok()) return read;
  std::rotate(contents.metadata.begin(), contents.metadata.begin() + incremental_rows,
              contents.metadata.end());
  return contents;
}

}  // namespace kvd::backup
