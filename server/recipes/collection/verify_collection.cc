// Compares the entries with the records, and then the records with the entries. Each call reads one
// page at one timestamp, so concurrent writes cause no false findings.
#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "proto/collection/entry_tuple.h"
#include "server/recipes/collection/continuation.h"
#include "server/recipes/collection/index_entries.h"
#include "server/recipes/collection/operations.h"
#include "server/recipes/collection/repair_mark.h"

namespace kvd::served {
namespace {

constexpr uint64_t kFindingsPerKind = 20;

// The content of a page token.
struct VerifyState {
  std::string Encode() const {
    std::string bytes;
    Writer writer(&bytes);
    for (uint64_t number : {mark_version, tracks, records, missing, stale, invalid})
      writer.Varint(number);
    return bytes + next;
  }

  void Decode(std::string_view bytes) {
    Reader reader(bytes);
    for (uint64_t* number : {&mark_version, &tracks, &records, &missing, &stale, &invalid})
      *number = reader.Varint();
    next = reader.rest();
  }

  // The version of the repair mark that this repair may delete at its end; 0: none.
  uint64_t mark_version = 0;
  uint64_t tracks = 0;  // 1: at its end, this repair may declare the indexes tracked
  uint64_t records = 0;
  uint64_t missing = 0;
  uint64_t stale = 0;
  uint64_t invalid = 0;
  std::string next;  // the key of an entry or a record; empty at the end
};

class Verification : public std::enable_shared_from_this<Verification> {
 public:
  Verification(Runner* runner, CollectionPtr collection, CallPtr call)
      : runner_(*runner),
        collection_(std::move(collection)),
        call_(std::move(call)),
        request_(call_->request().verify_collection()),
        scope_((request_.repair() ? "repair " : "verify ") + keys().prefix()) {}

  void Start() {
    before_.next = keys().entries().start;
    if (!request_.page_token().empty()) {
      auto state = DecodeContinuation(scope_, request_.page_token());
      if (!state.ok()) return call_->Respond(state.status());
      before_.Decode(*state);
    }
    range_ = keys().records().Contains(before_.next) ? keys().records() : keys().entries();
    if (!range_.Contains(before_.next))
      return call_->Respond(absl::InvalidArgumentError("page_token: not of this collection"));
    Run(&Verification::ReadPage, &Verification::Repair);
  }

 private:
  using Indexes = collections::Indexes;
  using IndexState = collections::IndexState;
  using Keys = std::vector<std::string>;

  const collections::Keys& keys() const { return collection_->keys(); }
  bool checks_entries() const { return range_.start == keys().entries().start; }

  void Run(absl::Status (Verification::*body)(Transaction&), void (Verification::*then)()) {
    auto self = shared_from_this();
    runner_.Try(
        call_, {}, [self, body](Transaction& t) { return (*self.*body)(t); },
        [self, then](const Outcome& outcome) {
          outcome.status.ok() ? (*self.*then)() : self->call_->Respond(outcome.status);
        });
  }

  absl::Status ReadPage(Transaction& t) {
    state_ = before_;
    auto definition = collection_->ReadExistingDefinition(t);
    auto mark = definition.ok() ? t.Get(keys().repair_mark()) : definition.status();
    if (!mark.ok()) return mark.status();
    if (request_.repair() && request_.page_token().empty()) {
      state_.mark_version = *mark != nullptr ? (*mark)->version() : 0;
      state_.tracks = MarksBypasses(runner_.context()) ? 1 : 0;
    }
    const size_t limit =
        StepRecords(runner_.context(), t, std::max<size_t>((*definition)->size(), 1));
    auto scan =
        t.Scan({.start = before_.next, .end = range_.end, .limit = limit, .keys_only = true});
    if (!scan.ok()) return scan.status();
    Keys page;
    for (const v1::ScanResponse::Row& row : (*scan)->rows) page.push_back(row.key());
    suspects_.clear();
    auto checked = Check(t, **definition, page, /*all=*/false);
    if (!checked.ok()) return checked.status();
    if (!checks_entries()) state_.records += *checked;
    const bool more = *checked < page.size() || page.size() == limit;
    state_.next = more ? page[*checked - 1] + '\0' : checks_entries() ? keys().records().start : "";
    return absl::OkStatus();
  }

