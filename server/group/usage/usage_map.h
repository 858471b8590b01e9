// The storage of the keys under quotas, at a group's leader. Puts do not read the values that they
// replace, so sizes come from scans. The keys are divided into segments of a few megabytes, and
// only a changed segment is scanned again. Not replicated. Pure.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "server/group/usage/quota_account.h"
#include "server/group/usage/usage_scan.h"

namespace kvd::shard {

class UsageMap {
 public:
  using Accounts = std::map<std::string, QuotaAccount, std::less<>>;  // by prefix

  struct Due {
    KeyRange range;
    uint64_t bytes_max = 0;
    bool urgent = false;
  };

  UsageMap() = default;
  UsageMap(const UsageMap&) = delete;
  UsageMap& operator=(const UsageMap&) = delete;

  // Both keep the measurements that are still valid.
  void SetQuotas(const std::vector<QuotaShare>& shares);
  // Bounded ranges in key order; none unless the replica leads.
  void SetServed(std::vector<KeyRange> served);

  bool empty() const { return segments_.empty(); }
  const Accounts& accounts() const { return accounts_; }
  const std::vector<QuotaAccount*>& AccountsOf(std::string_view key) const;

  // For each applied version.
  void NoteWrite(std::string_view key, uint64_t bytes, bool deletes);
  // Any key of the range may have changed. `counted`: NoteWrite has received the added bytes.
  void NoteRange(const KeyRange& range, bool counted);
  // Makes the measurement of the prefix's present changes urgent, and returns their round.
  UsageRound Hurry(std::string_view prefix);

  // The segment to measure next. Call several times a second.
  std::optional<Due> Next(const UsageHorizons& horizons, MonotonicTime now);
  // A scan of the segment begins, on a snapshot that has all noted writes. One at a time.
  void Begin(const Due& due);
  void Finish(const UsageMeasurement& result, MonotonicTime now);

  // Called when a measurement may have become due. May be empty.
  std::function<void()> on_due;

 private:
  // All of its keys have the same quotas.
  struct Segment {
    std::string end;
    std::vector<QuotaAccount*> accounts;
    StorageUsage usage = {};
    bool known = false;
    UsageRound first_change = 1;  // since its measurement
    UsageRound last_change = 0;
    Timestamp oldest_history = kTimestampMax;
    Timestamp oldest_recent = kTimestampMax;
    MonotonicTime measured_at = kLongAgo;
  };
  using Segments = std::map<std::string, Segment, std::less<>>;  // by start key

  struct Scanning {
    std::string start;
    uint64_t unmeasured = 0;  // that the scan covers
  };

  void Rebuild();
  // Covers the range with those of the `old` segments that lie within it, and with new ones.
  void AddSegments(KeyRange range, const Segments& old);
  void MarkChanged(Segment* segment, bool deletes) const;
  void MergeWithPrevious(Segments::iterator segment);
  void Recount();

  Accounts accounts_;
  std::vector<KeyRange> served_;
  Segments segments_;
  UsageRound round_ = 1;
  std::optional<Scanning> scanning_;  // reset when the scan's result becomes invalid
};

}  // namespace kvd::shard
