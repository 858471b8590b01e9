// The TTL operations of a transaction. A commit has at most one operation for each key, so they
// merge with the key's other writes.
#include "absl/strings/str_cat.h"
#include "client/lib/kv/check_options.h"
#include "client/lib/kv/transaction_keys.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::client {
namespace {

bool IsTtlChange(const std::optional<Operation>& write) {
  return write &&
         (write->type == Operation::Type::kSetTtl || write->type == Operation::Type::kExtendTtl ||
          write->type == Operation::Type::kRemoveTtl);
}

// Both TTLs are in milliseconds; 0: none.
uint64_t TtlAfter(const Operation& change, uint64_t ttl_ms) {
  auto given = static_cast<uint64_t>(OperationTtl(change).count());
  if (change.type != Operation::Type::kExtendTtl) return given;
  return ttl_ms == 0 ? 0 : ttl_ms + given;
}

}  // namespace

absl::Status TransactionKeys::SetTtl(std::string_view key, std::chrono::milliseconds ttl) {
  return ChangeTtl(Operation::SetTtl(std::string(key), ttl));
}

absl::Status TransactionKeys::ExtendTtl(std::string_view key, std::chrono::milliseconds extension) {
  return ChangeTtl(Operation::ExtendTtl(std::string(key), extension));
}

absl::Status TransactionKeys::RemoveTtl(std::string_view key) {
  return ChangeTtl(Operation::RemoveTtl(std::string(key)));
}

absl::Status TransactionKeys::ChangeTtl(const Operation& change) {
  if (absl::Status valid = CheckTtlOf(change); !valid.ok()) return failure_ = valid;
  Key& key = keys_[change.key];
  if (IsKnown(key) && !key.value) return absl::OkStatus();
  if (key.write && !IsTtlChange(key.write)) {
    if (absl::Status put = ConvertToPut(change.key); !put.ok()) return put;
    key.ttl_ms = TtlAfter(change, key.ttl_ms);
  } else if (!key.write || change.type != Operation::Type::kExtendTtl) {
    key.write = change;
  } else if (key.write->type != Operation::Type::kRemoveTtl) {
    key.write->delta += change.delta;
  }
  return absl::OkStatus();
}

absl::Status TransactionKeys::ConvertToPut(const std::string& name) {
  if (absl::Status known = Know(name); !known.ok()) return known;
  Key& key = keys_.at(name);
  // The read has dropped the TTL change of a missing key.
  if (!key.write) return absl::OkStatus();
  if (key.write->type == Operation::Type::kPut && !key.keeps_lifetime) return absl::OkStatus();
  auto stored = read_lifetime_(name);
  if (!stored.ok()) return failure_ = stored.status();
  KeyLifetime lifetime = stored->value_or(KeyLifetime());
  if (lifetime.leased) {
    return failure_ = absl::InvalidArgumentError(absl::StrCat(
               "key ", Printable(name),
               " has a lease: one transaction cannot both modify its value and change its TTL"));
  }
  key.ttl_ms = IsTtlChange(key.write) ? TtlAfter(*key.write, lifetime.ttl_ms) : lifetime.ttl_ms;
  key.keeps_lifetime = false;
  key.write = Operation::Put(name, *key.value);
  return absl::OkStatus();
}

absl::Status TransactionKeys::PrepareToModify(std::string_view name) {
  auto key = keys_.find(name);
  if (key == keys_.end() || !IsTtlChange(key->second.write)) return absl::OkStatus();
  return ConvertToPut(key->first);
}

absl::Status TransactionKeys::PutKeepingLifetime(const std::string& key, const std::string& value) {
  absl::Status prepared = PrepareToModify(key);
  if (prepared.ok()) prepared = Know(key);
  if (!prepared.ok()) return prepared;
  Key& state = keys_[key];
  // After a put or a delete of this transaction, the stored lifetime no longer applies.
  if (!state.write ||
      (state.write->type != Operation::Type::kPut && state.write->type != Operation::Type::kDelete))
    state.keeps_lifetime = true;
  state.write = Operation::Put(key, value);
  state.value = value;
  return absl::OkStatus();
}

absl::Status TransactionKeys::IncrementWithTtl(std::string_view key, int64_t delta,
                                               std::chrono::milliseconds ttl) {
  Operation increment = Operation::IncrementWithTtl(std::string(key), delta, ttl);
  if (absl::Status valid = CheckTtlOf(increment); !valid.ok()) return failure_ = valid;
  Key& state = keys_[increment.key];
  if (!state.read && !state.write) {
    state.write = std::move(increment);
    return absl::OkStatus();
  }
  if (absl::Status known = Know(key); !known.ok()) return known;
  return state.value ? Increment(key, delta) : PutWithTtl(key, std::to_string(delta), ttl);
}

}  // namespace kvd::client
