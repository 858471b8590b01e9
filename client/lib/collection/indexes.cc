// The methods of Collection that show, change and verify indexes.
#include "client/lib/collection/collection_keys.h"
#include "client/lib/kv/recipe_call.h"
#include "kvd/collection.h"

namespace kvd {
namespace collection {
namespace {

// Waits for the end of the change. Returns whether a dropped index existed.
absl::StatusOr<bool> ChangeIndex(Client* client, const std::string& name,
                                 const v1::IndexDefinition& index, bool drop) {
  absl::Status valid = client::CheckUtf8("the index name", index.name());
  for (const std::string& field : index.fields())
    valid.Update(client::CheckUtf8("the field", field));
  auto impl = valid.ok() ? client::ClientImpl::Of(client) : valid;
  if (!impl.ok()) return impl.status();
  client::KnownCollections& known = (*impl)->collections();
  // Even a drop that fails may continue, and no write must define the index again.
  if (drop) known.Forget(Keys(name).name(), index.name());
  v1::ChangeIndexRequest request;
  request.set_name(name);
  *request.mutable_index() = index;
  request.set_drop(drop);
  bool existed = false;
  for (client::RecipeWait wait(std::chrono::milliseconds::max());;) {
    *request.mutable_wait() = wait.Next();
    auto response = client::CallRecipe<kv::ChangeIndex>(*impl, request);
    if (!response.ok()) return response.status();
    existed |= response->existed();
    if (response->done()) break;
    request.set_begun(response->begun());
  }
  if (!drop) known.Declare(Keys(name).name(), index);
  return existed;
}

absl::StatusOr<CollectionReport> VerifyIndexes(Client* client, const std::string& name,
                                               bool repair) {
  v1::VerifyCollectionRequest request;
  request.set_name(name);
  request.set_repair(repair);
  std::vector<std::string> findings;
  while (true) {
    auto part = client::CallRecipe<kv::VerifyCollection>(client, request);
    if (!part.ok()) return part.status();
    findings.insert(findings.end(), part->findings().begin(), part->findings().end());
    if (part->next_page_token().empty()) {
      return CollectionReport{part->records(), part->missing(), part->stale(), part->invalid(),
                              std::move(findings)};
    }
    request.set_page_token(part->next_page_token());
  }
}

IndexInfo::State StateOf(const v1::IndexDefinition& index) {
  if (index.state() == v1::IndexDefinition::READY) return IndexInfo::State::kReady;
  return index.state() == v1::IndexDefinition::DROPPING ? IndexInfo::State::kDropping
                                                        : IndexInfo::State::kBuilding;
}

}  // namespace
}  // namespace collection

absl::StatusOr<CollectionInfo> Collection::Describe() const {
  v1::GetCollectionRequest request;
  request.set_name(name_);
  auto response = client::CallRecipe<kv::GetCollection>(client_, std::move(request));
  if (!response.ok()) return response.status();
  CollectionInfo info{.needs_repair = response->needs_repair()};
  for (const v1::IndexDefinition& index : response->indexes()) {
    info.indexes[index.name()] = {{{index.fields().begin(), index.fields().end()}, index.unique()},
                                  collection::StateOf(index)};
  }
  return info;
}

absl::StatusOr<IndexMap> Collection::Indexes() const {
  auto info = Describe();
  if (!info.ok()) return info.status();
  return std::move(info->indexes);
}

absl::Status Collection::CreateIndex(std::string_view index, const IndexOptions& options) const {
  v1::IndexDefinition definition;
  definition.set_name(std::string(index));
  definition.mutable_fields()->Assign(options.fields.begin(), options.fields.end());
  definition.set_unique(options.unique);
  return collection::ChangeIndex(client_, name_, definition, /*drop=*/false).status();
}

absl::StatusOr<bool> Collection::DropIndex(std::string_view index) const {
  v1::IndexDefinition definition;
  definition.set_name(std::string(index));
  return collection::ChangeIndex(client_, name_, definition, /*drop=*/true);
}

absl::StatusOr<CollectionReport> Collection::Verify() const {
  return collection::VerifyIndexes(client_, name_, /*repair=*/false);
}

absl::StatusOr<CollectionReport> Collection::Repair() const {
  return collection::VerifyIndexes(client_, name_, /*repair=*/true);
}

}  // namespace kvd
