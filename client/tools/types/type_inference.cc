#include "client/tools/types/type_inference.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/tools/types/declarations.h"
#include "mapreduce/sql/values/json.h"
#include "mapreduce/sql/values/text_form.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/names.h"

namespace kvd::tables {
namespace {

// With more values of other kinds, a note on the outliers of a column would not help.
constexpr uint64_t kOutliersMax = 1000;

size_t IndexOf(CellKind kind) { return static_cast<size_t>(kind); }

bool IsWidest(const std::string& type) { return type == "text" || type == "jsonb"; }

std::string PlaceOf(const TypedRow& row) {
  if (row.line == 0) return "key " + Readable(row.source, /*bytes_max=*/200);
  return absl::StrCat(ToAbsl(row.source), ":", row.line);
}

}  // namespace

TypeInference::TypeInference(const TableDescriptor& table, std::vector<ColumnType> declarations)
    : layout_(table.layout), declarations_(std::move(declarations)) {
  for (const ColumnType& column : table.types) {
    known_.insert(column.name);
    if (column.declared) declared_.push_back(column);
  }
  for (const ColumnType& column : declarations_) {
    known_.insert(column.name);
    SetColumn(column, &declared_);
  }
  if (layout_.format == "json") {
    for (const ColumnType& field : declared_) declared_fields_[field.name] = NewColumn(field.name);
    return;
  }
  for (const std::string& name : layout_.columns) {
    columns_.push_back(NewColumn(name));
    if (columns_.back().declared) checked_.push_back(columns_.size() - 1);
  }
}

TypeInference::Column TypeInference::NewColumn(const std::string& name) const {
  Column column{name};
  if (const ColumnType* declared = FindColumn(declared_, name)) {
    column.declared = sql::FindType(declared->type);
    column.fitting = KindsHeldBy(declared->type);
  }
  return column;
}

TypeInference::Kinds TypeInference::KindsHeldBy(const std::string& type) const {
  Kinds kinds;
  kinds.set(IndexOf(CellKind::kNull));
  for (size_t kind = IndexOf(CellKind::kNull) + 1; kind < kCellKinds; ++kind)
    kinds[kind] = WiderType(layout_.format, TypeOfKind(static_cast<CellKind>(kind)), type) == type;
  return kinds;
}

TypeInference::Outcome TypeInference::Add(const TypedRow& row, std::string* fault) {
  return row.json != nullptr ? AddMembers(row, fault) : AddCells(row, fault);
}

bool TypeInference::AddExample(CellKind kind, std::string_view text, const TypedRow& row,
                               Column* column) {
  if (kind == CellKind::kNull) return false;
  column->examples.emplace_back(kind, absl::StrCat(Readable(text), " at ", PlaceOf(row)));
  return true;
}

bool TypeInference::TakeError(const Column& column, std::string* fault) {
  context_.arena.Clear();
  if (!context_.failed()) return false;
  *fault = absl::StrCat("column ", Readable(column.name), " is declared as ",
                        ToAbsl(sql::TypeName(*column.declared)), ": ",
                        std::exchange(context_.error, {}));
  return true;
}

TypeInference::Outcome TypeInference::AddCells(const TypedRow& row, std::string* fault) {
  for (size_t at : checked_) {
    const Column& column = columns_[at];
    if (column.fitting[IndexOf(ClassifyCell(row.cells[at]))]) continue;
    sql::ParseValue(*column.declared, row.cells[at], context_);
    if (TakeError(column, fault)) return Outcome::kRejected;
  }
  bool changed = false;
  const std::string* next = row.cells.data();
  for (Column& column : columns_) {
    const std::string& cell = *next++;
    // Further cells can change neither the type nor the notes.
    if (column.counts[IndexOf(CellKind::kText)] > kOutliersMax) continue;
    CellKind kind = ClassifyCell(cell);
    if (column.counts[IndexOf(kind)]++ == 0) changed |= AddExample(kind, cell, row, &column);
  }
  return changed ? Outcome::kNewTypes : Outcome::kSameTypes;
}

bool TypeInference::FitsMembers(const TypedRow& row, std::string* fault) {
  if (!row.json->is_object) {
    *fault = absl::StrCat("the record is not an object, but the field ",
                          Readable(declared_[0].name), " has a declared type");
    return false;
  }
  return std::ranges::all_of(row.json->members, [&](const JsonMember& member) {
    auto found = declared_fields_.find(member.name);
    if (found == declared_fields_.end()) return true;
    const Column& column = found->second;
    if (!column.declared || column.fitting[IndexOf(member.kind)]) return true;
    sql::Value value;
    sql::ReadJsonFields(row.text, {&column.name, 1}, {&*column.declared, 1}, context_, &value);
    return !TakeError(column, fault);
  });
}

TypeInference::Column* TypeInference::ColumnOfField(const std::string& name, size_t position,
                                                    bool* added) {
  // Most files have their fields in the same order in every row.
  if (position < columns_.size() && columns_[position].name == name) return &columns_[position];
  if (auto found = positions_.find(name); found != positions_.end())
    return &columns_[found->second];
  bool allowed =
      columns_.size() < kJsonColumnsMax && !name.empty() && name.size() <= kJsonNameBytesMax;
  if (!allowed && !known_.contains(name)) {
    if (omitted_field_.empty()) omitted_field_ = Readable(name);
    return nullptr;
  }
  *added = true;
  positions_[name] = columns_.size();
  return &columns_.emplace_back(NewColumn(name));
}

TypeInference::Outcome TypeInference::AddMembers(const TypedRow& row, std::string* fault) {
  if (!declared_.empty() && !FitsMembers(row, fault)) return Outcome::kRejected;
  if (!non_object_.empty()) return Outcome::kSameTypes;
  bool changed = !row.json->is_object;
  if (changed) non_object_ = PlaceOf(row);
  for (size_t at = 0; at < row.json->members.size(); ++at) {
    const JsonMember& member = row.json->members[at];
    Column* column = ColumnOfField(member.name, at, &changed);
    if (column != nullptr && column->counts[IndexOf(member.kind)]++ == 0)
      changed |= AddExample(member.kind, member.text, row, column);
  }
  return changed ? Outcome::kNewTypes : Outcome::kSameTypes;
}

std::string TypeInference::InferredType(const Column& column) const {
  std::string type;
  for (const auto& [kind, example] : column.examples)
    type = type.empty() ? TypeOfKind(kind) : WiderType(layout_.format, type, TypeOfKind(kind));
  return type;
}

std::vector<ColumnType> TypeInference::types() const {
  std::vector<ColumnType> types;
  if (!non_object_.empty()) return types;
  for (const Column& column : columns_) {
    std::string type = InferredType(column);
    if (const ColumnType* declared = FindColumn(declared_, column.name)) {
      types.push_back(*declared);
    } else {
      types.push_back({column.name, type.empty() ? "text" : type, false, type.empty()});
    }
  }
  for (const ColumnType& declaration : declarations_) SetColumn(declaration, &types);
  return types;
}

// The stored rows are not read, so a declaration must hold every value of the stored type.
absl::Status TypeInference::Declare(const std::vector<ColumnType>& stored,
                                    std::vector<ColumnType>* types) const {
  for (const ColumnType& declaration : declarations_) {
    const ColumnType* old = FindColumn(stored, declaration.name);
    bool holds = old != nullptr ? old->empty || WiderType(layout_.format, old->type,
                                                          declaration.type) == declaration.type
                                : !stored.empty() && stored.size() < kJsonColumnsMax;
    if (!holds) {
      return absl::FailedPreconditionError(absl::StrCat(
          "the table has rows whose column ", Readable(declaration.name),
          old != nullptr ? " is " + old->type : " has no known type", ", and may not fit ",
          declaration.type, ": declare the type with kvctl table set-type, which checks them"));
    }
    SetColumn(declaration, types);
  }
  return absl::OkStatus();
}

absl::StatusOr<std::vector<ColumnType>> TypeInference::TypesWith(
    const std::vector<ColumnType>& stored) const {
  for (const ColumnType& old : stored) {
    const ColumnType* checked = FindColumn(declared_, old.name);
    if (!old.declared || FindColumn(declarations_, old.name) != nullptr ||
        (checked != nullptr && checked->type == old.type))
      continue;
    auto column = std::ranges::find(columns_, old.name, &Column::name);
    if (non_object_.empty() && (column == columns_.end() || FirstMisfit(*column, old.type).empty()))
      continue;
    return absl::FailedPreconditionError(
        absl::StrCat("another writer has declared column ", Readable(old.name), " as ", old.type,
                     " meanwhile, and the records may not fit: import them again"));
  }
  std::vector<ColumnType> added = types();
  std::vector<ColumnType> result =
      added.empty() && non_object_.empty() ? stored : CombineTypes({layout_, {}, stored}, added);
  if (result.size() > kJsonColumnsMax) result.resize(std::max(kJsonColumnsMax, stored.size()));
  if (absl::Status declared = Declare(stored, &result); !declared.ok()) return declared;
  return result;
}

std::string TypeInference::FirstMisfit(const Column& column, const std::string& type) const {
  Kinds held = KindsHeldBy(type);
  for (const auto& [kind, example] : column.examples) {
    if (!held[IndexOf(kind)]) return example;
  }
  return "";
}

std::string TypeInference::FirstWidening(const Column& column, std::string from,
                                         const std::string& to) const {
  for (const auto& [kind, example] : column.examples) {
    from = WiderType(layout_.format, from, TypeOfKind(kind));
    if (from == to) return example;
  }
  return "the rows of another writer";
}

// Empty unless most values of a text or jsonb column have a narrower type.
std::string TypeInference::OutlierNote(const Column& column, const std::string& remedy) const {
  auto count = [&column](const Kinds& kinds) {
    uint64_t values = 0;
    for (size_t kind = IndexOf(CellKind::kNull) + 1; kind < kCellKinds; ++kind)
      values += kinds[kind] ? column.counts[kind] : 0;
    return values;
  };
  const size_t last =
      IndexOf(InferredType(column) == "jsonb" ? CellKind::kText : CellKind::kTimestampTz);
  std::string best;
  uint64_t fitting = 0;
  for (size_t kind = IndexOf(CellKind::kNull) + 1; kind <= last; ++kind) {
    std::string type = TypeOfKind(static_cast<CellKind>(kind));
    uint64_t values = count(KindsHeldBy(type));
    if (values <= fitting) continue;
    fitting = values;
    best = std::move(type);
  }
  uint64_t all = count(Kinds().set()), outliers = all - fitting;
  const bool has_words =
      column.counts[IndexOf(CellKind::kText)] + column.counts[IndexOf(CellKind::kJson)] > 0;
  const bool few = outliers < fitting || !has_words;
  if (outliers == 0 || outliers > kOutliersMax || !few) return "";
  // The type timestamp would ignore the offsets.
  const bool has_offsets =
      best == "timestamp" && column.counts[IndexOf(CellKind::kTimestampTz)] > 0;
  const std::string advised = column.name + "=" + (has_offsets ? "timestamptz" : best);
  return absl::StrCat("column ", Readable(column.name), " is ", InferredType(column), " because ",
                      outliers, " of ", all, " values ", outliers == 1 ? "is" : "are", " not ",
                      best, outliers == 1 ? ": " : ", first ", FirstMisfit(column, best), "; ",
                      remedy, " ", Readable(advised, /*bytes_max=*/300), " overrides that");
}

std::vector<std::string> TypeInference::Notes(const std::vector<ColumnType>& before,
                                              const std::vector<ColumnType>& after,
                                              const std::string& remedy) const {
  if (!non_object_.empty())
    return {"the table has no column types: the record at " + non_object_ + " is not an object"};
  std::vector<std::string> notes;
  std::string omitted = omitted_field_;
  for (const Column& column : columns_) {
    const ColumnType* old = FindColumn(before, column.name);
    const ColumnType* now = FindColumn(after, column.name);
    if (now == nullptr && omitted.empty()) omitted = Readable(column.name);
    if (now == nullptr || now->declared) continue;
    if (old == nullptr || old->empty) {
      if (std::string note = OutlierNote(column, remedy); !note.empty()) notes.push_back(note);
    } else if (old->type != now->type) {
      notes.push_back(absl::StrCat(IsWidest(now->type) ? "warning: " : "", "column ",
                                   Readable(column.name), " changes from ", old->type, " to ",
                                   now->type, " because of ",
                                   FirstWidening(column, old->type, now->type)));
    } else if (const std::string own = InferredType(column);
               IsWidest(now->type) && !own.empty() && own != now->type &&
               WiderType(layout_.format, own, now->type) == now->type) {
      notes.push_back(absl::StrCat(
          "warning: column ", Readable(column.name), " stays ", now->type,
          " because of earlier rows, although the new values are ", own,
          ": if those rows are replaced or deleted, kvctl table infer corrects the type"));
    }
  }
  for (const ColumnType& declaration : declarations_) {
    if (layout_.format == "json" && !positions_.contains(declaration.name))
      notes.push_back("warning: no record has the field " + Readable(declaration.name));
  }
  if (!omitted.empty() && !after.empty()) {
    notes.push_back(absl::StrCat("some fields, first ", omitted, ", are not columns: the limit is ",
                                 kJsonColumnsMax, " fields with names of 1 to ", kJsonNameBytesMax,
                                 " bytes. Queries can read them from _value"));
  }
  return notes;
}

}  // namespace kvd::tables
