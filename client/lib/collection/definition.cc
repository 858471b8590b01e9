#include "client/lib/collection/definition.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "nlohmann/json.hpp"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/utf8.h"

namespace kvd::collection {
namespace {

constexpr int kFormat = 1;
constexpr size_t kIndexNameBytesMax = 64;
constexpr size_t kFieldsMax = 8;

// Adds the members that `json` lacks, as null.
std::optional<IndexInfo> DecodeIndex(nlohmann::json& json) {
  if (!json.is_object() || !json["fields"].is_array() || !json["unique"].is_boolean())
    return std::nullopt;
  IndexOptions options{.unique = json["unique"].get<bool>()};
  for (const nlohmann::json& field : json["fields"]) {
    if (!field.is_string()) return std::nullopt;
    options.fields.push_back(field.get<std::string>());
  }
  using State = IndexInfo::State;
  for (State state : {State::kBuilding, State::kReady, State::kDropping}) {
    if (json["state"] == StateName(state)) return IndexInfo{options, state};
  }
  return std::nullopt;
}

std::optional<IndexMap> DecodeIndexes(const std::string& text) {
  auto json = nlohmann::json::parse(text, nullptr, /*allow_exceptions=*/false);
  if (!json.is_object() || json["format"] != kFormat || !json["indexes"].is_object())
    return std::nullopt;
  IndexMap indexes;
  for (const auto& member : json["indexes"].items()) {
    std::optional<IndexInfo> index = DecodeIndex(member.value());
    if (!index || !CheckIndex(member.key(), index->options).ok()) return std::nullopt;
    indexes[member.key()] = *std::move(index);
  }
  return indexes;
}

}  // namespace

absl::Status CheckIndex(std::string_view name, const IndexOptions& options) {
  auto allowed = [](char c) { return absl::ascii_isalnum(c) || c == '_' || c == '.' || c == '-'; };
  if (name.empty() || name.size() > kIndexNameBytesMax || !std::ranges::all_of(name, allowed)) {
    return absl::InvalidArgumentError(absl::StrCat("the index name ", Printable(name),
                                                   " must have 1 to ", kIndexNameBytesMax,
                                                   " letters, digits, '_', '.' or '-'"));
  }
  if (options.fields.empty() || options.fields.size() > kFieldsMax) {
    return absl::InvalidArgumentError(absl::StrCat("index ", Printable(name), " has ",
                                                   options.fields.size(),
                                                   " fields, it must have 1 to ", kFieldsMax));
  }
  for (const std::string& field : options.fields) {
    if (IsUtf8(field) && !absl::StrContains(absl::StrCat(".", field, "."), "..")) continue;
    return absl::InvalidArgumentError(
        absl::StrCat("the field ", Printable(field),
                     " must be non-empty member names in UTF-8, separated by dots"));
  }
  return absl::OkStatus();
}

const char* StateName(IndexInfo::State state) {
  if (state == IndexInfo::State::kReady) return "ready";
  return state == IndexInfo::State::kBuilding ? "building" : "dropping";
}

absl::StatusOr<Definition> ReadDefinition(Transaction& t, const Keys& keys) {
  if (absl::Status valid = keys.CheckName(); !valid.ok()) return valid;
  auto text = t.Get(keys.definition());
  if (!text.ok()) return text.status();
  if (!text->has_value()) return Definition();
  if (auto indexes = DecodeIndexes(**text)) return Definition{true, *std::move(indexes)};
  return absl::FailedPreconditionError(absl::StrCat(
      "key ", Printable(keys.definition()), " is not a valid collection definition of format ",
      kFormat, ": ", Printable(**text)));
}

absl::StatusOr<IndexMap> ReadStoredIndexes(Transaction& t, const Keys& keys) {
  auto definition = ReadDefinition(t, keys);
  if (!definition.ok()) return definition.status();
  if (definition->stored) return std::move(definition->indexes);
  return absl::NotFoundError(absl::StrCat(keys.Describe(), " does not exist: there is no key ",
                                          Printable(keys.definition())));
}

void WriteDefinition(Transaction& t, const Keys& keys, const IndexMap& indexes) {
  nlohmann::json json = {{"format", kFormat}, {"indexes", nlohmann::json::object()}};
  for (const auto& [name, index] : indexes) {
    json["indexes"][name] = {{"fields", index.options.fields},
                             {"unique", index.options.unique},
                             {"state", StateName(index.state)}};
  }
  t.Put(keys.definition(), json.dump());
}

}  // namespace kvd::collection
