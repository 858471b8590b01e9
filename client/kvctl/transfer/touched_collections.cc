#include "client/kvctl/transfer/touched_collections.h"

#include "kvd/collection.h"
#include "proto/collection/keys.h"

namespace kvd::kvctl {

TouchedCollections::TouchedCollections(const KeyRange& range) {
  for (const std::string& bound : {range.start, range.end}) {
    for (const collections::Keys& keys : collections::CollectionsAround(bound)) {
      if (range.Contains(keys.definition()) || range.Overlaps(keys.entries()) ||
          range.Overlaps(keys.records()))
        prefixes_.insert(keys.prefix());
    }
  }
}

void TouchedCollections::AddKey(std::string_view key) {
  // Each prefix costs a request.
  constexpr size_t kPrefixesMax = 1'000;
  if (prefixes_.size() >= kPrefixesMax) return;
  const std::string_view prefix = collections::PrefixOfKey(key);
  if (!prefix.empty() && !prefixes_.contains(prefix)) prefixes_.emplace(prefix);
}

void TouchedCollections::WarnIfMarked(Context& context) const {
  for (const std::string& prefix : prefixes_) {
    const auto info = Collection(OrFail(context.client()), prefix).Describe();
    if (absl::IsDeadlineExceeded(info.status()) || absl::IsUnavailable(info.status())) return;
    if (!info.ok() || !info->needs_repair) continue;
    std::cout.flush();
    std::cerr << "kvctl: warning: " << collections::Keys(prefix).Describe()
              << " needs a repair, and its queries may miss records until you run: "
              << context.Command({"collection", "repair", prefix.substr(0, prefix.size() - 1)})
              << "\n";
  }
}

void TouchedCollections::WarnOfDeletedIndexes(Context& context, const KeyRange& range) const {
  for (const std::string& prefix : prefixes_) {
    const collections::Keys keys(prefix);
    if (!range.Contains(keys.definition())) continue;
    const auto indexes = Collection(OrFail(context.client()), prefix).Indexes();
    if (!indexes.ok() || indexes->empty()) continue;
    std::cerr << "kvctl: warning: this also deletes the indexes of " << keys.Describe()
              << "; kvctl collection clear keeps them\n";
  }
}

}  // namespace kvd::kvctl
