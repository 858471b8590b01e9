// The records of kvctl export and import, a line each. Pure functions.
//
//   json   {"key": ..., "value": ..., "expires_at": "2030-01-31T12:00:00.000Z"}
//          with key_base64 or value_base64 for bytes that are no UTF-8. The first record of an
//          export has its ExportNote too, as "export".
//   raw    KEY TAB VALUE, or KEY TAB VALUE TAB \@2030-01-31T12:00:00.000Z
//          escaped as by Escape (format.h), which makes no \@.
//
// A record without expires_at never expires.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "absl/status/statusor.h"

namespace kvd::kvctl {

enum class RecordFormat { kJson, kRaw };

struct TransferRecord {
  std::string key;
  std::string value;
  uint64_t expires_ms = 0;         // milliseconds since the Unix epoch; 0: never
  std::string ignored_field = {};  // of a parsed JSON line; empty: it has only the fields above
};

// The values of a table's keys (proto/types/table_descriptor.h).
struct ExportedTable {
  std::string descriptor;
  std::string types;  // empty: unknown
};

// Lets an interrupted export resume, and an import restore the columns of tables.
struct ExportNote {
  uint64_t timestamp = 0;                       // all records are as of it
  std::string prefix;                           // of all keys
  std::map<std::string, ExportedTable> tables;  // of the rows, by prefix
};

// Without the line's end. A note needs kJson.
std::string RecordText(RecordFormat format, const TransferRecord& record,
                       const ExportNote* note = nullptr);
// INVALID_ARGUMENT says what the line is not.
absl::StatusOr<TransferRecord> ParseRecord(RecordFormat format, const std::string& line);

// {"export": {...}}
std::string NoteText(const ExportNote& note);
// Of NoteText, or of an export's first record. Nothing if there is none.
std::optional<ExportNote> ParseNote(const std::string& line);

}  // namespace kvd::kvctl
