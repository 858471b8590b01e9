// The methods of Collection that read and write records by their IDs.
#include "kvd/collection.h"

#include "absl/strings/str_cat.h"
#include "client/lib/collection/collection_keys.h"
#include "client/lib/kv/check_options.h"
#include "client/lib/kv/recipe_call.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/utf8.h"

namespace kvd {
namespace collection {
namespace {

struct RecordWrite {
  v1::WriteRecordRequest::Action action;
  std::string_view id;
  std::string_view json = {};
  std::chrono::milliseconds ttl{0};
};

absl::Status CheckRecordKey(const Keys& keys, std::string_view id) {
  absl::Status valid = keys.CheckName();
  valid.Update(CheckId(id));
  return valid;
}

absl::Status CheckRecordWrite(const Keys& keys, const RecordWrite& write) {
  absl::Status valid = CheckRecordKey(keys, write.id);
  valid.Update(client::CheckTtl({.ttl = write.ttl}));
  if (!valid.ok()) return valid;
  if (write.action == v1::WriteRecordRequest::PATCH && write.ttl == write.ttl.max())
    return absl::InvalidArgumentError("a patch cannot remove a record's TTL: use Put");
  if (IsUtf8(write.json)) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("record ", Printable(write.id), " is invalid: it is not valid UTF-8"));
}

// `transaction` may be null.
absl::StatusOr<v1::WriteRecordResponse> WriteRecord(Client* client, Transaction* transaction,
                                                    const std::string& name,
                                                    const RecordWrite& write) {
  const Keys keys(name);
  if (absl::Status valid = CheckRecordWrite(keys, write); !valid.ok()) return valid;
  auto impl = client::ClientImpl::Of(client);
  if (!impl.ok()) return impl.status();
  v1::WriteRecordRequest request;
  request.set_name(name);
  request.set_id(std::string(write.id));
  request.set_action(write.action);
  request.set_json(std::string(write.json));
  if (client::IsFinite(write.ttl)) request.set_ttl_ms(static_cast<uint64_t>(write.ttl.count()));
  for (auto& [index, definition] : (*impl)->collections().Declared(keys.name()))
    *request.add_declared() = std::move(definition);
  return client::CallRecipeIn<kv::WriteRecord>(*impl, transaction, std::move(request));
}

absl::StatusOr<bool> Existed(const absl::StatusOr<v1::WriteRecordResponse>& response) {
  if (!response.ok()) return response.status();
  return response->existed();
}

absl::StatusOr<std::optional<std::string>> Patched(
    const absl::StatusOr<v1::WriteRecordResponse>& response) {
  if (!response.ok()) return response.status();
  return response->existed() ? std::optional(response->json()) : std::nullopt;
}

}  // namespace
}  // namespace collection

Collection::Collection(Client* client, std::string_view name) : client_(client), name_(name) {}

absl::StatusOr<std::optional<std::string>> Collection::Get(std::string_view id) const {
  const collection::Keys keys(name_);
  if (absl::Status valid = collection::CheckRecordKey(keys, id); !valid.ok()) return valid;
  auto value = client_->Get(keys.Record(id));
  if (!value.ok()) return value.status();
  return *value ? std::optional(std::move((*value)->bytes)) : std::nullopt;
}

absl::StatusOr<std::optional<std::string>> Collection::GetIn(Transaction& transaction,
                                                             std::string_view id) const {
  const collection::Keys keys(name_);
  if (absl::Status valid = collection::CheckRecordKey(keys, id); !valid.ok()) return valid;
  return transaction.Get(keys.Record(id));
}

absl::Status Collection::Put(std::string_view id, std::string_view json) const {
  return PutWithTtl(id, json, {});
}

absl::Status Collection::PutIn(Transaction& transaction, std::string_view id,
                               std::string_view json) const {
  return PutWithTtlIn(transaction, id, json, {});
}

absl::Status Collection::PutWithTtl(std::string_view id, std::string_view json,
                                    std::chrono::milliseconds ttl) const {
  const collection::RecordWrite put{v1::WriteRecordRequest::PUT, id, json, ttl};
  return WriteRecord(client_, nullptr, name_, put).status();
}

absl::Status Collection::PutWithTtlIn(Transaction& transaction, std::string_view id,
                                      std::string_view json, std::chrono::milliseconds ttl) const {
  const collection::RecordWrite put{v1::WriteRecordRequest::PUT, id, json, ttl};
  return WriteRecord(client_, &transaction, name_, put).status();
}

absl::StatusOr<std::optional<std::string>> Collection::Patch(std::string_view id,
                                                             std::string_view patch,
                                                             std::chrono::milliseconds ttl) const {
  const collection::RecordWrite write{v1::WriteRecordRequest::PATCH, id, patch, ttl};
  return collection::Patched(WriteRecord(client_, nullptr, name_, write));
}

absl::StatusOr<std::optional<std::string>> Collection::PatchIn(
    Transaction& transaction, std::string_view id, std::string_view patch,
    std::chrono::milliseconds ttl) const {
  const collection::RecordWrite write{v1::WriteRecordRequest::PATCH, id, patch, ttl};
  return collection::Patched(WriteRecord(client_, &transaction, name_, write));
}

absl::StatusOr<bool> Collection::Delete(std::string_view id) const {
  const collection::RecordWrite write{v1::WriteRecordRequest::DELETE, id};
  return collection::Existed(WriteRecord(client_, nullptr, name_, write));
}

absl::StatusOr<bool> Collection::DeleteIn(Transaction& transaction, std::string_view id) const {
  const collection::RecordWrite write{v1::WriteRecordRequest::DELETE, id};
  return collection::Existed(WriteRecord(client_, &transaction, name_, write));
}

absl::StatusOr<uint64_t> Collection::Clear() const {
  v1::ClearCollectionRequest request;
  request.set_name(name_);
  for (uint64_t deleted = 0;;) {
    auto response = client::CallRecipe<kv::ClearCollection>(client_, request);
    if (!response.ok()) return response.status();
    deleted += response->deleted();
    if (response->next_page_token().empty()) return deleted;
    request.set_page_token(response->next_page_token());
  }
}

}  // namespace kvd
