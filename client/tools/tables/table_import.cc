#include "client/tools/tables/table_import.h"

#include <algorithm>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "client/tools/types/column_alignment.h"
#include "client/tools/types/declarations.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::tables {
namespace {

absl::Status OtherLayoutError(const TableLayout& layout, const std::string& prefix,
                              const TableLayout& present) {
  bool reordered = layout.format == present.format &&
                   std::ranges::is_permutation(layout.columns, present.columns);
  std::string remedy =
      reordered ? absl::StrCat("import it with a --prefix below this one, such as ",
                               Printable(prefix + "2/"), "; a query of ", Printable(prefix),
                               " then reads both, and matches their columns by name")
                : "use another --prefix or delete this one; --format sets the file's format, and "
                  "--columns renames its columns by position (add --header yes if it has a header)";
  if (layout.format == "csv" && present.format == "csv")
    remedy += "; --add-columns matches the columns by name, and adds new ones to the table";
  return absl::InvalidArgumentError(absl::StrCat("it is ", Describe(layout), ", but ",
                                                 Printable(prefix), " holds ", Describe(present),
                                                 ": ", remedy));
}

absl::Status CheckDelimiter(const ImportRules& rules, const TableLayout& layout) {
  return layout.format == "csv" ? rules.CheckDelimiter(layout.delimiter) : absl::OkStatus();
}

std::string ImportOperation(const std::string& file) {
  return "import of " + Printable(file, /*bytes_max=*/200);
}

}  // namespace

size_t FilePrefixLength(const std::string& key) {
  constexpr size_t kDigits = 10;
  if (key.size() <= kDigits || key[key.size() - kDigits - 1] != '/') return 0;
  return std::all_of(key.end() - kDigits, key.end(), absl::ascii_isdigit) ? key.size() - kDigits
                                                                          : 0;
}

absl::Status TableImport::Update(const std::string& prefix, const DescriptorChange& change) {
  return edits_ != nullptr ? edits_->Update(prefix, change)
                           : UpdateDescriptor(client_, prefix, change);
}

absl::StatusOr<bool> TableImport::HasOtherKeys(const KeyRange& range,
                                               const std::optional<KeyRange>& replaced) const {
  for (const KeyRange& kept : edits_ != nullptr ? edits_->Kept(range) : std::vector{range}) {
    auto has = HasKeysOutside(client_, kept, replaced);
    if (!has.ok() || *has) return has;
  }
  return false;
}

absl::StatusOr<std::vector<std::string>> TableImport::AddColumns(
    const std::vector<std::string>& wanted) {
  auto table = ReadDescriptor(client_, prefix_);
  if (!table.ok()) return table.status();
  if (!*table || (*table)->layout.format != "csv") return wanted;
  const TableLayout before = (*table)->layout;
  TableLayout layout = before;
  layout.columns = UniteColumns(before.columns, wanted);
  if (layout == before) return layout.columns;
  absl::Status status = Update(prefix_, [&](std::optional<TableDescriptor> now) {
    extended_.reset();
    if (now && now->layout == before) extended_ = WithColumns(*now, layout);
    return extended_ ? extended_ : now;
  });
  if (!status.ok()) return status;
  if (extended_) return layout.columns;
  return absl::AbortedError(
      absl::StrCat("another writer has changed the table ", Printable(prefix_), " meanwhile"));
}

absl::Status TableImport::BeginFile(const std::string& name, const TableLayout& layout,
                                    const std::optional<KeyRange>& replaced) {
  std::string operation = ImportOperation(name);
  if (!layout_) {
    operation_ = operation;
    return BeginTable(layout, replaced);
  }
  if (!HasSameColumns(layout, layout_)) return OtherLayoutError(layout, prefix_, layout_);
  if (absl::Status fits = CheckDelimiter(rules_, layout); !fits.ok()) return fits;
  if (marked_) {
    absl::Status moved = Update(prefix_, [&](std::optional<TableDescriptor> now) {
      if (!now) now = {layout_, {}};
      now->pending.erase(operation_);
      marked_before_ = !now->pending.insert(operation).second;
      return now;
    });
    if (!moved.ok()) return moved;
  }
  operation_ = operation;
  return absl::OkStatus();
}

