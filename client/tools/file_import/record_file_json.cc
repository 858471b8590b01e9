// RecordFile's reading of JSON that is not one value a line: values, arrays, and wrapped arrays.
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/tools/file_import/json.h"
#include "client/tools/file_import/record_file.h"
#include "proto/foundation/base/limits.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::files {

std::string_view RecordFile::SkipSpace() {
  for (;; bytes_.Skip(1)) {
    std::string_view next = bytes_.Peek(1).substr(0, 1);
    if (next.empty() || !IsBlank(next)) return next;
    lines_ += next[0] == shape_.line_end;
  }
}

bool RecordFile::TakeSign(std::string_view sign) {
  if (SkipSpace() != sign) return false;
  bytes_.Skip(1);
  return true;
}

bool RecordFile::TakeValue(std::string* value) {
  SkipSpace();
  JsonEnd end;
  std::string_view text;
  size_t size = 0;
  for (size_t seen = 0; size == 0; seen = text.size()) {
    if (seen > kValueBytesMax) {
      return Fail(absl::StrCat(
          "a JSON value has more than ", kValueBytesMax,
          " bytes, the value size limit; --records FIELD stores each element of an array in it"));
    }
    text = bytes_.Peek(seen + 1);
    if (text.size() == seen) return Fail("the file ends within a JSON value");
    size = end.Find(text);
  }
  *value = text.substr(0, size);
  lines_ += std::count(value->begin(), value->end(), shape_.line_end);
  bytes_.Skip(size);
  return true;
}

bool RecordFile::TakeName(std::string* name) {
  std::string quoted;
  if (!TakeValue(&quoted)) return false;
  std::optional<std::string> text = JsonString(quoted);
  if (!text || !TakeSign(":")) return Fail("a JSON object lacks a name or a colon");
  *name = *std::move(text);
  return true;
}

bool RecordFile::SkipMember() {
  omissions_.Add(Omissions::kJsonMember, lines_ + 1);
  std::string value;
  if (!TakeValue(&value)) return false;
  absl::Status valid = JsonFields(value).status();
  return valid.ok() || Fail(std::string(valid.message()));
}

bool RecordFile::EnterArray() {
  for (const std::string& wanted : shape_.records) {
    std::vector<std::string> others;
    bool found = false;
    for (bool more = TakeSign("{") && !TakeSign("}"); more; more = TakeSign(",")) {
      std::string name;
      if (!TakeName(&name)) return false;
      found = name == wanted;
      if (found) break;
      if (others.size() < 20) others.push_back(Printable(name));
      if (!SkipMember()) return false;
    }
    if (found) continue;
    return Fail(absl::StrCat("--records: the JSON value has no field ", Printable(wanted),
                             others.empty() ? "" : ", only ", absl::StrJoin(others, ", ")));
  }
  if (TakeSign("[")) return true;
  return Fail(shape_.records.empty() ? "the JSON array lacks a bracket or a comma"
                                     : "--records: the field " + Printable(shape_.records.back()) +
                                           " is not an array");
}

bool RecordFile::LeaveArray() {
  if (shape_.records.empty())
    return SkipSpace().empty() || Fail("text follows the JSON array; see --format jsonl");
  for (size_t depth = shape_.records.size(); depth > 0; --depth) {
    for (std::string name; TakeSign(",");) {
      if (!TakeName(&name) || !SkipMember()) return false;
    }
    if (!TakeSign("}")) return Fail("a JSON object lacks a brace or a comma");
  }
  return true;
}

// With --records a file may hold several documents, such as the pages of an API's response.
bool RecordFile::SeekElement() {
  while (true) {
    if (!in_array_) {
      if (SkipSpace().empty() || !EnterArray()) return false;
    } else if (!TakeSign(",") && SkipSpace() != "]") {
      return Fail("the JSON array lacks a bracket or a comma");
    }
    in_array_ = !TakeSign("]");
    if (in_array_) return true;
    if (!LeaveArray()) return false;
  }
}

bool RecordFile::NextJson(FileRecord* record) {
  bool is_array = shape_.kind == Shape::Kind::kJsonArray;
  if (is_array ? !SeekElement() : SkipSpace().empty()) return false;
  record->line = lines_ + 1;
  record->number = ++values_;
  return TakeValue(&record->text);
}

}  // namespace kvd::files
