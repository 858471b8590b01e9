#include "client/lib/kv/transaction_keys.h"

#include <algorithm>
#include <charconv>
#include <iterator>

#include "absl/strings/str_cat.h"
#include "client/lib/kv/check_options.h"
#include "proto/foundation/base/limits.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/types/error.h"

namespace kvd::client {
namespace {

// As the store adds them.
absl::StatusOr<std::string> Sum(std::string_view name, const std::optional<std::string>& value,
                                int64_t delta) {
  int64_t sum = 0;
  if (value.has_value()) {
    const char* end = value->data() + value->size();
    auto [last, error] = std::from_chars(value->data(), end, sum);
    if (error != std::errc() || last != end) {
      return absl::FailedPreconditionError(
          absl::StrCat("the value of key ", Printable(name), " is not a decimal 64-bit integer"));
    }
  }
  if (__builtin_add_overflow(sum, delta, &sum)) {
    return absl::OutOfRangeError(
        absl::StrCat("incrementing key ", Printable(name), " would overflow a 64-bit integer"));
  }
  return std::to_string(sum);
}

}  // namespace

bool TransactionKeys::IsKnown(const Key& key) {
  bool set = key.write.has_value() && (key.write->type == Operation::Type::kPut ||
                                       key.write->type == Operation::Type::kDelete);
  return key.read || set;
}

absl::Status TransactionKeys::Fetch(const std::vector<std::string>& keys) {
  std::vector<std::string> missing;
  for (const std::string& name : keys) {
    auto known = keys_.find(name);
    if (known == keys_.end() || !IsKnown(known->second)) missing.push_back(name);
    if (missing.size() < kMultiGetKeysMax) continue;
    if (absl::Status read = FetchUnknown(std::exchange(missing, {})); !read.ok()) return read;
  }
  return FetchUnknown(missing);
}

absl::Status TransactionKeys::FetchUnknown(const std::vector<std::string>& missing) {
  if (!failure_.ok() || missing.empty()) return failure_;
  auto values = read_(missing);
  if (!values.ok()) return failure_ = values.status();
  for (size_t i = 0; i < missing.size(); ++i) {
    Key& key = keys_[missing[i]];
    if (key.read) continue;  // named twice
    key.read = true;
    if ((*values)[i].has_value()) {
      key.version = (*values)[i]->version;
      key.value = std::move((*values)[i]->bytes);
    }
    // What was appended or added without knowing the value.
    if (!key.write.has_value()) continue;
    absl::Status again = Replay(*std::exchange(key.write, std::nullopt));
    if (!again.ok()) return failure_ = again;
  }
  return absl::OkStatus();
}

absl::Status TransactionKeys::Replay(const Operation& blind) {
  switch (blind.type) {
    case Operation::Type::kAppend: return Append(blind.key, blind.value);
    case Operation::Type::kIncrement: return Increment(blind.key, blind.delta);
    case Operation::Type::kIncrementWithTtl:
      return IncrementWithTtl(blind.key, blind.delta, OperationTtl(blind));
    default: return ChangeTtl(blind);
  }
}

absl::StatusOr<std::optional<std::string>> TransactionKeys::Get(std::string_view key) {
  auto values = MultiGet({std::string(key)});
  if (!values.ok()) return values.status();
  return std::move((*values)[0]);
}

absl::StatusOr<std::vector<std::optional<std::string>>> TransactionKeys::MultiGet(
    const std::vector<std::string>& keys) {
  absl::Status fetched = Fetch(keys);
  if (!fetched.ok()) return fetched;
  std::vector<std::optional<std::string>> values;
  values.reserve(keys.size());
  for (const std::string& name : keys) values.push_back(keys_.at(name).value);
  return values;
}

absl::StatusOr<Transaction::Rows> TransactionKeys::Scan(std::string_view start,
                                                        std::string_view end, uint64_t limit) {
  return ScanRange({std::string(start), std::string(end)}, limit, /*reverse=*/false);
}

absl::StatusOr<Transaction::Rows> TransactionKeys::ScanReverse(std::string_view start,
                                                               std::string_view end,
                                                               uint64_t limit) {
  return ScanRange({std::string(start), std::string(end)}, limit, /*reverse=*/true);
}

absl::Status TransactionKeys::CheckNoOrderedPutIn(const KeyRange& range) const {
  for (const auto& [put, created] : ordered_puts_) {
    // The key continues with a hexadecimal digit.
    if (!range.Overlaps({put.key + '0', put.key + 'g'})) continue;
    return absl::FailedPreconditionError(absl::StrCat(
        "the scan may contain this transaction's ordered put with the prefix ", Printable(put.key),
        ", whose key is unknown until the commit: scan before the put"));
  }
  return absl::OkStatus();
}

absl::StatusOr<Transaction::Rows> TransactionKeys::ScanRange(const KeyRange& range, uint64_t limit,
                                                             bool reverse) {
  if (range.Empty() && range.start == range.end) return Rows();
  if (absl::Status complete = CheckNoOrderedPutIn(range); !complete.ok()) return complete;
  // What this transaction writes there hides rows, or adds some.
  auto first = keys_.lower_bound(range.start);
  auto last = range.end.empty() ? keys_.end() : keys_.lower_bound(range.end);
  if (range.Empty()) last = first;
  std::vector<std::string> blind;
  uint64_t deletes = 0;
  for (auto key = first; key != last; ++key) {
    if (!IsKnown(key->second)) blind.push_back(key->first);
    deletes += key->second.write.has_value() && !key->second.value.has_value() ? 1 : 0;
  }
  absl::Status known = Fetch(blind);
  if (!known.ok()) return known;
  uint64_t wanted = limit == 0 || limit > UINT64_MAX - deletes ? 0 : limit + deletes;
  auto stored =
      read_range_({.start = range.start, .end = range.end, .limit = wanted, .reverse = reverse});
  if (!stored.ok()) return failure_ = stored.status();
  KeyRange read = range;
  if (wanted != 0 && stored->rows.size() == wanted) {
    const std::string& reached = stored->rows.back().first;
    read = reverse ? KeyRange{reached, range.end} : KeyRange{range.start, reached + '\0'};
  }
  ranges_.push_back(Condition::Unchanged(read.start, read.end, stored->timestamp));
  scanned_.push_back(Condition::Unchanged(range.start, range.end, stored->timestamp));

  std::map<std::string, std::string> rows(std::make_move_iterator(stored->rows.begin()),
                                          std::make_move_iterator(stored->rows.end()));
  for (auto key = first; key != last; ++key) {
    if (!key->second.write.has_value() || !read.Contains(key->first)) continue;
    if (key->second.value.has_value()) {
      rows[key->first] = *key->second.value;
    } else {
      rows.erase(key->first);
    }
  }
  Rows out(std::make_move_iterator(rows.begin()), std::make_move_iterator(rows.end()));
  if (reverse) std::reverse(out.begin(), out.end());
  if (limit != 0 && out.size() > limit) out.resize(limit);
  return out;
}

absl::Status TransactionKeys::PutWithLease(std::string_view key, std::string_view value,
                                           uint64_t lease) {
  Put(key, value);
  keys_.find(key)->second.lease = lease;
  return absl::OkStatus();
}

absl::Status TransactionKeys::PutWithTtl(std::string_view key, std::string_view value,
                                         std::chrono::milliseconds ttl) {
  if (ttl.count() < 0)
    return failure_ =
               absl::InvalidArgumentError(absl::StrCat("ttl is negative: ", ttl.count(), " ms"));
  Put(key, value);
  if (ttl != std::chrono::milliseconds::max())
    keys_.find(key)->second.ttl_ms = static_cast<uint64_t>(ttl.count());
  return absl::OkStatus();
}

absl::Status TransactionKeys::Require(const Condition& condition) {
  required_.push_back(condition);
  return absl::OkStatus();
}

absl::Status TransactionKeys::OnCommit(const std::function<void(uint64_t)>& committed) {
  on_commit_.push_back(committed);
  return absl::OkStatus();
}

absl::Status TransactionKeys::PutOrdered(std::string_view prefix, std::string_view value,
                                         const KeyCallback& created,
                                         std::chrono::milliseconds ttl) {
  Operation put = Operation::PutOrdered(std::string(prefix), std::string(value), ttl);
  if (absl::Status valid = CheckTtlOf(put); !valid.ok()) return failure_ = valid;
  ordered_puts_.emplace_back(std::move(put), created);
  return absl::OkStatus();
}

void TransactionKeys::NoteCommitted(uint64_t timestamp,
                                    const std::vector<std::string>& ordered_keys) const {
  for (size_t i = 0; i < std::min(ordered_puts_.size(), ordered_keys.size()); ++i) {
    if (const KeyCallback& created = ordered_puts_[i].second) created(ordered_keys[i]);
  }
  for (const auto& committed : on_commit_) committed(timestamp);
}

void TransactionKeys::Put(std::string_view key, std::string_view value) {
  Key& k = keys_[std::string(key)];
  k.lease = k.ttl_ms = 0;
  k.keeps_lifetime = false;
  k.value = std::string(value);
  k.write = Operation::Put(std::string(key), std::string(value));
}

void TransactionKeys::Delete(std::string_view key) {
  Key& k = keys_[std::string(key)];
  k.lease = k.ttl_ms = 0;
  k.keeps_lifetime = false;
  k.value.reset();
  k.write = Operation::Delete(std::string(key));
}

// A second operation of another kind needs the value that the first one gives.
absl::Status TransactionKeys::Know(std::string_view name) {
  auto known = keys_.find(name);
  if (known == keys_.end() || IsKnown(known->second)) return absl::OkStatus();
  return Fetch({std::string(name)});
}

// The store applies the modification itself where one operation can express it: then stores before
// cluster version 8 keep the TTL too.
void TransactionKeys::Modify(Key* key, Operation change, std::string value) {
  using Type = Operation::Type;
  std::optional<Operation>& write = key->write;
  int64_t delta = 0;
  if (!write.has_value()) {
    write = std::move(change);
  } else if (write->type == Type::kAppend && change.type == Type::kAppend) {
    write->value += change.value;
  } else if (write->type == Type::kIncrement && change.type == Type::kIncrement &&
             !__builtin_add_overflow(write->delta, change.delta, &delta)) {
    write->delta = delta;
  } else {
    // After a put or a delete of this transaction, the stored lifetime no longer applies.
    if (write->type == Type::kAppend || write->type == Type::kIncrement) key->keeps_lifetime = true;
    write = Operation::Put(std::move(change.key), value);
  }
  key->value = std::move(value);
}

absl::Status TransactionKeys::Append(std::string_view key, std::string_view suffix) {
  if (absl::Status prepared = PrepareToModify(key); !prepared.ok()) return prepared;
  Key& k = keys_[std::string(key)];
  if (k.write.has_value() && k.write->type != Operation::Type::kAppend) {
    absl::Status known = Know(key);
    if (!known.ok()) return known;
  }
  if (IsKnown(k)) {
    Modify(&k, Operation::Append(std::string(key), std::string(suffix)),
           k.value.value_or("").append(suffix));
  } else if (k.write.has_value()) {
    k.write->value.append(suffix);
  } else {
    k.write = Operation::Append(std::string(key), std::string(suffix));
  }
  return absl::OkStatus();
}

absl::Status TransactionKeys::Increment(std::string_view key, int64_t delta) {
  if (absl::Status prepared = PrepareToModify(key); !prepared.ok()) return prepared;
  Key& k = keys_[std::string(key)];
  bool sums = k.write.has_value() && k.write->type == Operation::Type::kIncrement;
  int64_t sum = 0;
  if (!IsKnown(k) && k.write.has_value() &&
      (!sums || __builtin_add_overflow(k.write->delta, delta, &sum))) {
    absl::Status known = Know(key);
    if (!known.ok()) return known;
  }
  if (IsKnown(k)) {
    auto value = Sum(key, k.value, delta);
    if (!value.ok()) return value.status();
    Modify(&k, Operation::Increment(std::string(key), delta), *std::move(value));
  } else if (sums) {
    k.write->delta = sum;
  } else {
    k.write = Operation::Increment(std::string(key), delta);
  }
  return absl::OkStatus();
}

std::vector<Condition> TransactionKeys::Conditions() const {
  std::vector<Condition> conditions;
  for (const auto& [name, key] : keys_) {
    if (!key.read) continue;
    conditions.push_back(key.version == 0 ? Condition::Absent(name)
                                          : Condition::VersionEquals(name, key.version));
  }
  conditions.insert(conditions.end(), ranges_.begin(), ranges_.end());
  return conditions;
}

std::vector<Operation> TransactionKeys::Operations() const {
  std::vector<Operation> operations;
  for (const auto& [name, key] : keys_) {
    if (key.write.has_value()) operations.push_back(*key.write);
  }
  for (const auto& [put, created] : ordered_puts_) operations.push_back(put);
  return operations;
}

}  // namespace kvd::client

namespace kvd {

absl::StatusOr<uint64_t> Transaction::DeleteRange(std::string_view start, std::string_view end) {
  auto rows = Scan(start, end);
  if (!rows.ok()) return rows.status();
  for (const auto& [key, value] : *rows) Delete(key);
  return rows->size();
}

}  // namespace kvd
