#include "server/lease/attached_keys.h"

#include <memory>
#include <utility>

#include "proto/lease_records.h"
#include "server/request/translate.h"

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
      if (!out.scan().rows().empty())
        key.attached = out.scan().rows(0).version().version() == key.version;
      if (--search->waits == 0) search->Finish();
    });
  }
}

}  // namespace

void FindAttached(const Execute& execute, const KeyRange& records, uint64_t limit,
                  std::function<void(absl::StatusOr<AttachedKeys>)> done) {
  auto search = std::make_shared<Search>();
  search->done = std::move(done);
  RequestItem item;
  v1::ScanRequest* scan = item.mutable_scan();
  scan->mutable_range()->set_start(records.start);
  scan->mutable_range()->set_end(records.end);
  scan->set_limit(limit);
  scan->set_keys_only(true);
  execute(std::move(item), [execute, search, limit](const ResponseItem& out) {
    search->failed = service::ErrorOf(out);
    if (!search->failed.ok()) return search->Finish();
    for (const auto& row : out.scan().rows()) {
      auto record = ParseRecordKey(row.key());
      if (!record || record->key.empty()) continue;
      search->found.keys.push_back(
          {record->lease, std::move(record->key), row.version().version(), false});
    }
    search->found.read_at = out.scan().read_timestamp();
    int rows = out.scan().rows_size();
    search->found.more = !out.scan().done() || static_cast<uint64_t>(rows) == limit;
    if (!out.scan().done()) {
      search->found.next = out.scan().resume_key();
    } else if (search->found.more) {
      search->found.next = out.scan().rows(rows - 1).key() + '\0';
    }
    LookAtKeys(execute, search);
  });
}

}  // namespace kvd::lease
