#include "client/tools/file_import/json.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <vector>

#include "absl/strings/str_join.h"
#include "proto/foundation/encoding/utf8.h"

namespace kvd::files {
namespace {

class FieldCollector final : public nlohmann::json::json_sax_t {
 public:
  explicit FieldCollector(bool nested = false) : nested_(nested) {}

  bool null() override { return true; }
  bool boolean(bool value) override { return Set(value ? "true" : "false"); }
  bool number_integer(int64_t value) override { return Set(std::to_string(value)); }
  bool number_unsigned(uint64_t value) override { return Set(std::to_string(value)); }
  bool number_float(double, const std::string& text) override { return Set(text); }
  bool string(std::string& text) override { return Set(text, /*is_string=*/true); }
  bool binary(binary_t&) override { return false; }
  bool start_object(size_t) override {
    if (nested_ && arrays_ == 1 && depth_ == path_.size() + 1 && !path_.empty())
      ++objects_in[absl::StrJoin(path_, ".")];
    ++depth_;
    if (IsNamed()) path_.emplace_back();
    return true;
  }
  bool end_object() override {
    if (IsNamed()) path_.pop_back();
    --depth_;
    return true;
  }
  bool start_array(size_t) override {
    ++arrays_;
    ++depth_;
    return true;
  }
  bool end_array() override {
    --arrays_;
    --depth_;
    return true;
  }
  bool key(std::string& name) override {
    if (IsNamed()) path_.back() = name;
    if (depth_ == 1) field_ = &(fields[name] = {});
    return true;
  }
  bool parse_error(size_t position, const std::string&,
                   const nlohmann::json::exception& what) override {
    error_position = position;
    error = what.what();
    error = ToUtf8(error.substr(error.find("] ") + 2, 200));
    return false;
  }

  std::map<std::string, JsonField> fields;
  std::map<std::string, size_t> objects_in;  // with `nested`: of each array, by its name
  std::string error;
  size_t error_position = 0;  // from 1

 private:
  static constexpr size_t kNamedDepthMax = 16;

  // Whether the innermost open value is an object whose fields have names of the form a.b.
  bool IsNamed() const { return nested_ && arrays_ == 0 && depth_ <= kNamedDepthMax; }
  bool Set(const std::string& text, bool is_string = false) {
    if (depth_ == 1 && field_ != nullptr) *field_ = {text, is_string};
    if (depth_ > 1 && IsNamed()) fields.insert({absl::StrJoin(path_, "."), {text, is_string}});
    return true;
  }

  const bool nested_;
  size_t depth_ = 0;
  size_t arrays_ = 0;  // that are open
  std::vector<std::string> path_;
  JsonField* field_ = nullptr;
};

}  // namespace

size_t JsonEnd::Find(std::string_view text) {
  for (; at_ < text.size(); ++at_) {
    char c = text[at_];
    if (in_string_) {
      if (c == '\\') ++at_;
      in_string_ = c != '"';
      if (!in_string_ && depth_ == 0) return at_ + 1;
    } else if (c == '"') {
      in_string_ = true;
    } else if (c == '{' || c == '[') {
      ++depth_;
    } else if (depth_ == 0 && (c == ',' || c == ']' || c == '}' || c == '\n')) {
      return std::max<size_t>(at_, 1);
    } else if ((c == '}' || c == ']') && --depth_ == 0) {
      return at_ + 1;
    }
  }
  return 0;
}

absl::StatusOr<std::map<std::string, JsonField>> JsonFields(std::string_view value, bool nested) {
  // The parser would take it for the end of its input.
  if (value.find('\0') != value.npos)
    return absl::InvalidArgumentError("not valid JSON: it has a zero byte");
  FieldCollector collector(nested);
  if (nlohmann::json::sax_parse(value, &collector)) return std::move(collector.fields);
  return absl::InvalidArgumentError("not valid JSON: " + collector.error);
}

bool IsJsonPrefix(std::string_view text) {
  FieldCollector collector;
  return nlohmann::json::sax_parse(text, &collector) || collector.error_position > text.size();
}

std::string FindWrappedArray(std::string_view text) {
  FieldCollector collector(/*nested=*/true);
  nlohmann::json::sax_parse(text, &collector);
  auto longest = std::max_element(collector.objects_in.begin(), collector.objects_in.end(),
                                  [](const auto& a, const auto& b) { return a.second < b.second; });
  return longest == collector.objects_in.end() ? "" : longest->first;
}

std::optional<std::string> JsonString(std::string_view value) {
  if (!value.starts_with('"')) return std::nullopt;
  nlohmann::json parsed = nlohmann::json::parse(value, nullptr, /*allow_exceptions=*/false);
  if (!parsed.is_string()) return std::nullopt;
  return parsed.get<std::string>();
}

// Strings hold no line ends, so the white space behind one is outside of them.
std::string JsonLine(std::string_view value) {
  std::string line;
  bool indents = true;
  for (char c : value) {
    indents = c == '\n' || c == '\r' || (indents && (c == ' ' || c == '\t'));
    if (!indents) line += c;
  }
  line.erase(line.find_last_not_of(" \t") + 1);
  return line;
}

}  // namespace kvd::files
