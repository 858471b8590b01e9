#include "server/request/etcd/read_events.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/budget.h"
#include "proto/foundation/base/check.h"

namespace kvd::etcd {
namespace {

using Asked = internal::v1::EtcdQuery::Events;
using AnswerEvents = internal::v1::EtcdAnswer::Events;

size_t EventPageBytes() { return Budget<size_t>(1 << 20, 2 << 10); }
int EventPageEvents() { return Budget(500, 5); }
int EventPageExaminedChanges() { return Budget(8'000, 20); }

class EventPage {
 public:
  EventPage(const Asked& asked, const shard::DataGroup& group, const KeyspaceReader& reader,
            AnswerEvents* out)
      : asked_(asked),
        group_(group),
        reader_(reader),
        range_(StoredRange(reader.prefix(), asked.key(), asked.range_end())),
        out_(out) {}

  // False if memory does not hold all changes from the revision on.
  absl::StatusOr<bool> FromMemory(int64_t from);
  absl::Status FromRecords(int64_t from);

 private:
  // Ends the page before this change if it is full.
  bool EndsBefore(int64_t revision, uint32_t index);
  absl::Status Add(const std::string& key, Timestamp at, const storage::Version& version);

  const Asked& asked_;
  const shard::DataGroup& group_;
  const KeyspaceReader& reader_;
  const KeyRange range_;
  AnswerEvents* const out_;
  size_t bytes_ = 0;
  int examined_ = 0;
};

bool EventPage::EndsBefore(int64_t revision, uint32_t index) {
  if (bytes_ < EventPageBytes() && out_->events_size() < EventPageEvents() &&
      ++examined_ <= EventPageExaminedChanges())
    return false;
  out_->set_upto(revision - 1);
  out_->set_skipped(index);
  return true;
}

absl::Status EventPage::Add(const std::string& key, Timestamp at, const storage::Version& version) {
  Stamp stamp = Stamp::Decode(version.stamp);
  mvccpb::Event* event = out_->add_events();
  if (!stamp.exists()) event->set_type(mvccpb::Event::DELETE);
  Row{key, stamp, version.value}.Fill(event->mutable_kv());
  bytes_ += key.size() + version.value.size();
  Timestamp before(at.value() - 1);
  bool kept =
      asked_.live() ? before >= group_.meta().safe_point : stamp.mod > reader_.keyspace().compacted;
  if (!asked_.prev_kv() || stamp.create == stamp.mod || !kept) return absl::OkStatus();
  auto fill = [&](const Row& row) {
    row.Fill(event->mutable_prev_kv());
    bytes_ += key.size() + row.value.size();
    return true;
  };
  return reader_.Scan({key, key + '\0'}, before, fill).status();
}

storage::Version VersionOf(const shard::ChangeLog::Change& change) {
  auto version = storage::DecodeVersion(change.version);
  KVD_CHECK(version.has_value());
  return *version;
}

// The log drops whole timestamps from its front, and so whole revisions.
absl::StatusOr<bool> EventPage::FromMemory(int64_t from) {
  auto revision_of = [](const auto& change) { return Stamp::Decode(VersionOf(change).stamp).mod; };
  const shard::ChangeLog::Changes& changes = group_.changes().changes();
  auto change = std::partition_point(changes.begin(), changes.end(),
                                     [&](const auto& c) { return revision_of(c) < from; });
  if (changes.end() - change <= asked_.skipped() || revision_of(*change) != from) return false;
  uint32_t index = asked_.skipped();
  int64_t revision = from;
  for (change += index; change != changes.end(); ++change, ++index) {
    if (std::exchange(revision, revision_of(*change)) != revision_of(*change)) index = 0;
    if (EndsBefore(revision, index)) break;
    if (!range_.Contains(change->key)) continue;
    absl::Status added = Add(std::string(change->key), change->at, VersionOf(*change));
    if (!added.ok()) return added;
  }
  return true;
}

absl::Status EventPage::FromRecords(int64_t from) {
  storage::IterateOptions options;
  options.lower = EventKey(group_.group(), from, asked_.skipped());
  options.upper = EventKey(group_.group(), reader_.keyspace().revision + 1, 0);
  auto it = group_.engine().NewIterator(options);
  for (it->Seek(options.lower); it->Valid(); it->Next()) {
    auto record = DecodeEvent(it->key(), it->value());
    if (!record) return absl::DataLossError("the record of an etcd revision is malformed");
    if (EndsBefore(record->revision, record->index)) break;
    std::string key = StoredKey(reader_.prefix(), record->key);
    if (!range_.Contains(key)) continue;
    auto stored = group_.reader().At(key, record->at);
    if (!stored.ok()) return stored.status();
    auto version = record->replaced.empty() && stored->has_value()
                       ? (*stored)->version
                       : storage::DecodeVersion(record->replaced);
    if (!version) {
      return absl::DataLossError(
          absl::StrCat("a version of etcd's revision ", record->revision, " is missing"));
    }
    absl::Status added = Add(key, record->at, *version);
    if (!added.ok()) return added;
  }
  return it->status();
}

}  // namespace

absl::Status ReadEvents(const Asked& asked, const shard::DataGroup& group,
                        const KeyspaceReader& reader, AnswerEvents* out) {
  const Keyspace& keyspace = reader.keyspace();
  int64_t from = std::max(asked.from(), kFirstRevision + 1);
  out->set_upto(std::max(keyspace.revision, from - 1));
  if (from > keyspace.revision) {
    out->set_skipped(asked.skipped());
    return absl::OkStatus();
  }
  bool compacted = from < keyspace.events_from;
  EventPage page(asked, group, reader, out);
  if (asked.live() || !compacted) {
    auto taken = page.FromMemory(from);
    if (!taken.ok() || *taken) return taken.status();
  }
  if (!compacted) return page.FromRecords(from);
  out->set_compact_revision(keyspace.events_from);
  return absl::OkStatus();
}

}  // namespace kvd::etcd
