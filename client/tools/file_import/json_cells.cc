#include "client/tools/file_import/json_cells.h"

#include <algorithm>
#include <iterator>

#include "client/tools/file_import/json.h"
#include "client/tools/types/type_inference.h"
#include "mapreduce/sql/values/jsonb.h"
#include "proto/foundation/encoding/names.h"

namespace kvd::files {
namespace {

// The object with the present values of its members at the `changed` positions, which ascend.
std::string WithMembers(std::string_view object, const tables::JsonRow& row,
                        const std::vector<size_t>& changed) {
  std::string text;
  size_t copied = 0, at = 0;
  for (size_t position = 0; position <= changed.back(); ++position) {
    at = object.find('"', at);
    at = object.find(':', at + JsonEnd().Find(object.substr(at)));
    const size_t value = object.find_first_not_of(" \t\r\n", at + 1);
    at = value + JsonEnd().Find(object.substr(value));
    if (!std::ranges::binary_search(changed, position)) continue;
    text += object.substr(copied, value - copied);
    copied = at;
    const tables::JsonMember& member = row.members[position];
    member.kind == tables::CellKind::kNull ? void(text += "null")
                                           : sql::AppendJsonString(member.text, &text);
  }
  return text.append(object.substr(copied));
}

}  // namespace

tables::CellReading* JsonCells::FieldOf(const std::string& name, size_t position) {
  if (position >= recent_.size()) recent_.resize(position + 1);
  Fields::value_type*& field = recent_[position];
  if (field == nullptr || field->first != name) {
    // A rule applies to all fields, also to those that are not columns.
    const size_t fields_max = (rules_.all.empty() ? 1 : 100) * tables::kJsonColumnsMax;
    if (fields_.size() >= fields_max && !fields_.contains(name)) return nullptr;
    auto found = fields_.find(name);
    if (found == fields_.end())
      found = fields_.try_emplace(name, rules_, TableLayout{"json", ',', {name}}, known_).first;
    field = &*found;
  }
  return &field->second;
}

void JsonCells::Read(FileRecord* record, const tables::RowPlace& place) {
  std::vector<size_t> changed;
  std::vector<tables::JsonMember>& members = record->json.members;
  for (size_t at = 0; at < members.size() && record->fault.empty(); ++at) {
    tables::CellReading* field = FieldOf(members[at].name, at);
    if (field != nullptr && field->ReadMember(&members[at], place, &record->fault))
      changed.push_back(at);
  }
  if (!changed.empty()) record->text = WithMembers(record->text, record->json, changed);
}

std::vector<std::string> JsonCells::Notes() const {
  std::vector<std::string> notes, names;
  for (const auto& [name, field] : fields_) {
    std::ranges::move(field.Notes(), std::back_inserter(notes));
    names.push_back(name);
  }
  for (const std::string& rule : rules_.UnmatchedNulls(names))
    notes.push_back("warning: no record has the field of --null-in " + Readable(rule));
  return notes;
}

}  // namespace kvd::files