absl::Status TableImport::BeginTable(const TableLayout& layout,
                                     const std::optional<KeyRange>& replaced) {
  auto catalog = ReadCatalog(client_, PrefixRange(prefix_));
  if (!catalog.ok()) return catalog.status();
  catalog_ = *std::move(catalog);
  if (extended_) catalog_[prefix_] = *extended_;
  auto keeps_rows = KeepsRows(replaced);
  if (!keeps_rows.ok()) return keeps_rows.status();
  const auto* table = FindTable(catalog_, prefix_);
  TableLayout present = LayoutAt(catalog_, prefix_);
  bool joins = *keeps_rows && present;
  // JSON and text put no column names over the keys that are already there.
  if (joins ? !HasSameColumns(layout, present) : *keeps_rows && layout.format == "csv")
    return OtherLayoutError(layout, prefix_, present);
  TableLayout chosen = joins ? present : layout;
  // Like the types, the rules outlive the table's rows.
  if (table != nullptr && HasSameColumns(layout, table->second.layout) &&
      (layout.format == "csv" || (layout.format == "json" && (joins || replaced)))) {
    auto stored = DecodeRules(table->second.rules);
    if (!stored.ok()) return stored.status();
    rules_ = InheritRules(*stored, rules_.all);
    if (absl::Status fits = CheckDelimiter(rules_, layout); !fits.ok()) return fits;
  } else if (table != nullptr && table->first == prefix_ && layout.format != "text") {
    // Options of a later version cannot be named.
    const auto stored = DecodeRules(table->second.rules);
    const ImportRules lost = InheritRules(stored.value_or(CellRules()), rules_.all);
    rules_.forgotten = DescribeRules(EncodeRules(lost.inherited));
  }
  stored_rules_ = joins ? table->second.rules : EncodeRules(rules_.all);
  bool marks = !joins || replaced || (table->first == prefix_ && !table->second.pending.empty());
  auto types = PlanTypes(marks ? prefix_ : table->first, chosen, *keeps_rows, replaced.has_value());
  absl::Status status = types.status();
  if (status.ok() && marks) {
    status = Mark(chosen, *types, *keeps_rows);
  } else if (status.ok() && edits_ != nullptr) {
    // The commit verifies that the table still has this layout.
    status = edits_->Update(table->first, [](auto now) { return now; });
  }
  if (!status.ok()) return status;
  layout_ = chosen;
  if (own_types_) status = own_types_->Begin();
  return status.ok() ? RemoveEmptyTables(replaced) : status;
}

absl::StatusOr<std::vector<ColumnType>> TableImport::PlanTypes(const std::string& owner,
                                                               const TableLayout& layout,
                                                               bool keeps_rows, bool replaces) {
  auto declarations = MatchColumns(layout, declarations_);
  if (!declarations.ok()) return declarations.status();
  declarations_ = *std::move(declarations);
  if (layout.format == "text") return std::vector<ColumnType>();
  TableTypes::Options options{owner, {layout, {}}, declarations_, keeps_rows};
  // All JSON has the same layout, so a descriptor without rows may be that of unrelated data.
  const auto* table = FindTable(catalog_, prefix_);
  if (table != nullptr && HasSameColumns(layout, table->second.layout) &&
      (keeps_rows || replaces || layout.format == "csv"))
    options.table.types = table->second.types;
  if (owner == prefix_) options.still_keeps_rows = [this] { return KeepsRows(std::nullopt); };
  own_types_.emplace(client_, edits_, std::move(options));
  // Later files may replace the remaining rows before the commit.
  if (edits_ != nullptr && replaces) return std::vector<ColumnType>();
  return own_types_->InitialTypes();
}

