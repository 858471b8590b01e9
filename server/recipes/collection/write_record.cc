#include <optional>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/check.h"
#include "proto/foundation/base/limits.h"
#include "proto/foundation/base/status_message.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/types/cluster_identity.h"
#include "proto/types/error.h"
#include "server/recipes/collection/index_entries.h"
#include "server/recipes/collection/operations.h"

namespace kvd::served {
namespace {

class RecordWrite {
 public:
  RecordWrite(const Context* context, CollectionPtr collection, Call* call)
      : context_(*context),
        collection_(std::move(collection)),
        call_(*call),
        request_(call->request().write_record()),
        key_(keys().Record(request_.id())) {
    if (request_.action() != Request::DELETE) given_.emplace(request_.id(), request_.json());
  }

  const std::string& key() const { return key_; }

  absl::Status Check() const {
    if (!Request::Action_IsValid(request_.action()))
      return LimitError("action", Request::Action_MAX, static_cast<uint32_t>(request_.action()),
                        "");
    if (request_.ttl_ms() > kTtlMillisMax)
      return LimitError("ttl_ms", kTtlMillisMax, request_.ttl_ms(), "ms");
    if (request_.ttl_ms() != 0 && !given_)
      return absl::InvalidArgumentError("ttl_ms: a delete cannot have a TTL");
    if (request_.ttl_ms() != 0 && context_.cluster_version < kServedRecipesClusterVersion) {
      return absl::FailedPreconditionError(absl::StrCat(
          "the TTL of a record needs cluster version ", kServedRecipesClusterVersion,
          ", but the cluster has version ", context_.cluster_version, ": upgrade all stores"));
    }
    return given_ ? given_->status() : collections::CheckId(request_.id());
  }

  absl::Status Run(Transaction& t) {
    absl::Status status = request_.has_plan() ? absl::OkStatus() : t.Serialize(key_);
    if (!status.ok()) return status;
    auto needs_repair = collection_->Prefetch(t, PredictedKeys());
    auto stored = needs_repair.ok() ? t.Get(key_) : needs_repair.status();
    auto definition = stored.ok() ? collection_->ReadDefinition(t) : stored.status();
    if (!definition.ok()) return definition.status();
    response().set_needs_repair(*needs_repair);
    response().set_existed(*stored != nullptr);
    if (*stored == nullptr && request_.action() != Request::PUT) return status;
    if (*definition == nullptr && given_) definition = CreateDefinition(t);
    if (!definition.ok()) return definition.status();
    const collections::Indexes none;
    return Write(t, *definition != nullptr ? **definition : none, *stored);
  }

  // Only a put can have been applied to a missing record.
  absl::Status Recover(Transaction& t) {
    const bool put = request_.action() == Request::PUT;
    if (applied_at_ == 0) applied_at_ = t.snapshot();
    absl::Status status = t.ReadAt(put ? applied_at_ - 1 : applied_at_);
    auto needs_repair = status.ok() ? collection_->Prefetch(t, {key_}) : status;
    auto stored = needs_repair.ok() ? t.Get(key_) : needs_repair.status();
    if (!stored.ok()) return stored.status();
    response().set_needs_repair(*needs_repair);
    response().set_existed(!put || *stored != nullptr);
    if (!put && *stored != nullptr) response().set_json((*stored)->value());
    return status;
  }

 private:
  using Request = v1::WriteRecordRequest;

  const collections::Keys& keys() const { return collection_->keys(); }
  v1::WriteRecordResponse& response() { return *call_.response().mutable_write_record(); }

  // With these keys, an insert needs one read.
  std::vector<std::string> PredictedKeys() const {
    std::vector<std::string> predicted;
    predicted.reserve(4);
    predicted.push_back(key_);
    if (request_.action() != Request::PUT) return predicted;
    for (const collections::NamedIndex& index : *collection_->last_definition()) {
      if (!index.second.unique) continue;
      if (auto entry = given_->EntryIn(keys(), index); entry.ok())
        predicted.push_back(*std::move(entry));
    }
    return predicted;
  }

