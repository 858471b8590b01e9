#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "proto/collection/entry_tuple.h"
#include "proto/foundation/base/limits.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/types/page_token.h"
#include "server/recipes/collection/index_entries.h"
#include "server/recipes/collection/operations.h"

namespace kvd::served {
namespace {

constexpr uint32_t kPageRecordsDefault = 100;
constexpr uint32_t kPageRecordsMax = 1'000;

absl::Status PackQueryValue(const std::string& text, std::string* tuple) {
  const auto json = collections::Json::Parse(text);
  if (json.ok() && !json->root().is_array() && !json->root().is_object()) {
    PackScalar(json->root(), tuple);
    return absl::OkStatus();
  }
  return absl::InvalidArgumentError(
      absl::StrCat("the index value ", Printable(text),
                   " is not null, a string, a boolean or a finite 64-bit number in JSON"));
}

class RecordQuery {
 public:
  RecordQuery(CollectionPtr collection, Call* call)
      : collection_(std::move(collection)),
        call_(*call),
        request_(call->request().find_records()),
        limit_(request_.limit() != 0 ? request_.limit() : kPageRecordsDefault) {}

  // Checks the request, and computes the range of its keys.
  absl::Status Prepare() {
    if (limit_ > kPageRecordsMax) {
      return absl::InvalidArgumentError(
          absl::StrCat("limit is ", limit_, ", it must be 1 to ", kPageRecordsMax));
    }
    if (request_.index().empty() && used_fields() != 0)
      return absl::InvalidArgumentError("a query with values or bounds needs an index");
    auto range = request_.index().empty() ? keys().records() : RangeOfEntries();
    if (range.ok() && !request_.page_token().empty())
      range = NarrowScanRange(*range, "", request_.page_token(), request_.reverse());
    if (range.ok()) range_ = std::move(*range);
    return range.status();
  }

  absl::Status Run(Transaction& t) {
    if (request_.timestamp() != 0 && !request_.has_plan()) {
      if (absl::Status fixed = t.ReadAt(request_.timestamp()); !fixed.ok()) return fixed;
    }
    const Collection::Definition& last = collection_->last_definition();
    std::vector<std::string> predicted;
    predicted.reserve(3);
    if (auto index = last->find(request_.index()); index != last->end() && IsPoint(index->second))
      predicted.push_back(range_.start);
    auto needs_repair = collection_->Prefetch(t, std::move(predicted));
    if (!needs_repair.ok()) return needs_repair.status();
    response().set_needs_repair(*needs_repair);
    if (request_.index().empty()) return ListById(t);
    auto definition = collection_->ReadExistingDefinition(t);
    if (!definition.ok()) return definition.status();
    auto index = (*definition)->find(request_.index());
    if (index == (*definition)->end()) return absl::NotFoundError(Subject() + " does not exist");
    absl::Status usable = CheckUsable(index->second);
    return usable.ok() ? FindInIndex(t, *index) : usable;
  }

 private:
  struct IndexEntry {
    const std::string* key = nullptr;
    std::string id;
  };

  const collections::Keys& keys() const { return collection_->keys(); }
  v1::FindRecordsResponse& response() { return *call_.response().mutable_find_records(); }
  std::string Subject() const { return keys().Describe(request_.index()); }
  bool has_bound() const { return !request_.from().empty() || !request_.to().empty(); }
  int used_fields() const { return request_.values_size() + (has_bound() ? 1 : 0); }

  absl::StatusOr<KeyRange> RangeOfEntries() {
    std::string base = keys().Entry(""), from, to;
    collections::PackString(request_.index(), &base);
    absl::Status status;
    for (const std::string& value : request_.values()) {
      const size_t offset = base.size();
      status.Update(PackQueryValue(value, &base));
      has_null_ = has_null_ || base[offset] == collections::kPackedNull;
    }
    if (!request_.from().empty()) status.Update(PackQueryValue(request_.from(), &from));
    if (!request_.to().empty()) status.Update(PackQueryValue(request_.to(), &to));
    if (!status.ok()) return status;
    if (from.empty() && !to.empty()) from = collections::RangeOfType(to).start;
    if (to.empty()) to = from.empty() ? "\xff" : collections::RangeOfType(from).end;
    if (to < from) return absl::InvalidArgumentError("the query's end is below its start");
    return KeyRange{base + from, base + to};
  }

  // Whether the start of the range is the only key that an entry can have.
  bool IsPoint(const collections::Index& index) const {
    return index.unique && !has_null_ && request_.values_size() == std::ssize(index.fields) &&
           request_.page_token().empty() && range_.start.size() <= kKeyBytesMax;
  }

