#include "server/group/etcd/key_pass.h"

#include "proto/foundation/base/budget.h"
#include "server/group/etcd/errors.h"

namespace kvd::etcd {
namespace {

KeyRange RangeOfPass(const Keyspace& keyspace, const KeyPass::Page& page) {
  std::string prefix = page.purge() ? std::string(kIndexPrefix) : keyspace.prefix;
  return {prefix + page.start(), page.end().empty() ? PrefixEnd(prefix) : prefix + page.end()};
}

}  // namespace

absl::StatusOr<KeyPass::Page> KeyPass::NextPage(const KeyspaceReader& reader) {
  constexpr uint64_t kUnitBytes = 1 << 10;
  Page page;
  page.set_start(reader.keyspace().index.cursor);
  page.set_purge(reader.keyspace().index.complete_at != Timestamp());
  auto end = reader.Scan(
      RangeOfPass(reader.keyspace(), page), reader.now(), [](const Row&) { return true; },
      Budget<uint64_t>(4'000, 8), kUnitBytes);
  if (!end.ok()) return end.status();
  page.set_end(std::string(WithoutEtcdPrefix(end->value_or(std::string(kIndexPrefix)))));
  return page;
}

absl::Status KeyPass::Plan(Transaction* transaction) {
  const Keyspace& keyspace = reader_.keyspace();
  bool indexed = keyspace.index.complete_at != Timestamp();
  if (!IsDue(keyspace) || page_.purge() != indexed || page_.start() != keyspace.index.cursor)
    return Unfit("the page is out of sequence");
  auto visit = [&](const Row& row) {
    std::string key = StoredKey(keyspace.prefix, WithoutEtcdPrefix(row.key));
    if (page_.purge()) {
      transaction->Add({key, {keyspace.revision}, "", row.stamp.lease, IndexedBytes(row.value)});
    } else {
      found_.push_back({key, row.stamp.Encode(), row.expiry, ChargedBytes(key, row.value)});
    }
    return true;
  };
  return reader_.Scan(RangeOfPass(keyspace, page_), reader_.now(), visit).status();
}

void KeyPass::Commit(Keyspace* keyspace, storage::WriteBatch* batch) const {
  KeyIndex& index = keyspace->index;
  for (const Found& row : found_) {
    storage::Version version{.kind = storage::VersionKind::kValue, .stamp = row.stamp};
    version.expiry = row.expiry;
    PutIndexVersion(reader_.group(), row.key, reader_.now(), version, row.bytes, batch);
    index.live_bytes += row.bytes;
    const int64_t lease = keyspace->unlinked ? Stamp::Decode(row.stamp).lease : 0;
    if (lease == 0) continue;
    Relink(reader_.group(), row.key, 0, lease, *batch);
    // The primary has revoked it just after the replicated time, so it expires at once.
    if (keyspace->AddLease(lease, {1, reader_.now()}))
      keyspace->StoreLease(lease, *batch, reader_.group());
  }
  index.started = true;
  index.cursor = page_.end();
  if (!page_.end().empty()) return;
  (page_.purge() ? keyspace->purged_at : index.complete_at) = reader_.now();
  keyspace->unlinked = false;
}

}  // namespace kvd::etcd
