#include "tests/sim/standby/history.h"

#include <algorithm>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "proto/foundation/base/check.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/types/own_keys.h"
#include "tests/sim/workloads/bulk_ledger.h"

namespace kvd::sim {
namespace {

using KeyHistory = VersionLedger::History;

std::optional<std::string> ValueAt(const KeyHistory& versions, Timestamp at) {
  auto next = versions.upper_bound(at);
  return next == versions.begin() ? std::nullopt : std::prev(next)->second;
}

std::string DescribeKey(const std::string& key, const KeyHistory& versions) {
  std::string text = absl::StrCat("; the history of ", Printable(key), ":");
  for (const auto& [at, value] : versions)
    absl::StrAppend(&text, " ", at.value(), "=", value.value_or("(deleted)").substr(0, 24));
  return text;
}

}  // namespace

void History::Extend(const VersionLedger& ledger) {
  for (const auto& [key, versions] : ledger.versions()) {
    if (!IsOwnKey(key)) versions_[key].insert(versions.upper_bound(promoted_), versions.end());
  }
  expiries_.insert(ledger.expiries().begin(), ledger.expiries().end());
}

// The rows of bulk changes, and the puts of cluster version 1, expire without a tombstone.
bool History::MayBeAbsent(const std::string& key, Timestamp at) const {
  auto versions = versions_.find(key);
  if (versions == versions_.end()) return true;
  const std::optional<std::string> value = ValueAt(versions->second, at);
  if (!value || value->starts_with(BulkLedger::kExpiring)) return true;
  auto expiry = expiries_.find({key, std::prev(versions->second.upper_bound(at))->first});
  return expiry != expiries_.end() && at > expiry->second;
}

History History::Fork(Timestamp kept, Timestamp promoted) const {
  History fork;
  fork.promoted_ = promoted;
  fork.expiries_ = expiries_;
  for (const auto& [key, versions] : versions_)
    fork.versions_[key].insert(versions.begin(), versions.upper_bound(kept));
  return fork;
}

void History::CheckRead(const WorldRead& read, const std::string& context) const {
  std::map<std::string, std::string> rows(read.rows.begin(), read.rows.end());
  for (const auto& [key, versions] : versions_) {
    if (read.keys.empty() ? !read.range.Contains(key) : std::ranges::count(read.keys, key) == 0)
      continue;
    const std::optional<std::string> expected = ValueAt(versions, read.at);
    auto row = rows.extract(key);
    KVD_CHECK_MSG(row ? row.mapped() == expected : MayBeAbsent(key, read.at),
                  absl::StrCat(context, ": a read at ", read.at.value(), " found ",
                               row ? row.mapped() : "nothing", DescribeKey(key, versions)));
  }
  KVD_CHECK_MSG(rows.empty(),
                absl::StrCat(context, ": a read at ", read.at.value(), " found ",
                             Printable(rows.begin()->first), ", which was never written"));
}

void History::CheckWrite(const StandbyTraffic::Write& write, const std::string& context) const {
  const KeyHistory versions =
      versions_.contains(write.key) ? versions_.at(write.key) : KeyHistory();
  KVD_CHECK_MSG(versions.contains(write.version),
                absl::StrCat(context, ": the acknowledged write of ", Printable(write.key), " at ",
                             write.version.value(), " is lost", DescribeKey(write.key, versions)));
}

void History::CheckStored(const VersionLedger& stored, const std::string& context) const {
  const KeyHistory none;
  for (const auto& [key, versions] : stored.versions()) {
    const KeyHistory& known = versions_.contains(key) ? versions_.at(key) : none;
    for (const auto& [at, value] : versions) {
      // A repeated copy deletes keys at its own timestamp.
      const bool right = value ? known.contains(at) && known.at(at) == value : MayBeAbsent(key, at);
      KVD_CHECK_MSG(right || IsOwnKey(key), absl::StrCat(context, ": the version at ", at.value(),
                                                         " is foreign", DescribeKey(key, known)));
    }
  }
  for (const auto& [key, versions] : versions_) {
    if (MayBeAbsent(key, kTimestampMax)) continue;
    auto found = stored.versions().find(key);
    KVD_CHECK_MSG(
        found != stored.versions().end() && *found->second.rbegin() == *versions.rbegin(),
        absl::StrCat(context, ": the last version is missing", DescribeKey(key, versions)));
  }
}

void History::CheckSum(const WorldRead& read, const std::string& context) {
  int64_t sum = 0;
  for (const auto& [key, value] : read.rows) {
    int64_t balance = 0;
    if (key.ends_with(StandbyTraffic::kAccount)) KVD_CHECK(absl::SimpleAtoi(value, &balance));
    sum += balance;
  }
  KVD_CHECK_MSG(sum == 0,
                absl::StrCat(context, ": the accounts' sum at ", read.at.value(), " is ", sum));
}

uint64_t History::CountInheritedExpiries() const {
  return static_cast<uint64_t>(std::ranges::count_if(versions_, [this](const auto& item) {
    return ValueAt(item.second, promoted_).value_or("").starts_with(StandbyTraffic::kExpiring);
  }));
}

}  // namespace kvd::sim
