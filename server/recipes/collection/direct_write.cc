#include "server/recipes/collection/direct_write.h"

#include <algorithm>
#include <optional>

#include "proto/types/error_rules.h"
#include "server/recipes/collection/batch_form.h"
#include "server/recipes/collection/bypassed_collections.h"
#include "server/recipes/collection/entry_check.h"
#include "server/recipes/collection/index_entries.h"
#include "server/recipes/collection/repair_mark.h"
#include "server/request/protocol/translate.h"

namespace kvd::served {
namespace {

constexpr int kMaintainedOperationsMax = 100;
constexpr int kMaintenanceTriesMax = 8;

// The end of a lease deletes a record without its entries; the end of a TTL deletes both.
bool IsPlain(const v1::BatchOperation& operation) {
  return operation.has_delete_() || operation.has_change_ttl() ||
         (operation.has_put() && operation.put().lease_id() == 0);
}

// Whether the error may be due to the conditions and operations that were added to a write.
bool MayConcernAdditions(const absl::Status& error) {
  return absl::IsInvalidArgument(error) || absl::IsAlreadyExists(error) || IsOutOfSpace(error);
}

bool MayHaveWritten(const ResponseItem& response) {
  if (response.has_error())
    return RuleFor(service::ErrorOf(response)).outcome == WriteOutcome::kUnknown;
  return response.write().version() != 0 || response.batch().version() != 0 ||
         response.delete_range().deleted() != 0;
}

// Tries three forms of the write in turn: with its index entries, with the mark, and unchanged. All
// have the same writer and primary key, so at most one is applied.
class DirectWrite : public std::enable_shared_from_this<DirectWrite> {
 public:
  DirectWrite(Runner* runner, CallPtr call)
      : runner_(*runner),
        call_(std::move(call)),
        bypassed_(BypassedCollections(call_->request())) {}

  void Start() { Run(&DirectWrite::DropMaintained, &DirectWrite::OnMaintainedDropped); }

 private:
  // A body may run again, and a collection that was dropped stays right.
  absl::Status DropMaintained(Transaction& t) {
    const RequestItem& write = call_->request();
    for (auto one = bypassed_.begin(); one != bypassed_.end();) {
      absl::StatusOr<bool> right = false;
      if (one->validated && write.has_batch())
        right = MaintainsEntries(t, one->keys, write.batch());
      if (one->validated && !write.has_batch())
        right = MaintainsEntries(t, one->keys, ToBatchForm(write).batch());
      if (!right.ok()) return right.status();
      one = *right ? bypassed_.erase(one) : one + 1;
    }
    return absl::OkStatus();
  }

  void OnMaintainedDropped(const absl::Status& status) {
    if (!status.ok()) return call_->Respond(status);
    if (bypassed_.empty()) return SendUnchanged();
    for (const BypassedCollection& collection : bypassed_) candidates_.push_back(collection.keys);
    if (call_->request().has_delete_range())
      return Run(&DirectWrite::MarkRangeWithKeys, &DirectWrite::OnRangeMarked);
    Run(&DirectWrite::ReadDefinitions, &DirectWrite::OnDefinitionsRead);
  }

  void Run(absl::Status (DirectWrite::*body)(Transaction&),
           void (DirectWrite::*then)(const absl::Status&)) {
    auto self = shared_from_this();
    runner_.Run(
        call_->header().owner(), [self, body](Transaction& t) { return (*self.*body)(t); },
        [self, then](const Outcome& outcome) { (*self.*then)(outcome.status); });
  }

  void Send(RequestItem request, void (DirectWrite::*then)()) {
    runner_.context().execute(std::move(request),
                              [self = shared_from_this(), then](ResponseItem response) {
                                // The service has stopped, and the runner is gone.
                                if (self->call_->responded()) return;
                                self->response_ = std::move(response);
                                (*self.*then)();
                              });
  }

