#include "tests/sim/workloads/bulk_ledger.h"

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/check.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::sim {

const std::vector<std::string>& BulkLedger::Keys() {
  static const std::vector<std::string> keys = [] {
    std::vector<std::string> all;
    for (int i = 0; i < 10; ++i) {
      std::string key = absl::StrCat("y", i);
      all.insert(all.end(), {key, key + '\0', key + "x"});
    }
    return all;
  }();
  return keys;
}

void BulkLedger::Add(Change change) {
  for (const Part& part : change.parts) {
    for (const std::string& key : Keys()) {
      if (part.replace && part.range.Contains(key)) versions_[key][change.committed].reset();
    }
  }
  for (const auto& [key, value] : change.rows) versions_[key][change.committed] = value;
  changes_.push_back(std::move(change));
}

void BulkLedger::Add(Transaction transaction) {
  for (const auto& [key, value] : transaction.written)
    versions_[key][transaction.committed] = value;
  transactions_.push_back(std::move(transaction));
}

void BulkLedger::AddRead(std::vector<std::string> keys, Timestamp at, Values found) {
  reads_.push_back({std::move(keys), at, std::move(found)});
}

void BulkLedger::Check() const {
  for (const Read& read : reads_) CheckRead(read);
  for (const Transaction& t : transactions_) {
    if (t.guarded) CheckUnchanged(*t.guarded, t.read_at, t.committed, t.read, "a transaction");
  }
  for (const Change& change : changes_) {
    KVD_CHECK(change.committed > change.opened);
    if (!change.exclusive) continue;
    for (const Part& part : change.parts)
      CheckUnchanged(part.range, change.opened, change.committed, {}, "an exclusive change");
  }
}

void BulkLedger::CheckRead(const Read& read) const {
  for (const std::string& key : read.keys) {
    std::optional<std::string> expected;
    Timestamp written;
    if (auto known = versions_.find(key); known != versions_.end()) {
      auto next = known->second.upper_bound(read.at);
      if (next != known->second.begin()) std::tie(written, expected) = *std::prev(next);
    }
    auto found = read.found.find(key);
    bool exists = found != read.found.end();
    bool agrees = exists ? found->second == expected || uncertain_.contains(found->second)
                         : !expected || expected->starts_with(kExpiring);
    KVD_CHECK_MSG(agrees, absl::StrCat("key ", Printable(key), " at ", read.at.value(), " is ",
                                       exists ? found->second : "absent", ", but the write at ",
                                       written.value(), " left it ", expected.value_or("absent")));
  }
}

void BulkLedger::CheckUnchanged(const KeyRange& range, Timestamp after, Timestamp before,
                                const Values& live, const char* what) const {
  for (const auto& [key, versions] : versions_) {
    if (!range.Contains(key)) continue;
    auto value = live.find(key);
    bool was_live = value != live.end() && !value->second.starts_with(kExpiring);
    for (auto it = versions.upper_bound(after); it != versions.end() && it->first < before; ++it) {
      KVD_CHECK_MSG(
          !it->second && !was_live,
          absl::StrCat(what, " read at ", after.value(), " and committed at ", before.value(),
                       ", but key ", Printable(key), " changed at ", it->first.value()));
    }
  }
}

}  // namespace kvd::sim
