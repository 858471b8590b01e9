#include "server/request/lease/attached_keys.h"

#include <memory>
#include <utility>

#include "proto/types/lease_records.h"
#include "server/request/protocol/translate.h"

namespace kvd::lease {
namespace {

struct Search {
  AttachedKeys found;
  size_t waits = 0;
  absl::Status failed;
  std::function<void(absl::StatusOr<AttachedKeys>)> done;

  void Finish() {
    if (!failed.ok()) return done(failed);
    done(std::move(found));
  }
};

// Its version alone: values may be large.
RequestItem VersionOf(const std::string& key) {
  RequestItem item;
  v1::ScanRequest* scan = item.mutable_scan();
  scan->mutable_range()->set_start(key);
  scan->mutable_range()->set_end(key + '\0');
  scan->set_limit(1);
  scan->set_keys_only(true);
  return item;
}

void LookAtKeys(const Execute& execute, const std::shared_ptr<Search>& search) {
  search->waits = search->found.keys.size();
  if (search->waits == 0) return search->Finish();
  for (size_t i = 0; i < search->found.keys.size(); ++i) {
    execute(VersionOf(search->found.keys[i].key), [search, i](const ResponseItem& out) {
      search->failed.Update(service::ErrorOf(out));
      AttachedKeys::Key& key = search->found.keys[i];
      if (!out.scan().rows().empty()) {
        const v1::Version& stored = out.scan().rows(0).version();
        key.modified = stored.put_version() != 0;
        key.attached = (key.modified ? stored.put_version() : stored.version()) == key.version;
      }
      if (--search->waits == 0) search->Finish();
    });
  }
}

// A page can end before `limit` records, even without any: deleted records count towards its size.
void ReadRecords(const Execute& execute, const KeyRange& records, uint64_t limit,
                 const std::shared_ptr<Search>& search) {
  RequestItem item;
  v1::ScanRequest* scan = item.mutable_scan();
  scan->mutable_range()->set_start(records.start);
  scan->mutable_range()->set_end(records.end);
  scan->set_limit(limit);
  scan->set_keys_only(true);
  execute(std::move(item), [execute, search, limit, end = records.end](const ResponseItem& out) {
    search->failed = service::ErrorOf(out);
    if (!search->failed.ok()) return search->Finish();
    const v1::ScanResponse& page = out.scan();
    for (const auto& row : page.rows()) {
      auto record = ParseRecordKey(row.key());
      if (!record || record->key.empty()) continue;
      search->found.keys.push_back(
          {record->lease, std::move(record->key), row.version().version(), false});
    }
    if (search->found.read_at == 0) search->found.read_at = page.read_timestamp();
    uint64_t left = limit - static_cast<uint64_t>(page.rows_size());
    if (left != 0 && !page.done())
      return ReadRecords(execute, {page.resume_key(), end}, left, search);
    search->found.more = left == 0;
    if (search->found.more) search->found.next = page.rows(page.rows_size() - 1).key() + '\0';
    LookAtKeys(execute, search);
  });
}

}  // namespace

void FindAttached(const Execute& execute, const KeyRange& records, uint64_t limit,
                  std::function<void(absl::StatusOr<AttachedKeys>)> done) {
  auto search = std::make_shared<Search>();
  search->done = std::move(done);
  ReadRecords(execute, records, limit, search);
}

}  // namespace kvd::lease
