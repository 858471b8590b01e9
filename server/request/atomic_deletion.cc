#include "server/request/atomic_deletion.h"

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "proto/foundation/base/limits.h"
#include "server/request/scan_reader.h"

namespace kvd::service {
namespace {

struct Deletion {
  RequestItem asked;
  ItemCallback done;
  size_t keys_max = kAtomicDeleteKeysMax;
  std::vector<std::string> keys;
  uint64_t read_at = 0;

  const v1::DeleteRangeRequest& request() const { return asked.delete_range(); }
  void Fail(const absl::Status& why) const { done(ErrorItem(why, asked.id())); }
};
using DeletionPtr = std::shared_ptr<Deletion>;

void Finish(const DeletionPtr& deletion, ResponseItem* out) {
  absl::Status status = ErrorOf(*out);
  if (!status.ok()) return deletion->Fail(status);
  if (!out->batch().conditions_held())
    return deletion->Fail(ConflictError("", "keys in the range were written concurrently"));
  ResponseItem answer;
  answer.set_id(deletion->asked.id());
  v1::DeleteRangeResponse* deleted = answer.mutable_delete_range();
  deleted->mutable_header()->Swap(out->mutable_batch()->mutable_header());
  for (const auto& item : out->batch().items())
    deleted->set_deleted(deleted->deleted() + (item.existed() ? 1 : 0));
  deleted->set_atomic(true);
  deletion->done(std::move(answer));
}

void Delete(Dispatcher* dispatcher, const DeletionPtr& deletion) {
  RequestItem item;
  v1::BatchRequest* batch = item.mutable_batch();
  // An attempt that was answered is found by its writer, though the keys are gone.
  *batch->mutable_header() = deletion->request().header();
  v1::Condition* condition = batch->add_conditions();
  const v1::KeyRange& range = deletion->request().range();
  condition->set_key(range.start().empty() ? std::string(1, '\0') : range.start());
  condition->mutable_unchanged()->set_end(range.end());
  condition->mutable_unchanged()->set_since(deletion->read_at);
  for (std::string& key : deletion->keys) {
    v1::BatchOperation* op = batch->add_operations();
    op->set_key(std::move(key));
    op->mutable_delete_();
  }
  dispatcher->Execute(std::move(item), [deletion](ResponseItem out) { Finish(deletion, &out); });
}

void Read(Dispatcher* dispatcher, const DeletionPtr& deletion,
          const std::shared_ptr<ScanReader>& reader) {
  reader->Next([dispatcher, deletion, reader](absl::StatusOr<v1::ScanResponse> page) {
    if (!page.ok()) return deletion->Fail(page.status());
    deletion->read_at = page->read_timestamp();
    for (const auto& row : page->rows()) deletion->keys.push_back(row.key());
    if (deletion->keys.size() > deletion->keys_max) {
      return deletion->Fail(LimitError("range to delete atomically", deletion->keys_max,
                                       deletion->keys.size(), "keys or more"));
    }
    if (!page->done()) return Read(dispatcher, deletion, reader);
    Delete(dispatcher, deletion);
  });
}

}  // namespace

void DeleteAtomically(Loop* loop, Dispatcher* dispatcher, const RequestItem& item,
                      ItemCallback done) {
  auto deletion = std::make_shared<Deletion>();
  deletion->asked = item;
  deletion->done = std::move(done);
  size_t limit = item.delete_range().limit();
  if (limit != 0) deletion->keys_max = std::min(limit, kAtomicDeleteKeysMax);
  v1::ScanRequest scan;
  scan.mutable_header()->set_cluster_id(item.delete_range().header().cluster_id());
  *scan.mutable_range() = item.delete_range().range();
  scan.set_limit(deletion->keys_max + 1);
  scan.set_keys_only(true);
  Read(dispatcher, deletion, std::make_shared<ScanReader>(loop, dispatcher, std::move(scan)));
}

}  // namespace kvd::service