  // The transaction validates only the keys with findings, so that other writes do not delay it.
  void Repair() {
    const bool repairable = state_.missing > before_.missing || state_.stale > before_.stale;
    repairs_ = request_.repair() && repairable;
    repairs_ ? Run(&Verification::RepairSuspects, &Verification::Finish) : Finish();
  }

  absl::Status RepairSuspects(Transaction& t) {
    if (t.failed_tries() > 0) t.Reserve();
    auto definition = collection_->ReadExistingDefinition(t);
    return definition.ok() ? Check(t, **definition, suspects_, /*all=*/true).status()
                           : definition.status();
  }

  // Queries still miss a record that cannot be indexed.
  void Finish() {
    if (state_.next.empty() && state_.invalid != 0 && request_.repair() &&
        MarksBypasses(runner_.context()))
      return Run(&Verification::SetMark, &Verification::Respond);
    const bool concludes = state_.next.empty() && state_.invalid == 0 &&
                           (state_.mark_version != 0 || state_.tracks != 0);
    concludes ? Run(&Verification::Conclude, &Verification::Respond) : Respond();
  }

  absl::Status SetMark(Transaction& t) { return MarkIndexed(t, {keys()}); }

  absl::Status Conclude(Transaction& t) {
    const absl::Status tracked = state_.tracks != 0 ? TrackIndexes(t) : absl::OkStatus();
    return tracked.ok() && state_.mark_version != 0 ? ClearMark(t) : tracked;
  }

  // An index that this repair has not checked was created after the repair began.
  absl::Status TrackIndexes(Transaction& t) {
    auto definition = collection_->ReadExistingDefinition(t);
    if (!definition.ok()) return definition.status();
    Indexes indexes = **definition;
    bool changed = false;
    for (auto& [name, index] : indexes) changed = !std::exchange(index.tracked, true) || changed;
    if (changed) t.Put(keys().definition(), EncodeDefinition(indexes));
    return absl::OkStatus();
  }

  absl::Status ClearMark(Transaction& t) {
    auto mark = t.Get(keys().repair_mark());
    if (mark.ok() && *mark != nullptr && (*mark)->version() == state_.mark_version)
      t.Delete(keys().repair_mark());
    return mark.status();
  }

  void Respond() {
    v1::VerifyCollectionResponse* response = call_->response().mutable_verify_collection();
    response->set_records(state_.records);
    response->set_missing(state_.missing);
    response->set_stale(state_.stale);
    response->set_invalid(state_.invalid);
    response->mutable_findings()->Add(findings_.begin(), findings_.end());
    if (!state_.next.empty())
      response->set_next_page_token(EncodeContinuation(scope_, state_.Encode()));
    call_->Respond();
  }

  // Counts the findings of the leading keys, or of `all`, and returns the number of these keys.
  absl::StatusOr<size_t> Check(Transaction& t, const Indexes& indexes, const Keys& page, bool all) {
    findings_.clear();
    state_.missing = before_.missing;
    state_.stale = before_.stale;
    state_.invalid = before_.invalid;
    auto values = t.MultiGetSome(page, all ? page.size() : 1);
    if (!values.ok()) return values.status();
    // A repair neither completes an index that is being built, nor prevents the expiry of an entry
    // or a lease.
    auto builds = [](const auto& index) { return index.second.state == IndexState::kBuilding; };
    auto expires = [this](Transaction::Value value) {
      return value != nullptr &&
             (value->leased() || (checks_entries() && value->expires_at() != 0));
    };
    if (std::ranges::any_of(indexes, builds) ||
        (!indexes.empty() && std::ranges::any_of(*values, expires)))
      state_.mark_version = state_.tracks = 0;
    return checks_entries() ? CheckEntries(t, indexes, page, *values, all)
                            : CheckRecords(t, indexes, page, *values);
  }

  void Note(const std::string& key, uint64_t* count, std::string finding) {
    if (++*count <= kFindingsPerKind) findings_.push_back(std::move(finding));
    if (!repairs_ && (suspects_.empty() || suspects_.back() != key)) suspects_.push_back(key);
  }