  // A range delete cannot carry the mark. The first mark precedes its effect, and the second one
  // outlasts a repair in between.
  absl::Status MarkRangeWithKeys(Transaction& t) {
    auto indexed = ReadIndexed(t, candidates_);
    if (!indexed.ok()) return indexed.status();
    const v1::KeyRange& deleted = call_->request().delete_range().range();
    std::vector<collections::Keys> affected;
    for (size_t i = 0; i < candidates_.size(); ++i) {
      if (!(*indexed)[i]) continue;
      const KeyRange cut =
          KeyRange{candidates_[i].entries().start, candidates_[i].records().end}.Intersection(
              {deleted.start(), deleted.end()});
      auto keys = t.Scan({.start = cut.start, .end = cut.end, .limit = 1, .keys_only = true},
                         Validation::kNone);
      if (!keys.ok()) return keys.status();
      if (!(*keys)->rows.empty()) affected.push_back(candidates_[i]);
    }
    return MarkIndexed(t, affected);
  }

  void OnRangeMarked(const absl::Status& status) {
    status.ok() || MayConcernAdditions(status) ? SendUnchanged() : call_->Respond(status);
  }

  absl::Status ReadDefinitions(Transaction& t) {
    auto indexed = ReadIndexed(t, candidates_);
    if (indexed.ok()) indexed_ = std::move(*indexed);
    return indexed.status();
  }

  void OnDefinitionsRead(const absl::Status& status) {
    if (!status.ok()) return call_->Respond(status);
    const RequestItem& write = call_->request();
    auto note_put = [this](const std::string& key, const std::string& value) {
      const size_t i = PositionOf(key);
      if (i < candidates_.size() && key == candidates_[i].definition())
        indexed_[i] = indexed_[i] || HasLiveIndex(candidates_[i], value);
    };
    note_put(write.put().key(), write.put().value());
    for (const auto* branch : {&write.batch().operations(), &write.batch().otherwise()}) {
      for (const v1::BatchOperation& operation : *branch)
        note_put(operation.key(), operation.put().value());
    }
    const bool deletes_definition =
        write.has_delete_() && write.delete_().key() == candidates_[0].definition();
    if (deletes_definition || std::ranges::count(indexed_, true) == 0) return SendUnchanged();
    batch_form_ = ToBatchForm(write);
    CanMaintain() ? Run(&DirectWrite::SendWithEntries, &DirectWrite::OnSentWithEntries)
                  : SendWithMarks();
  }

  // The position of the key's collection among the candidates, or their number.
  size_t PositionOf(const std::string& key) const {
    const std::string_view prefix = collections::PrefixOfKey(key);
    auto found = std::ranges::lower_bound(candidates_, prefix, {}, &collections::Keys::prefix);
    if (found != candidates_.end() && found->prefix() != prefix) found = candidates_.end();
    return static_cast<size_t>(found - candidates_.begin());
  }

  // Null unless the key belongs to a bypassed collection with indexes.
  const collections::Keys* IndexedCollectionOf(const std::string& key) const {
    const size_t i = PositionOf(key);
    return i < candidates_.size() && indexed_[i] ? &candidates_[i] : nullptr;
  }

  bool CanMaintain() const {
    const v1::BatchRequest& batch = batch_form_.batch();
    return batch.otherwise().empty() && batch.operations_size() <= kMaintainedOperationsMax &&
           std::ranges::all_of(batch.operations(), [this](const v1::BatchOperation& operation) {
             const collections::Keys* keys = IndexedCollectionOf(operation.key());
             // An ordered put has no key yet, which the write might need as its primary one.
             if (keys == nullptr) return !operation.has_ordered_put();
             return IsPlain(operation) && keys->records().Contains(operation.key());
           });
  }

  absl::Status AddEntries(Transaction& t, const v1::BatchOperation& operation) const {
    const collections::Keys* keys = IndexedCollectionOf(operation.key());
    if (keys == nullptr || operation.has_change_ttl()) return absl::OkStatus();
    const std::string read[] = {operation.key(), keys->definition()};
    auto values = t.MultiGet(read);
    if (!values.ok() || values->back() == nullptr) return values.status();
    auto indexes = DecodeDefinition(*keys, values->back()->value());
    if (!indexes.ok()) return absl::OkStatus();
    const std::string_view id = keys->SuffixOf(operation.key());
    std::optional<collections::Record> before, after;
    if (values->front() != nullptr) before.emplace(id, values->front()->value());
    if (operation.has_put()) after.emplace(id, operation.put().value());
    return UpdateEntries(t, *keys, *indexes, before ? &*before : nullptr,
                         after ? &*after : nullptr);
  }

