#include "proto/collection/record.h"

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "proto/collection/entry_tuple.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/types/error.h"

namespace kvd::collections {
namespace {

constexpr size_t kEntryBytesMax = 3'072;

absl::Status WithDetailOf(const absl::Status& typed, absl::Status error) {
  typed.ForEachPayload(
      [&](absl::string_view url, const absl::Cord& detail) { error.SetPayload(url, detail); });
  return error;
}

}  // namespace

const JsonValue* FindField(const JsonValue* value, const std::string& path) {
  for (absl::string_view name : absl::StrSplit(path, '.')) {
    if (value == nullptr || value->is_array()) break;
    value = value->Member(FromAbsl(name));
  }
  return value;
}

Record::Record(std::string_view id, std::string_view json) : id_(id), json_(Parse(json)) {}

absl::StatusOr<Json> Record::Parse(std::string_view json) const {
  if (absl::Status valid = CheckId(id_); !valid.ok()) return valid;
  if (json.size() > kRecordBytesMax) return TooLarge("it", json.size(), kRecordBytesMax);
  absl::StatusOr<Json> parsed = Json::Parse(json);
  if (parsed.ok() && !parsed->root().is_object()) return Invalid("it is not a JSON object");
  if (parsed.ok()) return parsed;
  if (json.starts_with("\xef\xbb\xbf") || json.find('\0') != json.npos)
    return Invalid("it has a byte order mark or a zero byte");
  return Invalid(std::string(parsed.status().message()));
}

absl::Status Record::Invalid(const std::string& reason) const {
  return absl::InvalidArgumentError(
      absl::StrCat("record ", Printable(id_), " is invalid: ", reason));
}

absl::Status Record::TooLarge(const std::string& subject, size_t bytes, size_t limit) const {
  return WithDetailOf(
      LimitError("json", limit, bytes, "bytes"),
      Invalid(absl::StrCat(subject, " has ", bytes, " bytes, the limit is ", limit)));
}

absl::StatusOr<std::string> Record::EntryIn(const Keys& keys, const NamedIndex& named) const {
  if (!json_.ok()) return json_.status();
  const auto& [name, index] = named;
  std::string entry = keys.Entry("");
  PackString(name, &entry);
  bool unique = index.unique;
  for (const std::string& field : index.fields) {
    const JsonValue* value = FindField(&root(), field);
    if (value == nullptr || value->is_null()) {
      entry.push_back(kPackedNull);
      unique = false;
    } else if (value->is_array() || value->is_object()) {
      return Invalid(absl::StrCat("the field ", Printable(field), " of index ", Printable(name),
                                  " is an array or an object, or lies in an array"));
    } else {
      PackScalar(*value, &entry);
    }
  }
  if (!unique) PackString(id_, &entry);
  const size_t bytes = keys.SuffixOf(entry).size();
  if (bytes <= kEntryBytesMax) return entry;
  return TooLarge("its entry in index " + Printable(name), bytes, kEntryBytesMax);
}

absl::Status Record::UniqueViolation(const NamedIndex& named, std::string_view owner) const {
  const auto& [name, index] = named;
  absl::Status violation = absl::AlreadyExistsError(
      owner.empty() ? absl::StrCat("record ", Printable(id_),
                                   " collides with a stale entry of the unique index ",
                                   Printable(name), ": run kvctl collection repair")
                    : absl::StrCat("record ", Printable(id_), " violates the unique index ",
                                   Printable(name), ": record ", Printable(owner), " has the same ",
                                   absl::StrJoin(index.fields, ", ")));
  return WithDetailOf(ConflictError((name + '\0').append(owner), ""), std::move(violation));
}

}  // namespace kvd::collections
