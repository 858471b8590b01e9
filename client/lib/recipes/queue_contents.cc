// The methods of WorkQueue that only read.
#include <algorithm>

#include "client/lib/kv/transaction_keys.h"
#include "client/lib/recipes/queue_keys.h"

namespace kvd {
namespace recipes {
namespace {

// A timestamp that includes every acknowledged write to the queue. Only a scan without a limit asks
// all groups of its range before its first page.
absl::StatusOr<uint64_t> QueueTimestamp(Client* client, const QueueKeys& keys) {
  auto scanner =
      client->Scan({.start = keys.claims(), .end = PrefixEnd(keys.delayed()), .keys_only = true});
  if (!scanner->Next() && !scanner->status().ok()) return scanner->status();
  return scanner->timestamp();
}

absl::StatusOr<std::vector<QueuedItem>> ReadQueued(Client* client, const QueueKeys& keys,
                                                   const std::vector<std::string>& positions,
                                                   uint64_t timestamp) {
  auto read = [&](const std::vector<std::string>& names) {
    return client->MultiGet(names, {.consistency = Consistency::kSnapshot, .timestamp = timestamp});
  };
  std::vector<QueuedItem> queued;
  ptrdiff_t count = std::ssize(positions);
  for (auto next = positions.begin(); next != positions.end();) {
    count = std::min(count, positions.end() - next);
    client::TransactionKeys view(read, /*read_range=*/nullptr, /*read_lifetime=*/nullptr);
    auto items = keys.Read(view, {next, next + count});
    // The values exceed the size of one response.
    if (absl::IsInvalidArgument(items.status()) && count > 1) {
      count /= 2;
      continue;
    }
    if (!items.ok()) return items.status();
    for (const StoredItem& item : *items)
      queued.push_back({ItemId(item.origin, item.value), item.value});
    next += count;
  }
  return queued;
}

}  // namespace
}  // namespace recipes

absl::StatusOr<QueueLength> WorkQueue::Length() const {
  using recipes::Entry;
  const recipes::QueueKeys keys(client_, name_);
  auto timestamp = recipes::QueueTimestamp(client_, keys);
  if (!timestamp.ok()) return timestamp.status();
  absl::Status status;
  auto visit = [&](const std::string& prefix, const std::function<void(Entry)>& visitor) {
    if (!status.ok()) return;
    status = recipes::VisitEntries(
                 client_, {.prefix = prefix, .keys_only = true, .timestamp = *timestamp}, visitor)
                 .status();
  };
  QueueLength length;
  std::vector<uint64_t> claims;
  const uint64_t now = recipes::WallMicros();
  visit(keys.claims(), [&](const Entry& claim) { claims.push_back(claim.number); });
  visit(keys.items(), [&](const Entry& item) {
    ++(std::ranges::binary_search(claims, item.number) ? length.taken : length.ready);
  });
  visit(keys.delayed(),
        [&](const Entry& item) { ++(item.number <= now ? length.ready : length.delayed); });
  if (!status.ok()) return status;
  return length;
}

absl::StatusOr<std::vector<QueuedItem>> WorkQueue::Peek(uint64_t count) const {
  if (absl::Status valid = recipes::CheckItemCount(count); !valid.ok()) return valid;
  const recipes::QueueKeys keys(client_, name_);
  auto timestamp = recipes::QueueTimestamp(client_, keys);
  if (!timestamp.ok()) return timestamp.status();
  auto free = keys.ReadFree(count, *timestamp);
  if (!free.ok()) return free.status();
  auto due = recipes::ReadEntries(client_, {.prefix = keys.delayed(),
                                            .last = recipes::WallMicros(),
                                            .limit = count,
                                            .keys_only = true,
                                            .timestamp = *timestamp});
  if (!due.ok()) return due.status();
  std::vector<std::string> positions;
  for (const auto* items : {&free->rows, &due->rows}) {
    for (const recipes::Entry& item : *items) {
      if (positions.size() < count) positions.push_back(keys.PositionOf(item));
    }
  }
  return recipes::ReadQueued(client_, keys, positions, *timestamp);
}

}  // namespace kvd
