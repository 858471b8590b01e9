#include "client/kvctl/text/transfer_record.h"

#include <google/protobuf/struct.pb.h>
#include <google/protobuf/util/json_util.h>

#include <algorithm>
#include <string_view>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "client/kvctl/text/format.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::kvctl {
namespace {

using google::protobuf::Struct;

constexpr std::string_view kExpiryMark = "\t\\@";

std::string MomentText(uint64_t millis) {
  return absl::FormatTime("%Y-%m-%dT%H:%M:%E3SZ",
                          absl::FromUnixMillis(static_cast<int64_t>(millis)), absl::UTCTimeZone());
}

absl::StatusOr<uint64_t> ParseMoment(std::string_view text) {
  absl::Time time;
  std::string error;
  bool parsed = absl::ParseTime(absl::RFC3339_full, ToAbsl(text), &time, &error);
  // 0 would mean that it never expires.
  if (parsed && time > absl::UnixEpoch()) return static_cast<uint64_t>(absl::ToUnixMillis(time));
  return absl::InvalidArgumentError(absl::StrCat(
      "the expiry ", Escape(text), " is not a valid time, such as 2030-01-31T12:00:00Z"));
}

std::optional<Struct> ParseObject(const std::string& line) {
  Struct object;
  if (!google::protobuf::util::JsonStringToMessage(line, &object).ok()) return std::nullopt;
  return object;
}

// NAME, or NAME_base64.
std::optional<std::string> BytesField(const Struct& object, const std::string& name) {
  auto it = object.fields().find(name);
  if (it != object.fields().end() && it->second.has_string_value())
    return it->second.string_value();
  it = object.fields().find(name + "_base64");
  std::string bytes;
  if (it == object.fields().end() || !absl::Base64Unescape(it->second.string_value(), &bytes))
    return std::nullopt;
  return bytes;
}

absl::StatusOr<TransferRecord> ParseJson(const std::string& line) {
  auto object = ParseObject(line);
  auto key = object ? BytesField(*object, "key") : std::nullopt;
  auto value = object ? BytesField(*object, "value") : std::nullopt;
  if (!key || !value) {
    std::string why = !object ? "" : absl::StrCat(": ", key ? "value" : "key", " is not a string");
    return absl::InvalidArgumentError("not a JSON object with key and value" + why);
  }
  TransferRecord record{*std::move(key), *std::move(value)};
  for (const auto& [name, unused] : object->fields()) {
    constexpr std::string_view kKnown[] = {"key",          "key_base64", "value",
                                           "value_base64", "expires_at", "export"};
    if (std::ranges::count(kKnown, name) == 0)
      record.ignored_field = std::max(record.ignored_field, name);
  }
  auto expiry = object->fields().find("expires_at");
  if (expiry == object->fields().end()) return record;
  auto moment = ParseMoment(expiry->second.string_value());
  if (!moment.ok()) return moment.status();
  record.expires_ms = *moment;
  return record;
}

// The first escape in a text that can't be unescaped.
std::string WrongEscape(std::string_view text) {
  for (size_t at = text.find('\\'); at != std::string_view::npos; at = text.find('\\', at)) {
    size_t size = text.substr(at, 2) == "\\x" ? 4 : 2;
    if (!Unescape(text.substr(at, size))) return std::string(text.substr(at, size));
    at += size;
  }
  return "";
}

absl::StatusOr<TransferRecord> ParseRaw(std::string_view line) {
  size_t tab = line.find('\t');
  if (tab == std::string_view::npos) return absl::InvalidArgumentError("not a KEY TAB VALUE line");
  TransferRecord record;
  size_t mark = line.rfind(kExpiryMark);
  if (mark != std::string_view::npos && mark > tab) {
    auto moment = ParseMoment(line.substr(mark + kExpiryMark.size()));
    if (!moment.ok()) return moment.status();
    record.expires_ms = *moment;
    line = line.substr(0, mark);
  }
  auto key = Unescape(line.substr(0, tab));
  auto value = Unescape(line.substr(tab + 1));
  if (!key || !value) {
    return absl::InvalidArgumentError(
        absl::StrCat("not a KEY TAB VALUE line: ", WrongEscape(line),
                     " is not a valid escape; a backslash is written as \\\\, a tab as \\t, a line "
                     "feed as \\n, any byte as \\xNN"));
  }
  record.key = *std::move(key);
  record.value = *std::move(value);
  return record;
}

std::string NoteField(const ExportNote& note) {
  std::string tables;
  for (const auto& [prefix, table] : note.tables) {
    absl::StrAppend(&tables, tables.empty() ? ", \"tables\": [{" : ", {",
                    JsonBytes("prefix", prefix), ", ", JsonBytes("descriptor", table.descriptor),
                    table.types.empty() ? "" : ", " + JsonBytes("types", table.types), "}");
  }
  return absl::StrCat("\"export\": {\"timestamp\": \"", note.timestamp, "\", ",
                      JsonBytes("prefix", note.prefix), tables, tables.empty() ? "}" : "]}");
}

}  // namespace

std::string RecordText(RecordFormat format, const TransferRecord& record, const ExportNote* note) {
  if (format == RecordFormat::kRaw) {
    std::string line = absl::StrCat(Escape(record.key), "\t", Escape(record.value));
    if (record.expires_ms != 0)
      absl::StrAppend(&line, ToAbsl(kExpiryMark), MomentText(record.expires_ms));
    return line;
  }
  std::string line =
      absl::StrCat("{", JsonBytes("key", record.key), ", ", JsonBytes("value", record.value));
  if (record.expires_ms != 0)
    absl::StrAppend(&line, ", \"expires_at\": \"", MomentText(record.expires_ms), "\"");
  if (note != nullptr) absl::StrAppend(&line, ", ", NoteField(*note));
  return line + "}";
}

absl::StatusOr<TransferRecord> ParseRecord(RecordFormat format, const std::string& line) {
  return format == RecordFormat::kJson ? ParseJson(line) : ParseRaw(line);
}

std::string NoteText(const ExportNote& note) { return "{" + NoteField(note) + "}"; }

std::optional<ExportNote> ParseNote(const std::string& line) {
  auto object = ParseObject(line);
  if (!object) return std::nullopt;
  auto it = object->fields().find("export");
  if (it == object->fields().end() || !it->second.has_struct_value()) return std::nullopt;
  const Struct& fields = it->second.struct_value();
  auto timestamp = BytesField(fields, "timestamp");
  auto prefix = BytesField(fields, "prefix");
  ExportNote note;
  if (!timestamp || !prefix || !absl::SimpleAtoi(*timestamp, &note.timestamp)) return std::nullopt;
  note.prefix = *std::move(prefix);
  auto tables = fields.fields().find("tables");
  if (tables == fields.fields().end()) return note;
  for (const auto& table : tables->second.list_value().values()) {
    auto of = BytesField(table.struct_value(), "prefix");
    auto descriptor = BytesField(table.struct_value(), "descriptor");
    auto types = BytesField(table.struct_value(), "types");
    if (of && descriptor) note.tables[*of] = {*descriptor, types.value_or("")};
  }
  return note;
}

}  // namespace kvd::kvctl
