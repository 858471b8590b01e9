// Renames the keys of a backup while it is read, for a restore beside the live data. Pure.
#pragma once

#include <string>
#include <vector>

#include "proto/archive/frames.h"
#include "proto/types/etcd_lock_keys.h"
#include "proto/types/own_keys.h"
#include "proto/types/recipe_keys.h"
#include "proto/types/table_descriptor.h"

namespace kvd::backup {

// The keys and the tables that start with `prefix` start with `into` instead. All other rows are
// dropped, and no row keeps its lease. `into` is outside the keys of descriptors.
struct KeyRemap {
  std::string prefix;
  std::string into;

  // Whether a key has the form of a lock's holder or waiter, or of a work item's claim.
  static bool IsHolder(const std::string& key, const v1::Version& version) {
    return IsEtcdLockKey(key, version.etcd_lease().id()) ||
           (version.leased() &&
            (recipes::NameOfPlace(key, version.value()) || recipes::ItemOfClaim(key)));
  }

  // The backup's keys that are renamed to keys of `range`, or may be.
  std::vector<KeyRange> SourcesOf(const KeyRange& range) const {
    std::vector<KeyRange> sources;
    if (range.Overlaps(PrefixRange(DescriptorKey(into))))
      sources.push_back(PrefixRange(DescriptorKey(prefix)));
    const KeyRange rows = range.Intersection(PrefixRange(into));
    if (rows.Empty()) return sources;
    sources.push_back(
        {prefix + rows.start.substr(into.size()),
         rows.end.starts_with(into) ? prefix + rows.end.substr(into.size()) : PrefixEnd(prefix)});
    return sources;
  }

  // Keeps descriptors only if they are renamed into `range`, because they break the key order.
  void Apply(const KeyRange& range, Rows* frame) const {
    auto* rows = frame->mutable_rows();
    int kept = 0;
    for (int i = 0; i < rows->size(); ++i) {
      std::string& key = *(*rows)[i].mutable_key();
      const size_t at = key.starts_with(kDescriptorPrefix) ? kDescriptorPrefix.size() : 0;
      if (IsOwnKey(key) || key.compare(at, prefix.size(), prefix) != 0) continue;
      const v1::Version& version = (*rows)[i].version();
      const bool was_holder = IsHolder(key, version);
      key.replace(at, prefix.size(), into);
      if (at != 0 && !range.Contains(key)) continue;
      // Without its lease, the holder of a lock or the claim of an item would never expire.
      if (was_holder || IsHolder(key, version)) (*rows)[i].set_deleted(true);
      (*rows)[i].mutable_version()->clear_etcd_lease();
      (*rows)[i].mutable_version()->clear_leased();
      rows->SwapElements(i, kept++);
    }
    rows->DeleteSubrange(kept, rows->size() - kept);
  }
};

}  // namespace kvd::backup