absl::Status TableImport::Mark(const TableLayout& layout, const std::vector<ColumnType>& types,
                               bool keeps_rows) {
  auto read = catalog_.find(prefix_);
  absl::Status status = Update(prefix_, [&](std::optional<TableDescriptor> now) {
    // Types that have changed since they were read cover the rows of a concurrent import.
    bool newer = now && now->layout == layout &&
                 (read == catalog_.end() || read->second.types != now->types);
    if (!now || !keeps_rows) now = {layout, {}, newer ? now->types : types, stored_rules_};
    now->layout = layout;
    marked_before_ = !now->pending.insert(operation_).second;
    return now;
  });
  marked_ = status.ok();
  return status;
}

// Rows of tables below the prefix don't count: they have descriptors of their own.
absl::StatusOr<bool> TableImport::KeepsRows(const std::optional<KeyRange>& replaced) const {
  for (const TablePart& part : SplitByTable(catalog_, PrefixRange(prefix_))) {
    if (IsBelow(part.prefix)) continue;
    auto has = HasOtherKeys(part.range, replaced);
    if (!has.ok() || *has) return has;
  }
  return false;
}

// A range delete leaves descriptors behind, and the new rows may fall under one of them.
absl::Status TableImport::RemoveEmptyTables(const std::optional<KeyRange>& replaced) {
  if (catalog_.empty() || !IsBelow(catalog_.rbegin()->first)) return absl::OkStatus();
  auto in_use = HasOtherKeys(PrefixRange(prefix_), replaced);
  if (!in_use.ok()) return in_use.status();
  for (const auto& [prefix, descriptor] : TableCatalog(catalog_)) {
    // An incomplete table may be about to get its first row.
    if (!IsBelow(prefix) || (*in_use && !descriptor.pending.empty())) continue;
    // Removing the descriptor of a table with this layout would change nothing.
    if (*in_use && descriptor.layout == layout_) continue;
    auto has = HasOtherKeys(PrefixRange(prefix), std::nullopt);
    absl::Status status = has.ok() && !*has ? RemoveTable(prefix) : has.status();
    if (!status.ok()) return status;
  }
  return absl::OkStatus();
}

absl::StatusOr<uint64_t> TableImport::DeleteRows(const KeyRange& range) {
  std::vector<std::string> tables;
  for (const auto& [prefix, descriptor] : catalog_) {
    if (IsBelow(prefix) && range.Contains(PrefixRange(prefix))) tables.push_back(prefix);
  }
  for (const std::string& prefix : tables) {
    absl::Status marked = Update(prefix, [this](std::optional<TableDescriptor> now) {
      if (now) now->pending.insert(operation_);
      return now;
    });
    if (!marked.ok()) return marked;
  }
  uint64_t deleted = 0;
  // The prefix may be one of the descriptors' own keys.
  for (const KeyRange& rows : Without(range, DescriptorKeys({}))) {
    if (edits_ != nullptr) {
      edits_->Replace(rows);
      continue;
    }
    auto result = client_->DeleteRange(rows.start, rows.end);
    if (!result.ok()) return result.status();
    deleted += result->deleted;
  }
  for (const std::string& prefix : tables) {
    if (absl::Status removed = RemoveTable(prefix); !removed.ok()) return removed;
  }
  return deleted;
}

absl::Status TableImport::RemoveTable(const std::string& prefix) {
  catalog_.erase(prefix);
  return Update(prefix, [](const auto&) { return std::nullopt; });
}

const TableCatalog::value_type* TableImport::TableBelow(const std::string& key) const {
  if (catalog_.empty() || !IsBelow(catalog_.rbegin()->first)) return nullptr;
  const auto* table = FindTable(catalog_, key);
  return table != nullptr && IsBelow(table->first) ? table : nullptr;
}

