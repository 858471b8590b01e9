#include "client/tools/backup/contents.h"

#include <string>

#include "absl/container/flat_hash_map.h"
#include "absl/hash/hash.h"
#include "client/tools/backup/data_file.h"
#include "proto/types/own_keys.h"

namespace kvd::backup {
namespace {

uint64_t BytesOf(const Row& row) {
  return row.deleted() ? 0 : row.key().size() + row.version().value().size();
}

}  // namespace

absl::StatusOr<Contents> ReadContents(const std::vector<Link>& chain, uint64_t at,
                                      const KeyRange& range) {
  auto selected = [&](const Row& row) {
    return !IsOwnKey(row.key()) && range.Contains(row.key()) && row.version().version() <= at;
  };
  // The bytes of each changed key after its last change, by the hash of the key; 0: deleted.
  absl::flat_hash_map<size_t, uint64_t> changed;
  absl::Hash<std::string> hash;
  for (size_t i = 1; i < chain.size(); ++i) {
    absl::Status read = ReadRows(chain[i], [&](const Row& row) {
      if (selected(row)) changed[hash(row.key())] = BytesOf(row);
      return absl::OkStatus();
    });
    if (!read.ok()) return read;
  }
  Contents contents;
  auto count = [&contents](uint64_t bytes) {
    if (bytes != 0) ++contents.keys;
    contents.bytes += bytes;
  };
  for (const auto& [key, bytes] : changed) count(bytes);
  absl::Status read = ReadRows(chain.front(), [&](const Row& row) {
    if (selected(row) && !changed.contains(hash(row.key()))) count(BytesOf(row));
    return absl::OkStatus();
  });
  if (!read.ok()) return read;
  return contents;
}

}  // namespace kvd::backup
