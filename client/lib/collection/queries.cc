// The methods of Collection that return pages of records.
#include <cmath>
#include <iostream>

#include "absl/strings/str_cat.h"
#include "client/lib/collection/collection_keys.h"
#include "client/lib/kv/recipe_call.h"
#include "kvd/collection.h"
#include "nlohmann/json.hpp"
#include "proto/foundation/encoding/utf8.h"
#include "proto/types/page_token.h"

namespace kvd {
namespace collection {
namespace {

absl::Status CheckPage(const Keys& keys, const PageOptions& page) {
  constexpr uint64_t kPageRecordsMax = 1'000;
  if (page.limit >= 1 && page.limit <= kPageRecordsMax) return keys.CheckName();
  return absl::InvalidArgumentError(
      absl::StrCat("limit is ", page.limit, ", it must be 1 to ", kPageRecordsMax));
}

// Nothing if no record can have this value.
std::optional<nlohmann::json> ScalarOf(const tuple::Element& value) {
  auto finite = [](double number) {
    return std::isfinite(number) ? std::optional<nlohmann::json>(number) : std::nullopt;
  };
  if (std::holds_alternative<std::nullptr_t>(value)) return nlohmann::json();
  if (const auto* flag = std::get_if<bool>(&value)) return nlohmann::json(*flag);
  if (const auto* integer = std::get_if<int64_t>(&value)) return nlohmann::json(*integer);
  if (const auto* real = std::get_if<double>(&value)) return finite(*real);
  if (const auto* real = std::get_if<float>(&value)) return finite(*real);
  if (const auto* text = std::get_if<std::string>(&value); text != nullptr && IsUtf8(*text))
    return nlohmann::json(*text);
  const auto* big = std::get_if<tuple::BigInteger>(&value);
  if (big == nullptr || big->negative || big->magnitude.size() > sizeof(uint64_t))
    return std::nullopt;
  uint64_t number = 0;
  for (char byte : big->magnitude) number = number << 8 | static_cast<uint8_t>(byte);
  return nlohmann::json(number);
}

absl::StatusOr<v1::FindRecordsRequest> FindRequest(const std::string& name, std::string_view index,
                                                   const IndexQuery& query,
                                                   const PageOptions& page) {
  const Keys keys(name);
  absl::Status valid = CheckPage(keys, page);
  valid.Update(client::CheckUtf8("the index name", index));
  valid.Update(client::CheckUtf8("the page token", page.page_token));
  // A request without an index would return all records.
  if (index.empty())
    valid.Update(absl::NotFoundError("index \"\" of " + keys.Describe() + " does not exist"));
  auto encode = [&valid](const tuple::Element& value) -> std::string {
    if (std::optional<nlohmann::json> scalar = ScalarOf(value)) return scalar->dump();
    valid.Update(absl::InvalidArgumentError(
        absl::StrCat("the index value ", tuple::ToText({value}),
                     " is not null, a string of UTF-8, a boolean or a finite 64-bit number")));
    return "";
  };
  v1::FindRecordsRequest request;
  for (const tuple::Element& value : query.values) request.add_values(encode(value));
  if (query.start) request.set_from(encode(*query.start));
  if (query.end) request.set_to(encode(*query.end));
  if (!valid.ok()) return valid;
  request.set_name(name);
  request.set_index(std::string(index));
  request.set_limit(static_cast<uint32_t>(page.limit));
  request.set_reverse(page.reverse);
  request.set_page_token(page.page_token);
  return request;
}

// `transaction` may be null. With `warn`, a new need for a repair is printed.
absl::StatusOr<CheckedRecordPage> FindPage(Client* client, Transaction* transaction,
                                           absl::StatusOr<v1::FindRecordsRequest> request,
                                           bool warn) {
  auto impl = request.ok() ? client::ClientImpl::Of(client) : request.status();
  if (!impl.ok()) return impl.status();
  const Keys keys(request->name());
  client::KnownCollections& known = (*impl)->collections();
  *request->mutable_fields() = known.Declared(keys.name())[request->index()].fields();
  CheckedRecordPage page;
  for (const uint32_t limit = request->limit();;) {
    auto response = client::CallRecipeIn<kv::FindRecords>(*impl, transaction, *request);
    if (!response.ok()) return response.status();
    for (v1::FindRecordsResponse::Record& record : *response->mutable_records())
      page.records.push_back({record.id(), std::move(*record.mutable_json())});
    page.next_page_token = response->next_page_token();
    page.needs_repair |= response->needs_repair();
    if (!response->truncated() || page.records.size() >= limit) break;
    request->set_page_token(page.next_page_token);
    request->set_limit(limit - static_cast<uint32_t>(page.records.size()));
    // A transaction has its own timestamp.
    if (transaction == nullptr) request->set_timestamp(response->timestamp());
  }
  if (warn && known.NoteNeedsRepair(keys.name(), page.needs_repair))
    std::cerr << "kvd: warning: " + keys.RepairWarning() + "\n";
  return page;
}

}  // namespace
}  // namespace collection

absl::StatusOr<RecordPage> Collection::Scan(const PageOptions& page) const {
  const collection::Keys keys(name_);
  if (absl::Status valid = collection::CheckPage(keys, page); !valid.ok()) return valid;
  const KeyRange range = keys.records();
  auto rows = client_->ScanPage(
      {.start = range.start, .end = range.end, .limit = page.limit, .reverse = page.reverse},
      page.page_token);
  if (!rows.ok()) return rows.status();
  RecordPage result{.next_page_token = rows->next_page_token};
  for (auto& [key, value] : rows->rows)
    result.records.push_back({keys.SuffixOf(key), std::move(value.bytes)});
  return result;
}

absl::StatusOr<RecordPage> Collection::ScanIn(Transaction& transaction,
                                              const PageOptions& page) const {
  const collection::Keys keys(name_);
  if (absl::Status valid = collection::CheckPage(keys, page); !valid.ok()) return valid;
  auto rest = NarrowScanRange(keys.records(), "", page.page_token, page.reverse);
  if (!rest.ok()) return rest.status();
  auto rows = page.reverse ? transaction.ScanReverse(rest->start, rest->end, page.limit)
                           : transaction.Scan(rest->start, rest->end, page.limit);
  if (!rows.ok()) return rows.status();
  RecordPage result;
  if (rows->size() == page.limit)
    result.next_page_token = PageTokenAfter(rows->back().first, page.reverse);
  for (auto& [key, json] : *rows) result.records.push_back({keys.SuffixOf(key), std::move(json)});
  return result;
}

absl::StatusOr<RecordPage> Collection::Find(std::string_view index, const IndexQuery& query,
                                            const PageOptions& page) const {
  return collection::FindPage(client_, nullptr, collection::FindRequest(name_, index, query, page),
                              /*warn=*/true);
}

absl::StatusOr<RecordPage> Collection::FindIn(Transaction& transaction, std::string_view index,
                                              const IndexQuery& query,
                                              const PageOptions& page) const {
  return collection::FindPage(client_, &transaction,
                              collection::FindRequest(name_, index, query, page), /*warn=*/true);
}

absl::StatusOr<CheckedRecordPage> Collection::FindChecked(std::string_view index,
                                                          const IndexQuery& query,
                                                          const PageOptions& page) const {
  return collection::FindPage(client_, nullptr, collection::FindRequest(name_, index, query, page),
                              /*warn=*/false);
}

absl::StatusOr<CheckedRecordPage> Collection::FindCheckedIn(Transaction& transaction,
                                                            std::string_view index,
                                                            const IndexQuery& query,
                                                            const PageOptions& page) const {
  return collection::FindPage(client_, &transaction,
                              collection::FindRequest(name_, index, query, page), /*warn=*/false);
}

}  // namespace kvd