  absl::Status SendWithEntries(Transaction& t) {
    const v1::BatchRequest& batch = batch_form_.batch();
    const std::string& first_key = batch.operations(0).key();
    absl::Status status = t.Serialize(first_key);
    // The first condition determines the primary key.
    if (status.ok() && batch.conditions().empty()) status = t.Get(first_key).status();
    for (const v1::BatchOperation& operation : batch.operations()) {
      if (status.ok()) status = AddEntries(t, operation);
    }
    if (!status.ok()) return status;
    RequestItem request = batch_form_;
    t.Export(request.mutable_batch());
    // As in Execution: a first attempt that fails leaves no outcome.
    if (call_->is_retry()) {
      v1::Writer* writer = request.mutable_batch()->mutable_header()->mutable_writer();
      writer->set_attempt(1);
      writer->set_token(std::max<uint64_t>(writer->token(), 1));
    }
    auto response = t.Execute(std::move(request));
    if (!response.ok()) return response.status();
    response_ = **response;
    return service::ErrorOf(response_);
  }

  void OnSentWithEntries(const absl::Status& status) {
    if (MayConcernAdditions(status)) return SendWithMarks();
    if (!status.ok()) return response_.has_error() ? OnSentChanged() : call_->Respond(status);
    const v1::BatchResponse& batch = response_.batch();
    const auto own_conditions = static_cast<uint32_t>(batch_form_.batch().conditions_size());
    if (!batch.conditions_held() && batch.failed_condition() >= own_conditions) {
      return ++conflicts_ < kMaintenanceTriesMax
                 ? Run(&DirectWrite::SendWithEntries, &DirectWrite::OnSentWithEntries)
                 : SendWithMarks();
    }
    if (!call_->is_retry() || batch.version() != 0) return OnSentChanged();
    // A retry without an effect must leave the outcome that stops delayed attempts. Its failed
    // conditions may hold by then.
    batch.conditions_held() ? SendUnchanged() : SendWithMarks();
  }

  void SendWithMarks() {
    RequestItem request = std::move(batch_form_);
    for (size_t i = 0; i < bypassed_.size(); ++i) {
      if (!indexed_[i]) continue;
      v1::BatchOperation mark;
      mark.set_key(candidates_[i].repair_mark());
      mark.mutable_put()->set_value(kRepairMarkValue);
      if (bypassed_[i].in_operations) *request.mutable_batch()->add_operations() = mark;
      if (bypassed_[i].in_otherwise) *request.mutable_batch()->add_otherwise() = mark;
    }
    Send(std::move(request), &DirectWrite::OnSentWithMarks);
  }

  void OnSentWithMarks() {
    MayConcernAdditions(service::ErrorOf(response_)) ? SendUnchanged() : OnSentChanged();
  }

  void OnSentChanged() {
    response_ = FromBatchForm(call_->request(), std::move(response_));
    candidates_.clear();
    for (size_t i = 0; i < bypassed_.size(); ++i) {
      if (!indexed_[i]) candidates_.push_back(bypassed_[i].keys);
    }
    OnSent();
  }

  void SendUnchanged() { Send(call_->request(), &DirectWrite::OnSent); }

  // The write has no condition on the definitions of the remaining candidates, so an index may have
  // been built since they were read.
  void OnSent() {
    if (candidates_.empty() || !MayHaveWritten(response_)) return Respond(absl::OkStatus());
    Run(&DirectWrite::MarkCandidates, &DirectWrite::Respond);
  }

  absl::Status MarkCandidates(Transaction& t) { return MarkIndexed(t, candidates_); }

  // The write has its result, even if the mark after it has failed.
  void Respond(const absl::Status&) { call_->Relay(std::move(response_)); }

  Runner& runner_;
  const CallPtr call_;
  std::vector<BypassedCollection> bypassed_;  // by prefix
  std::vector<bool> indexed_;                 // for each of them
  // Their keys. After the write, only those for which it had neither entries nor a mark.
  std::vector<collections::Keys> candidates_;
  RequestItem batch_form_;
  int conflicts_ = 0;
  ResponseItem response_;
};

}  // namespace

void ExecuteDirectWrite(Runner* runner, const CallPtr& call) {
  std::make_shared<DirectWrite>(runner, call)->Start();
}

}  // namespace kvd::served
