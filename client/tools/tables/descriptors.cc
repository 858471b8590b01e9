#include "client/tools/tables/descriptors.h"

#include <algorithm>
#include <chrono>
#include <thread>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/limits.h"
#include "proto/foundation/base/status_message.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::tables {
namespace {

// A job locks the descriptors of its output until all of its rows are published.
constexpr std::chrono::minutes kLockTimeout{2};
constexpr std::chrono::milliseconds kLockPollInterval{50};

ReadOptions ReadAt(uint64_t at) {
  if (at == 0) return {};
  return {.consistency = Consistency::kSnapshot, .timestamp = at};
}

absl::Status ReadDescriptorKeys(Client* client, const std::vector<std::string>& keys, uint64_t at,
                                DescriptorRows* rows) {
  if (keys.empty()) return absl::OkStatus();
  auto values = client->MultiGet(keys, ReadAt(at));
  if (!values.ok()) return values.status();
  for (size_t i = 0; i < keys.size(); ++i) {
    if (const auto& value = (*values)[i]) (*rows)[keys[i]] = value->bytes;
  }
  return absl::OkStatus();
}

// Adds the descriptors of the prefixes of `range.start`, and the types and rules that lie outside
// the range's descriptor keys.
absl::Status ReadInherited(Client* client, const KeyRange& range, uint64_t at,
                           DescriptorRows* rows) {
  std::vector<std::string> keys;
  size_t longest = std::min(range.start.size(), kKeyBytesMax - kDescriptorPrefix.size() + 1);
  keys.reserve(longest);
  for (size_t size = 0; size < longest; ++size)
    keys.push_back(DescriptorKey(range.start.substr(0, size)));
  if (absl::Status read = ReadDescriptorKeys(client, keys, at, rows); !read.ok()) return read;
  keys.clear();
  KeyRange scanned = DescriptorKeys(range);
  for (const auto& row : *rows) {
    if (IsDetailKey(row.first)) continue;
    for (const std::string& key :
         {RulesKey(TableOfKey(row.first)), TypesKey(TableOfKey(row.first))}) {
      if (key.size() <= kKeyBytesMax && !scanned.Contains(key)) keys.push_back(key);
    }
  }
  return ReadDescriptorKeys(client, keys, at, rows);
}

struct StoredTable {
  std::optional<TableDescriptor> descriptor;
  DescriptorRows rows;
  std::vector<Condition> unchanged;  // hold while no key of the table has been written
};

absl::StatusOr<StoredTable> ReadStoredTable(Client* client, const std::string& prefix) {
  StoredTable table{std::nullopt, EncodeTable(prefix, std::nullopt), {}};
  std::vector<std::string> keys;
  keys.reserve(table.rows.size());
  for (const auto& row : table.rows) keys.push_back(row.first);
  auto values = client->MultiGet(keys);
  if (!values.ok()) return values.status();
  for (size_t i = 0; i < keys.size(); ++i) {
    const std::optional<Value>& value = (*values)[i];
    if (value) table.rows[keys[i]] = value->bytes;
    table.unchanged.push_back(value ? Condition::VersionEquals(keys[i], value->version)
                                    : Condition::Absent(keys[i]));
  }
  TableCatalog catalog = DecodeCatalog(table.rows);
  if (!catalog.empty()) table.descriptor = std::move(catalog.begin()->second);
  return table;
}

// False if the descriptor has changed since it was read.
absl::StatusOr<bool> TryUpdate(Client* client, const std::string& prefix,
                               const DescriptorChange& change) {
  auto stored = ReadStoredTable(client, prefix);
  if (!stored.ok()) return stored.status();
  std::optional<TableDescriptor> after = change(stored->descriptor);
  if (after == stored->descriptor) return true;
  std::vector<Operation> writes;
  for (const auto& [key, value] : EncodeTable(prefix, after)) {
    if (value != stored->rows[key])
      writes.push_back(value ? Operation::Put(key, *value) : Operation::Delete(key));
  }
  if (writes.empty()) return true;
  auto written = client->Batch(writes, {.conditions = std::move(stored->unchanged)});
  if (!written.ok()) return written.status();
  return written->conditions_held;
}

}  // namespace

absl::StatusOr<bool> HasKeys(Client* client, const KeyRange& range, uint64_t at) {
  auto scanner = client->Scan(
      {.start = range.start, .end = range.end, .limit = 1, .keys_only = true, .read = ReadAt(at)});
  if (scanner->Next()) return true;
  if (scanner->status().ok()) return false;
  return scanner->status();
}

absl::StatusOr<bool> HasKeysOutside(Client* client, const KeyRange& range,
                                    const std::optional<KeyRange>& removed) {
  for (const KeyRange& rest : removed ? Without(range, *removed) : std::vector{range}) {
    auto has = HasKeys(client, rest);
    if (!has.ok() || *has) return has;
  }
  return false;
}

