#include "server/request/lease/attached_keys.h"

#include <memory>
#include <utility>

#include "proto/types/lease_records.h"
#include "server/request/protocol/translate.h"

namespace kvd::lease {
namespace {

struct Search {
  AttachedKeys found;
  uint64_t records = 0;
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

}  // namespace

void FindAttached(const Execute& execute, const KeyRange& records, uint64_t limit,
                  std::function<void(absl::StatusOr<AttachedKeys>)> done) {
  auto search = std::make_shared<Search>();
  search->done = std::move(done);
  v1::ScanRequest scan;
  scan.mutable_range()->set_start(records.start);
  scan.mutable_range()->set_end(records.end);
  scan.set_limit(limit);
  scan.set_keys_only(true);
  auto take = [search, limit](const v1::ScanResponse& page) {
    AttachedKeys& found = search->found;
    if (found.read_at == 0) found.read_at = page.read_timestamp();
    for (const auto& row : page.rows()) {
      if (++search->records == limit) {
        found.more = true;
        found.next = row.key() + '\0';
      }
      auto record = ParseRecordKey(row.key());
      if (!record || record->key.empty()) continue;
      found.keys.push_back({record->lease, std::move(record->key), row.version().version(), false});
    }
  };
  service::ScanPages(execute, std::move(scan), take, [execute, search](const absl::Status& status) {
    status.ok() ? LookAtKeys(execute, search) : search->done(status);
  });
}

}  // namespace kvd::lease