absl::StatusOr<char> TableImport::DelimiterAt(const std::string& key) const {
  const auto* table = TableBelow(key);
  if (table == nullptr) return layout_.delimiter;
  if (HasSameColumns(layout_, table->second.layout)) return table->second.layout.delimiter;
  return absl::InvalidArgumentError(
      absl::StrCat("the key ", Printable(key), " is in the table ", Printable(table->first),
                   ", which holds ", Describe(table->second.layout), ", not ", Describe(layout_)));
}

std::vector<ColumnType> TableImport::KnownTypes() const {
  if (!own_types_) return {};
  return own_types_->InitialTypes().value_or(std::vector<ColumnType>());
}

absl::Status TableImport::AddRow(const std::string& key, const TypedRow& row, std::string* fault) {
  if (!own_types_) return absl::OkStatus();
  const auto* table = TableBelow(key);
  if (table == nullptr) return own_types_->Add(row, fault);
  auto types = types_below_.find(table->first);
  if (types == types_below_.end()) {
    TableTypes::Options options{table->first, table->second, declarations_};
    types = types_below_.try_emplace(table->first, client_, edits_, std::move(options)).first;
    if (absl::Status begun = types->second.Begin(); !begun.ok()) return begun;
  }
  return types->second.Add(row, fault);
}

absl::Status TableImport::PreviewTypes() {
  absl::Status status = own_types_ ? own_types_->Preview() : absl::OkStatus();
  for (auto& [prefix, types] : types_below_) status.Update(types.Preview());
  return status;
}

std::vector<std::string> TableImport::TypeNotes(const std::vector<std::string>& key) const {
  if (!own_types_) return {};
  std::vector<std::string> notes = own_types_->Notes();
  std::ranges::move(own_types_->KeyWarnings(key), std::back_inserter(notes));
  if (!own_types_->types().empty())
    notes.insert(notes.begin(), "types: " + DescribeTypes(own_types_->types()));
  for (const auto& [prefix, types] : types_below_) {
    for (const std::string& note : types.Notes())
      notes.push_back(absl::StrCat(Printable(prefix), ": ", note));
  }
  return notes;
}

absl::Status TableImport::RemoveMark(const std::string& name) {
  absl::Status status = Update(prefix_, [&name](std::optional<TableDescriptor> now) {
    if (now) now->pending.erase(ImportOperation(name));
    return now;
  });
  // A user who may not change the descriptor can still replace a file.
  return absl::IsPermissionDenied(status) ? absl::OkStatus() : status;
}

absl::Status TableImport::Finish(bool file_is_stored) {
  absl::Status typed = own_types_ && layout_ ? own_types_->Finish() : absl::OkStatus();
  for (auto& [prefix, types] : types_below_) typed.Update(types.Finish());
  if (!typed.ok()) return typed;
  if (!marked_ || (marked_before_ && !file_is_stored)) return absl::OkStatus();
  auto unmark = [this](std::optional<TableDescriptor> now) {
    if (!now) now = {layout_, {}};
    now->pending.erase(operation_);
    return now;
  };
  if (edits_ != nullptr) return edits_->Update(prefix_, unmark);
  return CompleteDescriptor(client_, prefix_, operation_, layout_, unmark);
}

absl::StatusOr<std::optional<std::string>> TableImport::FindKeyedRow() const {
  auto catalog = ReadCatalog(client_, PrefixRange(prefix_));
  if (!catalog.ok()) return catalog.status();
  for (const TablePart& part : SplitByTable(*catalog, PrefixRange(prefix_))) {
    // One scan for each file.
    for (KeyRange rest = part.range; !IsBelow(part.prefix) && !rest.Empty();) {
      auto scanner =
          client_->Scan({.start = rest.start, .end = rest.end, .limit = 1, .keys_only = true});
      if (!scanner->Next()) {
        if (!scanner->status().ok()) return scanner->status();
        break;
      }
      size_t file = FilePrefixLength(scanner->key());
      if (file <= prefix_.size()) return scanner->key();
      rest.start = PrefixEnd(scanner->key().substr(0, file));
    }
  }
  return std::nullopt;
}

}  // namespace kvd::tables