absl::StatusOr<TableCatalog> ReadCatalog(Client* client, const KeyRange& range, uint64_t at) {
  DescriptorRows rows;
  KeyRange keys = DescriptorKeys(range);
  if (!keys.Empty()) {
    auto scanner = client->Scan({.start = keys.start, .end = keys.end, .read = ReadAt(at)});
    while (scanner->Next()) rows[scanner->key()] = scanner->value().bytes;
    if (!scanner->status().ok() && !absl::IsPermissionDenied(scanner->status()))
      return scanner->status();
  }
  absl::Status inherited = ReadInherited(client, range, at, &rows);
  if (!inherited.ok() && !absl::IsPermissionDenied(inherited)) return inherited;
  return DecodeCatalog(rows);
}

absl::StatusOr<std::optional<TableDescriptor>> ReadDescriptor(Client* client,
                                                              const std::string& prefix) {
  auto stored = ReadStoredTable(client, prefix);
  if (stored.ok()) return std::move(stored->descriptor);
  return WithPrefix(stored.status(), "the table descriptor ", Printable(DescriptorKey(prefix)),
                    " cannot be read: ");
}

absl::StatusOr<std::vector<TablePart>> ReadParts(Client* client, const KeyRange& range,
                                                 uint64_t at) {
  auto catalog = ReadCatalog(client, range, at);
  if (!catalog.ok()) return catalog.status();
  std::vector<TablePart> all = SplitByTable(*catalog, range);
  std::vector<TablePart> kept;
  bool several = HasSeveralLayouts(all);
  for (const TablePart& part : all) {
    if (absl::Status complete = CheckComplete(part); !complete.ok()) return complete;
    absl::StatusOr<bool> has_rows = several ? HasKeys(client, part.range, at) : true;
    if (!has_rows.ok()) return has_rows.status();
    if (!*has_rows) continue;
    if (absl::Status valid = CheckValid(part); !valid.ok()) return valid;
    kept.push_back(part);
  }
  if (!kept.empty()) return kept;
  return std::vector{
      *std::find_if(all.begin(), all.end(), [](const TablePart& part) { return part.described; })};
}

// A scan reads at the clock of its own groups, which may be behind that of the descriptors' group.
OpenScan ScanTable(Client* client, ScanOptions options) {
  uint64_t descriptors_at = 0;
  KeyRange keys = DescriptorKeys({options.start, options.end});
  if (options.read.consistency != Consistency::kBoundedStale && options.read.timestamp == 0 &&
      !keys.Empty()) {
    auto descriptors = client->Scan(
        {.start = keys.start, .end = keys.end, .count_only = true, .read = options.read});
    while (descriptors->Next()) {
    }
    // A failure shows again when the descriptors are read.
    if (descriptors->status().ok()) descriptors_at = descriptors->timestamp();
  }
  OpenScan scan{client->Scan(options)};
  scan.more = scan.scanner->Next();
  if ((!scan.more && !scan.scanner->status().ok()) || scan.scanner->timestamp() >= descriptors_at)
    return scan;
  options.read.consistency = Consistency::kSnapshot;
  options.read.timestamp = descriptors_at;
  scan.scanner = client->Scan(options);
  scan.more = scan.scanner->Next();
  return scan;
}

absl::Status UpdateDescriptor(Client* client, const std::string& prefix,
                              const DescriptorChange& change) {
  std::string key = DescriptorKey(prefix);
  auto deadline = std::chrono::steady_clock::now() + kLockTimeout;
  while (true) {
    absl::StatusOr<bool> updated = TryUpdate(client, prefix, change);
    if (updated.ok() && *updated) return absl::OkStatus();
    absl::Status status =
        updated.ok() ? absl::AbortedError("other clients keep changing it") : updated.status();
    if (!absl::IsAborted(status) || std::chrono::steady_clock::now() > deadline) {
      return WithPrefix(status, "the table descriptor ", Printable(key), " cannot be written: ");
    }
    if (!updated.ok()) std::this_thread::sleep_for(kLockPollInterval);
  }
}

absl::Status CompleteDescriptor(Client* client, const std::string& prefix,
                                const std::string& operation, const TableLayout& written,
                                const DescriptorChange& change) {
  std::optional<TableLayout> other;
  absl::Status status = UpdateDescriptor(client, prefix, [&](std::optional<TableDescriptor> now) {
    other.reset();
    if (!now || now->layout == written) return change(std::move(now));
    other = now->layout;
    now->pending.insert(operation);
    return now;
  });
  if (!status.ok() || !other) return status;
  return absl::AbortedError(absl::StrCat("another writer has replaced ", Printable(prefix),
                                         " with ", Describe(*other), " during the ", operation,
                                         ": the prefix may hold rows of both layouts"));
}

}  // namespace kvd::tables