  absl::StatusOr<size_t> CheckEntries(Transaction& t, const Indexes& indexes, const Keys& entries,
                                      const std::vector<Transaction::Value>& values, bool all) {
    Keys record_keys;
    for (Transaction::Value value : values)
      record_keys.push_back(keys().Record(value ? collections::IdInEntry(value->value()) : ""));
    auto records = t.MultiGetSome(record_keys, all ? record_keys.size() : 1);
    if (!records.ok()) return records.status();
    for (size_t i = 0; i < records->size(); ++i) {
      const collections::NamedIndex* index = IndexOfEntry(keys(), indexes, entries[i]);
      const std::string id(keys().SuffixOf(record_keys[i]));
      if (values[i] == nullptr) continue;
      if (index != nullptr && (index->second.state == IndexState::kDropping ||
                               ProducesEntry(keys(), *index, id, (*records)[i], entries[i])))
        continue;
      Note(entries[i], &state_.stale,
           "no record produces the entry " +
               collections::TupleText(keys().SuffixOf(entries[i])).value_or(Printable(entries[i])));
      if (repairs_) t.Delete(entries[i]);
    }
    return records->size();
  }

  absl::StatusOr<size_t> CheckRecords(Transaction& t, Indexes ready, const Keys& record_keys,
                                      const std::vector<Transaction::Value>& values) {
    std::erase_if(ready,
                  [](const auto& index) { return index.second.state != IndexState::kReady; });
    std::vector<collections::Record> records;
    Keys entries;
    for (size_t i = 0; i < values.size(); ++i) {
      if (values[i] == nullptr) continue;
      records.emplace_back(keys().SuffixOf(record_keys[i]), values[i]->value());
      for (const collections::NamedIndex& index : ready) {
        if (auto entry = records.back().EntryIn(keys(), index); entry.ok())
          entries.push_back(*std::move(entry));
      }
    }
    // CheckRecord then needs no request for a correct entry.
    absl::Status status = t.MultiGet(entries).status();
    for (const collections::Record& record : records) {
      if (status.ok()) status = CheckRecord(t, ready, record);
    }
    if (!status.ok()) return status;
    return values.size();
  }

  absl::Status CheckRecord(Transaction& t, const Indexes& ready,
                           const collections::Record& record) {
    const std::string key = keys().Record(record.id()), own = collections::EntryValue(record.id());
    absl::Status valid = record.status();
    for (const collections::NamedIndex& index : ready) {
      auto entry = record.EntryIn(keys(), index);
      valid.Update(entry.status());
      if (!entry.ok()) continue;
      auto stored = t.Get(*entry);
      if (!stored.ok()) return stored.status();
      if (*stored != nullptr && (*stored)->value() == own) continue;
      auto owner = *stored != nullptr ? ReadEntryOwner(t, keys(), index, *entry, (*stored)->value())
                                      : std::string();
      if (!owner.ok()) return owner.status();
      if (!owner->empty()) {
        valid.Update(record.UniqueViolation(index, *owner));
        continue;
      }
      Note(key, &state_.missing,
           absl::StrCat("record ", Printable(record.id()), " is missing from index ",
                        Printable(index.first)));
      if (repairs_) t.Put(*entry, own);
    }
    if (!valid.ok()) Note(key, &state_.invalid, std::string(valid.message()));
    return absl::OkStatus();
  }

  Runner& runner_;
  const CollectionPtr collection_;
  const CallPtr call_;
  const v1::VerifyCollectionRequest& request_;
  const std::string scope_;
  KeyRange range_;  // of this pass
  VerifyState before_;
  VerifyState state_;
  std::vector<std::string> findings_;
  Keys suspects_;         // the keys of the page that have findings
  bool repairs_ = false;  // the page has been read, and its suspects are checked again
};

}  // namespace

void VerifyCollection(Runner* runner, const CollectionPtr& collection, const CallPtr& call) {
  std::make_shared<Verification>(runner, collection, call)->Start();
}

}  // namespace kvd::served