  absl::Status CheckUsable(const collections::Index& index) const {
    if (!request_.fields().empty() && !std::ranges::equal(request_.fields(), index.fields)) {
      return absl::FailedPreconditionError(
          absl::StrCat(Subject(), " now has the fields ", absl::StrJoin(index.fields, ", "),
                       ", but this program has declared ", absl::StrJoin(request_.fields(), ", ")));
    }
    if (index.state != collections::IndexState::kReady) {
      return absl::FailedPreconditionError(
          absl::StrCat(Subject(), " is ", StateName(index.state),
                       "; to wait for the end of that change, create or drop the index again"));
    }
    if (used_fields() <= std::ssize(index.fields)) return absl::OkStatus();
    return absl::InvalidArgumentError(
        absl::StrCat("the query uses ", used_fields(), " fields, but index ",
                     Printable(request_.index()), " has ", index.fields.size()));
  }

  void AddRecord(std::string_view id, const std::string& json) {
    v1::FindRecordsResponse::Record* record = response().add_records();
    record->set_id(id.data(), id.size());
    record->set_json(json);
  }

  // Requires: the page has a record, with this key or entry.
  void EndPage(const std::string& last_key, bool truncated) {
    const bool full = static_cast<uint32_t>(response().records_size()) == limit_;
    response().set_truncated(truncated && !full);
    if (truncated || full)
      response().set_next_page_token(PageTokenAfter(last_key, request_.reverse()));
  }

  absl::Status ListById(Transaction& t) {
    ScanSpec spec{range_.start, range_.end, limit_, request_.reverse()};
    spec.bytes_max = kResponseBytesTarget;
    auto scan = t.Scan(spec, request_.has_plan() ? Validation::kNone : Validation::kValidated);
    if (!scan.ok()) return scan.status();
    bool truncated = (*scan)->truncated;
    if (request_.has_plan()) {
      // A planned scan has no bound on its bytes, so the first scan chooses its limit.
      spec.bytes_max = 0;
      if (truncated) spec.limit = (*scan)->rows.size();
      if (scan = t.Scan(spec); !scan.ok()) return scan.status();
      truncated = truncated && (*scan)->rows.size() == spec.limit;
    }
    for (const v1::ScanResponse::Row& row : (*scan)->rows)
      AddRecord(keys().SuffixOf(row.key()), row.version().value());
    if (!(*scan)->rows.empty()) EndPage((*scan)->rows.back().key(), truncated);
    return absl::OkStatus();
  }

  absl::StatusOr<std::vector<IndexEntry>> ReadIndex(Transaction& t,
                                                    const collections::Index& index) const {
    std::vector<IndexEntry> entries;
    if (IsPoint(index)) {
      auto entry = t.Get(range_.start);
      if (!entry.ok()) return entry.status();
      if (*entry != nullptr)
        entries.push_back({&range_.start, collections::IdInEntry((*entry)->value())});
      return entries;
    }
    auto scan = t.Scan({range_.start, range_.end, limit_, request_.reverse()});
    if (!scan.ok()) return scan.status();
    for (const v1::ScanResponse::Row& row : (*scan)->rows)
      entries.push_back({&row.key(), collections::IdInEntry(row.version().value())});
    return entries;
  }

  absl::Status FindInIndex(Transaction& t, const collections::NamedIndex& index) {
    auto entries = ReadIndex(t, index.second);
    if (!entries.ok() || entries->empty()) return entries.status();
    std::vector<std::string> record_keys;
    for (const IndexEntry& entry : *entries) record_keys.push_back(keys().Record(entry.id));
    auto records = t.MultiGetSome(record_keys, 1);
    if (!records.ok()) return records.status();
    for (size_t i = 0; i < records->size(); ++i) {
      const auto& [key, id] = (*entries)[i];
      if (!ProducesEntry(keys(), index, id, (*records)[i], *key)) {
        return absl::FailedPreconditionError(
            Subject() +
            " has an entry that does not match its record: run kvctl collection repair");
      }
      AddRecord(id, (*records)[i]->value());
    }
    EndPage(*(*entries)[records->size() - 1].key, records->size() < entries->size());
    return absl::OkStatus();
  }

  const CollectionPtr collection_;
  Call& call_;
  const v1::FindRecordsRequest& request_;
  const uint32_t limit_;
  KeyRange range_;
  bool has_null_ = false;  // among the values
};

}  // namespace

void FindRecords(Runner* runner, const CollectionPtr& collection, const CallPtr& call) {
  auto query = std::make_shared<RecordQuery>(collection, call.get());
  if (absl::Status valid = query->Prepare(); !valid.ok()) return call->Respond(valid);
  auto body = [query](Transaction& t) { return query->Run(t); };
  if (const v1::FindRecordsRequest& request = call->request().find_records(); request.has_plan()) {
    return runner->Plan(call, request.plan(), body, [](ResponseItem& response) {
      return response.mutable_find_records()->mutable_plan();
    });
  }
  runner->Serve(call, {}, body, [call = call.get()](const Outcome& outcome) {
    call->response().mutable_find_records()->set_timestamp(outcome.timestamp);
    call->Respond(outcome.status);
  });
}

}  // namespace kvd::served
