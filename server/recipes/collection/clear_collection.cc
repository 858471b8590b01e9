// Each call deletes a page of records with their entries, so the collection stays consistent.
#include <algorithm>

#include "server/recipes/collection/continuation.h"
#include "server/recipes/collection/index_entries.h"
#include "server/recipes/collection/operations.h"

namespace kvd::served {
namespace {

class Clearing {
 public:
  Clearing(const Context* context, CollectionPtr collection, Call* call)
      : context_(*context), collection_(std::move(collection)), call_(*call) {}

  absl::Status Run(Transaction& t) {
    if (t.failed_tries() > 0) t.Reserve();
    auto ids = IdsLeft(t);
    auto definition = ids.ok() ? collection_->ReadDefinition(t) : ids.status();
    if (!definition.ok()) return definition.status();
    if (*definition == nullptr) return DeleteRecords(t, {}, *ids);
    absl::Status status = DeleteRecords(t, **definition, *ids);
    if (!status.ok() || !response().next_page_token().empty()) return status;
    return DeleteStaleEntries(t, *ids);
  }

 private:
  const collections::Keys& keys() const { return collection_->keys(); }
  std::string Scope() const { return "clear " + keys().prefix(); }
  v1::ClearCollectionResponse& response() { return *call_.response().mutable_clear_collection(); }

  void ContinueWith(const KeyRange& ids) {
    std::string state;
    Writer(&state).Bytes(ids.start);
    response().set_next_page_token(EncodeContinuation(Scope(), state + ids.end));
  }

  // The range ends with the last record of the first call, so that it does not follow the writers.
  // Unlike in other ranges, an empty end means that nothing is left.
  absl::StatusOr<KeyRange> IdsLeft(Transaction& t) const {
    if (const std::string& token = call_.request().clear_collection().page_token();
        !token.empty()) {
      auto state = DecodeContinuation(Scope(), token);
      if (!state.ok()) return state.status();
      Reader reader(*state);
      return KeyRange{std::string(reader.Bytes()), std::string(reader.rest())};
    }
    const KeyRange all = keys().records();
    auto last =
        t.Scan({all.start, all.end, 1, /*reverse=*/true, /*keys_only=*/true}, Validation::kNone);
    if (!last.ok()) return last.status();
    if ((*last)->rows.empty()) return KeyRange();
    return KeyRange{"", std::string(keys().SuffixOf((*last)->rows[0].key())) + '\0'};
  }

  absl::Status DeleteRecords(Transaction& t, const collections::Indexes& indexes,
                             const KeyRange& ids) {
    auto scan = t.Scan({.start = keys().Record(ids.start),
                        .end = keys().Record(ids.end),
                        .limit = StepRecords(context_, t, indexes.size()),
                        .keys_only = true},
                       Validation::kNone);
    if (!scan.ok() || (*scan)->rows.empty()) return scan.status();
    std::vector<std::string> record_keys;
    for (const v1::ScanResponse::Row& row : (*scan)->rows) record_keys.push_back(row.key());
    auto values = t.MultiGetSome(record_keys, 1);
    if (!values.ok()) return values.status();
    std::vector<collections::Record> records;
    for (size_t i = 0; i < values->size(); ++i) {
      if ((*values)[i] == nullptr) continue;
      records.emplace_back(keys().SuffixOf(record_keys[i]), (*values)[i]->value());
      t.Delete(record_keys[i]);
    }
    response().set_deleted(records.size());
    ContinueWith({std::string(keys().SuffixOf(record_keys[values->size() - 1])) + '\0', ids.end});
    return DeleteEntries(t, keys(), indexes, records);
  }

  // Without records, every entry is stale, and without entries the collection needs no repair.
  absl::Status DeleteStaleEntries(Transaction& t, const KeyRange& ids) {
    const KeyRange records = keys().records(), entries = keys().entries();
    auto record =
        t.Scan({.start = records.start, .end = records.end, .limit = 1, .keys_only = true});
    if (!record.ok() || !(*record)->rows.empty()) return record.status();
    const size_t limit = StepKeysMax(context_);
    auto mark = t.Get(keys().repair_mark());
    auto stale =
        t.Scan({.start = entries.start, .end = entries.end, .limit = limit, .keys_only = true});
    if (!mark.ok() || !stale.ok()) return mark.ok() ? stale.status() : mark.status();
    for (const v1::ScanResponse::Row& row : (*stale)->rows) t.Delete(row.key());
    if ((*stale)->rows.size() == limit) {
      ContinueWith(ids);
    } else if (*mark != nullptr) {
      t.Delete(keys().repair_mark());
    }
    return absl::OkStatus();
  }

  const Context& context_;
  const CollectionPtr collection_;
  Call& call_;
};

}  // namespace

void ClearCollection(Runner* runner, const CollectionPtr& collection, const CallPtr& call) {
  auto clearing = std::make_shared<Clearing>(&runner->context(), collection, call.get());
  runner->Serve(call, {}, [clearing](Transaction& t) { return clearing->Run(t); });
}

}  // namespace kvd::served
