#include "server/recipes/queue/queue_keys.h"

#include <algorithm>
#include <cstdlib>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/crc32c.h"

namespace kvd::served {

bool IsPosition(std::string_view text) {
  return recipes::NumberIn("", text) || recipes::NumberIn(kDelayedMark, text);
}

std::string ItemId(std::string_view origin, std::string_view value) {
  return absl::StrCat(ToAbsl(origin), "-", absl::Hex(Crc32c(value), absl::kZeroPad8));
}

absl::StatusOr<std::string> OriginOfId(std::string_view id) {
  constexpr size_t kChecksumDigits = 8;
  std::string origin(id.substr(0, id.find('-')));
  if (IsPosition(origin) && id.size() == origin.size() + 1 + kChecksumDigits &&
      id.find_last_not_of("0123456789abcdef") == origin.size())
    return origin;
  return absl::InvalidArgumentError(Printable(id) + " is not the ID of a work item");
}

std::string Receipt::Encode() const {
  return absl::StrCat(number, ".", origin, ".", item_version, ".", claim_version, ".", lease);
}

absl::StatusOr<Receipt> Receipt::Decode(std::string_view text) {
  const std::vector<absl::string_view> parts = absl::StrSplit(ToAbsl(text), '.');
  Receipt receipt;
  const bool valid =
      parts.size() == 5 && absl::SimpleAtoi(parts[0], &receipt.number) &&
      IsPosition(FromAbsl(parts[1])) && absl::SimpleAtoi(parts[2], &receipt.item_version) &&
      absl::SimpleAtoi(parts[3], &receipt.claim_version) &&
      absl::SimpleAtoi(parts[4], &receipt.lease) && receipt.number <= recipes::kNumberMax &&
      receipt.item_version != 0 && receipt.claim_version != 0;
  if (!valid)
    return absl::InvalidArgumentError(Printable(text) + " is not a receipt that Take has returned");
  receipt.origin = std::string(parts[1]);
  return receipt;
}

QueueKeys::QueueKeys(std::string queue)
    : name(std::move(queue)),
      counter(recipes::CounterOf(name)),
      mark(recipes::QueueMarkOf(name)),
      items(name + '/'),
      delayed(name + "/@"),
      claims(name + '!'),
      attempts(name + "!#"),
      origins(name + "!="),
      positions(name + "!>") {}

absl::StatusOr<std::vector<StoredItem>> QueueKeys::Read(Transaction& t,
                                                        const std::vector<std::string>& wanted,
                                                        size_t* positions_read) const {
  constexpr size_t kKeysPerItem = 4;
  std::vector<std::string> keys;
  keys.reserve(wanted.size() * kKeysPerItem);
  for (const std::string& position : wanted) {
    for (const std::string* prefix : {&claims, &attempts, &origins, &items})
      keys.push_back(*prefix + position);
  }
  auto values = t.MultiGetSome(keys, std::min(kKeysPerItem, keys.size()), Validation::kNone);
  if (!values.ok()) return values.status();
  const size_t count = values->size() / kKeysPerItem;
  if (positions_read != nullptr) *positions_read = count;
  std::vector<StoredItem> found;
  for (size_t i = 0; i < count; ++i) {
    const Transaction::Value* of = &(*values)[i * kKeysPerItem];
    const Transaction::Value claim = of[0], counted = of[1], origin = of[2], item = of[3];
    // A key with a lease is a place in the line of a lock.
    if (item == nullptr || item->leased()) continue;
    std::string_view value = item->value();
    std::string count_text = counted != nullptr ? counted->value() : "0";
    if (wanted[i].starts_with(kDelayedMark)) {
      count_text = value.substr(0, value.find(':') + 1);
      value.remove_prefix(count_text.size());
    }
    found.push_back(
        {.position = wanted[i],
         .origin = origin != nullptr && IsPosition(origin->value()) ? origin->value() : wanted[i],
         .value = value,
         .version = item->version(),
         .attempts = std::strtoull(count_text.c_str(), nullptr, 10),
         .attempts_version = counted != nullptr ? counted->version() : 0,
         .claimed = claim != nullptr,
         .abandoned = claim == nullptr && count_text.ends_with(kTakenMark)});
  }
  return found;
}

void QueueKeys::RequireUnclaimed(Transaction& t, const StoredItem& item) const {
  t.Require(items + item.position, item.version);
  if (item.position.starts_with(kDelayedMark)) return;
  t.Require(claims + item.position, 0);
  t.Require(attempts + item.position, item.attempts_version);
}

std::vector<std::string> QueueKeys::KeysOf(const std::string& position,
                                           const std::string& origin) const {
  std::vector<std::string> keys = {items + position};
  if (!position.starts_with(kDelayedMark))
    keys.insert(keys.end(), {claims + position, attempts + position});
  if (origin != position) keys.insert(keys.end(), {origins + position, positions + origin});
  return keys;
}

absl::StatusOr<QueueKeys::Page> QueueKeys::ReadPage(Transaction& t, uint64_t first,
                                                    uint64_t limit) const {
  auto found = ReadEntries(t, {.prefix = items, .first = first, .limit = limit});
  if (!found.ok()) return found.status();
  Page page;
  if (found->empty()) return page;
  if (found->size() == limit) page.next = found->back().number + 1;
  auto claimed = ReadEntries(
      t, {.prefix = claims, .first = found->front().number, .last = found->back().number});
  if (!claimed.ok()) return claimed.status();
  for (const Entry& item : *found) {
    if (item.version->leased()) continue;
    if (std::ranges::binary_search(*claimed, item.number, {}, &Entry::number)) {
      ++page.taken;
    } else {
      page.free.push_back(item);
    }
  }
  return page;
}

}  // namespace kvd::served
