#include "proto/collection/definition.h"

#include <algorithm>
#include <optional>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "proto/collection/json.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/utf8.h"

namespace kvd::collections {
namespace {

constexpr char kFormat[] = "1";
constexpr size_t kIndexNameBytesMax = 64;
constexpr size_t kFieldsMax = 8;

// A missing member counts as null.
const JsonValue& MemberOrNull(const JsonValue& object, std::string_view name) {
  static constexpr JsonValue kNull{.text = "null"};
  const JsonValue* member = object.Member(name);
  return member != nullptr ? *member : kNull;
}

std::optional<Index> DecodeIndex(const JsonValue& json) {
  const JsonValue& fields = MemberOrNull(json, "fields");
  const JsonValue& unique = MemberOrNull(json, "unique");
  const JsonValue& state = MemberOrNull(json, "state");
  if (!fields.is_array() || !unique.is_boolean() || !state.is_string()) return std::nullopt;
  Index index{.unique = unique.text == "true",
              .tracked = MemberOrNull(json, "tracked").text == "true"};
  for (const JsonValue* field : fields.Children()) {
    if (!field->is_string()) return std::nullopt;
    index.fields.push_back(Unquote(field->text));
  }
  for (IndexState known : {IndexState::kBuilding, IndexState::kReady, IndexState::kDropping}) {
    index.state = known;
    if (Unquote(state.text) == StateName(known)) return index;
  }
  return std::nullopt;
}

std::optional<Indexes> DecodeIndexes(std::string_view text) {
  const absl::StatusOr<Json> json = Json::Parse(text);
  if (!json.ok() || MemberOrNull(json->root(), "format").text != kFormat) return std::nullopt;
  const JsonValue& members = MemberOrNull(json->root(), "indexes");
  if (!members.is_object()) return std::nullopt;
  Indexes indexes;
  for (const JsonValue* member : members.Children()) {
    const std::string name = Unquote(member->quoted_name);
    std::optional<Index> index = DecodeIndex(*member);
    if (!index || !CheckIndex(name, *index).ok()) return std::nullopt;
    indexes[name] = *std::move(index);
  }
  return indexes;
}

}  // namespace

const char* StateName(IndexState state) {
  if (state == IndexState::kReady) return "ready";
  return state == IndexState::kBuilding ? "building" : "dropping";
}

absl::Status CheckIndex(std::string_view name, const Index& index) {
  auto allowed = [](unsigned char c) {
    return absl::ascii_isalnum(c) || c == '_' || c == '.' || c == '-';
  };
  if (name.empty() || name.size() > kIndexNameBytesMax || !std::ranges::all_of(name, allowed)) {
    return absl::InvalidArgumentError(absl::StrCat("the index name ", Printable(name),
                                                   " must have 1 to ", kIndexNameBytesMax,
                                                   " letters, digits, '_', '.' or '-'"));
  }
  if (index.fields.empty() || index.fields.size() > kFieldsMax) {
    return absl::InvalidArgumentError(absl::StrCat("index ", Printable(name), " has ",
                                                   index.fields.size(),
                                                   " fields, it must have 1 to ", kFieldsMax));
  }
  for (const std::string& field : index.fields) {
    if (IsUtf8(field) && !absl::StrContains(absl::StrCat(".", field, "."), "..")) continue;
    return absl::InvalidArgumentError(
        absl::StrCat("the field ", Printable(field),
                     " must be non-empty member names in UTF-8, separated by dots"));
  }
  return absl::OkStatus();
}

absl::StatusOr<Indexes> DecodeDefinition(const Keys& keys, std::string_view text) {
  if (std::optional<Indexes> indexes = DecodeIndexes(text)) return *std::move(indexes);
  return absl::FailedPreconditionError(absl::StrCat(
      "key ", Printable(keys.definition()), " is not a valid collection definition of format ",
      kFormat, ": ", Printable(text)));
}

std::string EncodeDefinition(const Indexes& indexes) {
  auto add_field = [](std::string* text, const std::string& field) { text->append(Quote(field)); };
  auto add_index = [&add_field](std::string* text, const NamedIndex& named) {
    const auto& [name, index] = named;
    absl::StrAppend(text, Quote(name), R"(:{"fields":[)",
                    absl::StrJoin(index.fields, ",", add_field), R"(],"state":")",
                    StateName(index.state), index.tracked ? R"(","tracked":true)" : "\"",
                    R"(,"unique":)", index.unique ? "true}" : "false}");
  };
  return absl::StrCat(R"({"format":)", kFormat, R"(,"indexes":{)",
                      absl::StrJoin(indexes, ",", add_index), "}}");
}

const NamedIndex* IndexOfEntry(const Keys& keys, const Indexes& indexes, std::string_view entry) {
  for (const NamedIndex& index : indexes) {
    if (keys.EntriesOf(index.first).Contains(entry)) return &index;
  }
  return nullptr;
}

}  // namespace kvd::collections
