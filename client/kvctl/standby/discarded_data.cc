#include "client/kvctl/standby/discarded_data.h"

#include "absl/container/flat_hash_set.h"
#include "absl/hash/hash.h"
#include "absl/strings/str_cat.h"
#include "client/kvctl/transfer/restore_checks.h"
#include "client/tools/history/history_reader.h"
#include "proto/types/timestamp_text.h"

namespace kvd::kvctl {

std::string DiscardedData::Text() const {
  const std::string of_keys = absl::StrCat(keys, keys == 1 ? " key" : " keys");
  if (kept == 0) return of_keys + " (all that this cluster has)";
  return absl::StrCat(writes, writes == 1 ? " write to " : " writes to ", of_keys, " after ",
                      TimeText(Timestamp(kept)), " (version ", kept, ")");
}

std::string DiscardedData::Json() const {
  return absl::StrCat("{\"kept\": \"", kept, "\", \"keys\": ", keys,
                      kept == 0 ? "" : absl::StrCat(", \"writes\": ", writes), "}");
}

absl::StatusOr<DiscardedData> CountDiscarded(Context& context, uint64_t kept) {
  absl::StatusOr<Client*> client = context.client();
  if (!client.ok()) return client.status();
  client::AnyStore stores = context.stores();
  history::HistoryReader reader(*client, &stores);
  absl::StatusOr<uint64_t> latest = reader.Latest({});
  if (!latest.ok()) return latest.status();
  DiscardedData data{.kept = kept};
  if (kept == 0) {
    absl::StatusOr<uint64_t> keys = CountKeysIn(*client, {}, *latest);
    if (!keys.ok()) return keys.status();
    data.keys = *keys;
    return data;
  }
  absl::flat_hash_set<size_t> key_hashes;
  absl::Status read = reader.Settle({}, *latest);
  if (read.ok()) {
    read = reader.Changes({}, kept, *latest, /*previous=*/false, [&](const v1::WatchEvent& event) {
      ++data.writes;
      key_hashes.insert(absl::Hash<std::string>()(event.key()));
      return absl::OkStatus();
    });
  }
  if (!read.ok()) return read;
  data.keys = key_hashes.size();
  return data;
}

}  // namespace kvd::kvctl
