#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "proto/foundation/base/status_message.h"
#include "proto/types/error.h"
#include "server/recipes/collection/index_entries.h"
#include "server/recipes/collection/operations.h"

namespace kvd::served {
namespace {

// Begins the creation or the drop of an index, and waits for the builder. Only its transaction, or
// the wait of its call, owns it.
class IndexChange : public std::enable_shared_from_this<IndexChange> {
 public:
  IndexChange(Runner* runner, CollectionPtr collection, CallPtr call)
      : runner_(*runner),
        collection_(std::move(collection)),
        call_(std::move(call)),
        request_(call_->request().change_index()),
        name_(request_.index().name()),
        wanted_{{request_.index().fields().begin(), request_.index().fields().end()},
                request_.index().unique()},
        begun_(request_.begun()) {}

  void Start() {
    const absl::Status valid = request_.drop() ? absl::OkStatus() : CheckIndex(name_, wanted_);
    valid.ok() ? Continue() : call_->Respond(valid);
  }

 private:
  using enum collections::IndexState;
  // The state of the change after a transaction.
  enum class Stage { kAwaitsDrop, kInProgress, kDone };

  const collections::Keys& keys() const { return collection_->keys(); }
  v1::ChangeIndexResponse& response() { return *call_->response().mutable_change_index(); }

  Idempotence MakeIdempotence() {
    return {.primary = begun_ ? "" : keys().definition(),
            .recover = [](Transaction&) { return absl::OkStatus(); }};
  }

  void Continue() {
    auto self = shared_from_this();
    runner_.Try(
        call_, MakeIdempotence(), [self](Transaction& t) { return self->Run(t); },
        [self](const Outcome& outcome) {
          const bool tries_again = outcome.status.ok() && self->stage_ == Stage::kAwaitsDrop &&
                                   !self->call_->wait_is_over();
          if (outcome.applied || self->begun_ || tries_again) return self->OnOutcome(outcome);
          self->runner_.Settle(self->call_, self->MakeIdempotence(), outcome.status,
                               [self](const Outcome& settled) { self->OnOutcome(settled); });
        });
  }

  void OnOutcome(const Outcome& outcome) {
    if (!outcome.status.ok()) return call_->Respond(outcome.status);
    if (outcome.applied) stage_ = Stage::kInProgress;
    if (!begun_) response().set_existed(request_.drop() && stage_ == Stage::kInProgress);
    begun_ = begun_ || stage_ == Stage::kInProgress;
    response().set_begun(begun_);
    response().set_done(stage_ == Stage::kDone);
    if (stage_ != Stage::kDone) collection_->builder().Start(call_->header().owner());
    if (stage_ == Stage::kDone || call_->wait_is_over()) return call_->Respond();
    call_->AtEndOfWait([self = shared_from_this()] { self->Wake(absl::OkStatus()); });
    waits_ = true;
    collection_->builder().Observe([weak = weak_from_this()](const absl::Status& status) {
      if (auto self = weak.lock()) self->Wake(status);
    });
  }

  void Wake(const absl::Status& builder_status) {
    if (!std::exchange(waits_, false)) return;
    call_->AtEndOfWait(nullptr);
    if (builder_status.ok()) return Continue();
    call_->Respond(WithSuffix(builder_status, "; the change of ", keys().Describe(name_),
                              " is unfinished: repeat it to continue, or drop the index"));
  }

  absl::Status Run(Transaction& t) {
    auto definition = collection_->ReadDefinition(t);
    if (!definition.ok()) return definition.status();
    collections::Indexes indexes = *definition != nullptr ? **definition : collections::Indexes();
    const auto found = indexes.find(name_);
    const collections::Index* index = found != indexes.end() ? &found->second : nullptr;
    stage_ = Stage::kInProgress;
    if (request_.drop()) {
      if (index != nullptr && index->state == kDropping) return absl::OkStatus();
      if (index != nullptr && !begun_) return Begin(t, indexes, kDropping);
      stage_ = Stage::kDone;
      return absl::OkStatus();
    }
    if (index != nullptr && index->state != kDropping) return CompareWithWanted(*index);
    if (begun_) return ReportFailure(/*dropped=*/index == nullptr);
    if (index != nullptr) {
      stage_ = Stage::kAwaitsDrop;
      return CheckPermission();
    }
    indexes[name_] = wanted_;
    indexes[name_].tracked = MarksBypasses(runner_.context());
    absl::Status status = Begin(t, indexes, kBuilding);
    if (status.ok() && *definition == nullptr) status = CheckNoEntries(t, keys());
    if (!status.ok() || indexes.size() <= collections::kIndexesMax) return status;
    return LimitError(keys().Describe(), collections::kIndexesMax, indexes.size(), "indexes");
  }

  absl::Status CheckPermission() const {
    if (request_.change_refusal().empty()) return absl::OkStatus();
    return absl::PermissionDeniedError(request_.change_refusal());
  }

  absl::Status Begin(Transaction& t, const collections::Indexes& indexes,
                     collections::IndexState state) const {
    SetIndexState(t, keys(), indexes, name_, state);
    return CheckPermission();
  }

  absl::Status CompareWithWanted(const collections::Index& index) {
    if (index.state == kReady) stage_ = Stage::kDone;
    if (index.fields == wanted_.fields && index.unique == wanted_.unique) return absl::OkStatus();
    return absl::FailedPreconditionError(absl::StrCat(
        keys().Describe(name_), " already exists as ", index.unique ? "a unique" : "an ordinary",
        " index on ", absl::StrJoin(index.fields, ", "), ": drop it, or choose another name"));
  }

  // A rejection names records, so a caller that may not change the collection does not get it.
  absl::Status ReportFailure(bool dropped) const {
    const absl::Status rejection = collection_->builder().RejectionOf(name_);
    if (rejection.ok() || !CheckPermission().ok())
      return absl::AbortedError(keys().Describe(name_) + " was dropped during its build");
    return dropped ? rejection : absl::OkStatus();
  }

  Runner& runner_;
  const CollectionPtr collection_;
  const CallPtr call_;
  const v1::ChangeIndexRequest& request_;
  const std::string& name_;
  const collections::Index wanted_;
  bool begun_;
  bool waits_ = false;
  Stage stage_ = Stage::kInProgress;
};

}  // namespace

void ChangeIndex(Runner* runner, const CollectionPtr& collection, const CallPtr& call) {
  std::make_shared<IndexChange>(runner, collection, call)->Start();
}

void GetCollection(Runner* runner, const CollectionPtr& collection, const CallPtr& call) {
  runner->Serve(call, {}, [collection, call = call.get()](Transaction& t) {
    auto needs_repair = collection->Prefetch(t);
    auto definition =
        needs_repair.ok() ? collection->ReadExistingDefinition(t) : needs_repair.status();
    if (!definition.ok()) return definition.status();
    v1::GetCollectionResponse* response = call->response().mutable_get_collection();
    response->set_needs_repair(*needs_repair);
    for (const auto& [name, index] : **definition) {
      v1::IndexDefinition* listed = response->add_indexes();
      listed->set_name(name);
      listed->mutable_fields()->Add(index.fields.begin(), index.fields.end());
      listed->set_unique(index.unique);
      listed->set_state(static_cast<v1::IndexDefinition::State>(index.state));
    }
    return absl::OkStatus();
  });
}

}  // namespace kvd::served