  absl::StatusOr<Collection::Definition> CreateDefinition(Transaction& t) const {
    if (absl::Status vacant = CheckNoEntries(t, keys()); !vacant.ok()) return vacant;
    auto indexes = request_.declared().empty() ? collections::Indexes() : DeclaredIndexes(t);
    if (!indexes.ok()) return indexes.status();
    t.Put(keys().definition(), EncodeDefinition(*indexes));
    return std::make_shared<const collections::Indexes>(*std::move(indexes));
  }

  // Ordinary indexes on existing records must be built. The next operation begins that.
  absl::StatusOr<collections::Indexes> DeclaredIndexes(Transaction& t) const {
    using enum collections::IndexState;
    const KeyRange range = keys().records();
    auto records = t.Scan({range.start, range.end, 1});
    if (!records.ok()) return records.status();
    const bool empty = (*records)->rows.empty();
    collections::Indexes indexes;
    for (const v1::IndexDefinition& declared : request_.declared()) {
      const collections::Index& index =
          indexes[declared.name()] = {{declared.fields().begin(), declared.fields().end()},
                                      declared.unique(),
                                      empty ? kReady : kBuilding,
                                      MarksBypasses(context_)};
      if (absl::Status valid = CheckIndex(declared.name(), index); !valid.ok()) return valid;
      if (indexes.size() > collections::kIndexesMax)
        return LimitError(keys().Describe(), collections::kIndexesMax, indexes.size(), "indexes");
      if (empty) continue;
      t.Delete(keys().BuildCursor(declared.name()));
      if (!index.unique) continue;
      return absl::FailedPreconditionError(
          absl::StrCat(keys().Describe(), " has records, but its definition ",
                       Printable(keys().definition()), " was deleted, so the unique index ",
                       Printable(declared.name()), " cannot be enforced: create the index again"));
    }
    return indexes;
  }

  absl::Status Write(Transaction& t, const collections::Indexes& indexes,
                     Transaction::Value stored) {
    const bool patch = request_.action() == Request::PATCH;
    KVD_CHECK(!patch || stored != nullptr);
    std::optional<collections::Record> before, patched;
    if (stored != nullptr && (patch || !indexes.empty()))
      before.emplace(request_.id(), stored->value());
    if (patch) {
      if (!before->status().ok()) return WithPrefix(before->status(), "the stored ");
      response().set_json(MergePatch(before->root(), given_->root()));
      if (!patched.emplace(request_.id(), response().json()).status().ok())
        return patched->status();
    }
    const std::optional<collections::Record>& after = patch ? patched : given_;
    absl::Status status =
        UpdateEntries(t, keys(), indexes, before ? &*before : nullptr, after ? &*after : nullptr);
    if (!after) {
      t.Delete(key_);
    } else {
      v1::BatchOperation::Put* put = t.Put(key_, patch ? response().json() : request_.json());
      put->set_ttl_ms(request_.ttl_ms());
      put->set_keep_lifetime(patch && request_.ttl_ms() == 0);
    }
    return status;
  }

  const Context& context_;
  const CollectionPtr collection_;
  Call& call_;
  const Request& request_;
  const std::string key_;
  std::optional<collections::Record> given_;  // the record of a put, or the patch
  uint64_t applied_at_ = 0;                   // the timestamp of an earlier attempt
};

}  // namespace

void WriteRecord(Runner* runner, const CollectionPtr& collection, const CallPtr& call) {
  auto write = std::make_shared<RecordWrite>(&runner->context(), collection, call.get());
  if (absl::Status valid = write->Check(); !valid.ok()) return call->Respond(valid);
  auto body = [write](Transaction& t) { return write->Run(t); };
  if (const v1::WriteRecordRequest& request = call->request().write_record(); request.has_plan()) {
    return runner->Plan(call, request.plan(), body, [](ResponseItem& response) {
      return response.mutable_write_record()->mutable_plan();
    });
  }
  auto recover = [write](Transaction& t) { return write->Recover(t); };
  runner->Serve(call, {.primary = write->key(), .recover = recover}, body);
}

}  // namespace kvd::served
