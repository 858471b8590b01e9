#include "client/tools/history/undo_collections.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "client/lib/collection/collection_keys.h"
#include "client/tools/history/undo_rule.h"
#include "nlohmann/json.hpp"
#include "proto/foundation/encoding/bytes.h"
#include "proto/types/etcd_keyspace.h"

namespace kvd::history {
namespace {

// The name and its slash, if the key has the form of a collection's key; otherwise empty.
std::string_view CollectionPrefixOf(std::string_view key) {
  size_t slash = std::min({key.find("/r/"), key.find("/i/"), key.find("/b/")});
  if (slash == key.npos && key.ends_with("/.collection")) slash = key.rfind('/');
  return slash == key.npos ? "" : key.substr(0, slash + 1);
}

// Also false if the name or the definition is invalid. GetCollection cannot read the past.
absl::StatusOr<bool> HasIndexesAt(Client* client, const collection::Keys& keys, uint64_t at) {
  if (!keys.CheckName().ok()) return false;
  auto stored =
      client->Get(keys.definition(), {.consistency = Consistency::kSnapshot, .timestamp = at});
  if (!stored.ok()) return stored.status();
  if (!stored->has_value()) return false;
  auto definition = nlohmann::json::parse((*stored)->bytes, nullptr, /*allow_exceptions=*/false);
  return definition.is_object() && definition["indexes"].is_object() &&
         !definition["indexes"].empty();
}

}  // namespace

void RevertedCollections::Note(const ChangedKey& changed, uint64_t now) {
  if (options_.until == 0 || IsInEtcdRegion(changed.key)) return;
  std::string_view prefix = CollectionPrefixOf(changed.key);
  if (prefix.empty() || prefixes_.contains(prefix)) return;
  UndoAction action = UndoActionFor(changed, now);
  if (action == UndoAction::kNone || action == UndoAction::kKeepLater) return;
  if (options_.range.Contains(collection::Keys(prefix).definition())) prefixes_.emplace(prefix);
}

absl::Status RevertedCollections::CheckUnmixed(Client* client, HistoryReader* reader,
                                               const RevertedWrites& reverted, uint64_t now) {
  if (prefixes_.empty() || now <= options_.until) return absl::OkStatus();
  KeyRange span{*prefixes_.begin(), ""};
  for (const std::string& prefix : prefixes_) span.end = std::max(span.end, PrefixEnd(prefix));
  auto check = [&](v1::WatchEvent& event) -> absl::Status {
    auto prefix = prefixes_.find(CollectionPrefixOf(event.key()));
    if (prefix == prefixes_.end() || reverted.Contains(event.key(), event.version().version()))
      return absl::OkStatus();
    const collection::Keys keys(*prefix);
    prefixes_.erase(prefix);
    absl::StatusOr<bool> indexed = HasIndexesAt(client, keys, options_.to);
    if (indexed.ok() && !*indexed) indexed = HasIndexesAt(client, keys, now);
    if (!indexed.ok() || !*indexed) return indexed.status();
    return absl::FailedPreconditionError(
        absl::StrCat(keys.Describe(),
                     " was written after --until, so its indexes could differ from its records; "
                     "nothing was changed. Without --until, the undo reverts all later writes in "
                     "its range too. To keep them, undo only the prefix ",
                     Printable(keys.records().start),
                     ", repair the collection, and create any missing index again"));
  };
  return reader->Changes(span.Intersection(options_.range), options_.until, now, /*previous=*/false,
                         check);
}

}  // namespace kvd::history
