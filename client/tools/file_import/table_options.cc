#include "client/tools/file_import/table_options.h"

#include <algorithm>
#include <optional>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/tools/tables/descriptors.h"
#include "proto/foundation/encoding/csv.h"
#include "proto/foundation/encoding/names.h"

namespace kvd::files {
namespace {

using Options = std::map<std::string, std::string>;

const char* YesOrNo(bool choice) { return choice ? "yes" : "no"; }

// Only those that change the cells without an error if they are forgotten.
Options ReaderOptions(const Hints& hints) {
  Options options;
  for (const auto& [name, choice] :
       {std::pair("--trim", hints.trim), std::pair("--quotes", hints.quotes),
        std::pair("--backslashes", hints.backslashes), std::pair("--comments", hints.comments)}) {
    if (choice) options[name] = YesOrNo(*choice);
  }
  if (!hints.encoding.empty()) options["--encoding"] = hints.encoding;
  if (!hints.records.empty()) options["--records"] = hints.records;
  return options;
}

// The first key of the prefix; empty if there is none, or if it belongs to a table below.
absl::StatusOr<std::string> FirstOwnKey(Client* client, const TableCatalog& catalog,
                                        const std::string& prefix) {
  auto scanner =
      client->Scan({.start = prefix, .end = PrefixEnd(prefix), .limit = 1, .keys_only = true});
  if (!scanner->Next()) {
    if (!scanner->status().ok()) return scanner->status();
    return std::string();
  }
  const auto* table = FindTable(catalog, scanner->key());
  return table != nullptr && table->first == prefix ? scanner->key() : std::string();
}

// `first`: a key of the table, which keeps its rows. `stored`: the table's key, if it is known.
void RecallKey(const std::vector<std::string>& stored, const std::string& first, bool is_off,
               LoadOptions* load) {
  const bool is_numbered = tables::FilePrefixLength(first) > load->prefix.size();
  const std::string advice = stored.empty() ? "" : "--key " + ShellArgument(JoinCsv(stored));
  if (load->key.empty() && !stored.empty() && !is_off) {
    load->key = stored;
    return load->note("using the key of the table's first import: " + advice);
  }
  const bool differs = !stored.empty() ? !std::ranges::equal(stored, load->key, EqualsInAnyCase)
                                       : is_numbered != load->key.empty();
  if (!differs || is_off) return;
  load->note(absl::StrCat("warning: the table has keys such as ", Readable(first, 200),
                          ", so a row that it already has is stored a second time: import ",
                          !advice.empty() ? "with " + advice
                          : is_numbered
                              ? "without --key, or with --replace to delete all earlier rows"
                              : "with the --key of its first import"));
}

}  // namespace

absl::Status RecallTableOptions(Client* client, Hints* hints, LoadOptions* load) {
  const bool key_is_off = load->key == std::vector<std::string>{""};
  if (key_is_off) load->key.clear();
  load->cells.key = load->key;
  load->cells.reader = ReaderOptions(*hints);
  auto catalog = tables::ReadCatalog(client, PrefixRange(load->prefix));
  auto first = catalog.ok() ? FirstOwnKey(client, *catalog, load->prefix) : catalog.status();
  if (absl::IsPermissionDenied(first.status())) return absl::OkStatus();
  if (!first.ok() || first->empty()) return first.status();
  const TableDescriptor& table = catalog->at(load->prefix);
  auto stored = tables::DecodeRules(table.rules);
  if (!stored.ok() || table.layout.format == "text") return stored.status();
  // With a key, --replace deletes all rows, which the user has not asked for.
  if (!load->replace) RecallKey(stored->key, *first, key_is_off, load);
  for (const auto& [name, value] : stored->reader) {
    if (!load->cells.reader.emplace(name, value).second) continue;
    if (name == "--trim") {
      hints->trim = value == "yes";
      load->note("using the option of the table's first import: --trim " + value);
    } else if (name == "--encoding") {
      hints->legacy_encoding = value;
    } else {
      load->expected_reader[name] = value;
    }
  }
  return absl::OkStatus();
}

std::vector<std::string> ReaderWarnings(const LoadOptions& load, const Shape& shape) {
  Options guessed;
  if (shape.kind == Shape::Kind::kTable) {
    guessed = {{"--quotes", YesOrNo(shape.dialect.quotes)},
               {"--backslashes", YesOrNo(shape.dialect.backslashes)},
               {"--comments", YesOrNo(shape.comments)}};
  } else if (!shape.notes.empty()) {
    guessed["--records"] = "";
  }
  std::vector<std::string> warnings;
  for (const auto& [name, value] : load.expected_reader) {
    if (!guessed.contains(name) || guessed[name] == value) continue;
    warnings.push_back(
        absl::StrCat("warning: the table's first import had ", name, " ", ShellArgument(value),
                     ", and this file is read differently: pass ", name, " to choose"));
  }
  return warnings;
}

}  // namespace kvd::files
