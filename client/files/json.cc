#include "client/files/json.h"

#include <nlohmann/json.hpp>

#include "proto/utf8.h"

namespace kvd::files {
namespace {

class FieldCollector final : public nlohmann::json::json_sax_t {
 public:
  bool null() override { return true; }
  bool boolean(bool value) override { return Set(value ? "true" : "false"); }
  bool number_integer(int64_t value) override { return Set(std::to_string(value)); }
  bool number_unsigned(uint64_t value) override { return Set(std::to_string(value)); }
  bool number_float(double, const std::string& text) override { return Set(text); }
  bool string(std::string& text) override { return Set(text, /*is_string=*/true); }
  bool binary(binary_t&) override { return false; }
  bool start_object(size_t) override { return ++depth_ > 0; }
  bool start_array(size_t) override { return ++depth_ > 0; }
  bool end_object() override { return depth_-- > 0; }
  bool end_array() override { return depth_-- > 0; }
  bool key(std::string& name) override {
    if (depth_ == 1) field_ = &fields[name];
    return true;
  }
  bool parse_error(size_t, const std::string&, const nlohmann::json::exception& what) override {
    error = what.what();
    error = ToUtf8(error.substr(error.find("] ") + 2, 200));
    return false;
  }

  std::map<std::string, JsonField> fields;
  std::string error;

 private:
  bool Set(const std::string& text, bool is_string = false) {
    if (depth_ == 1 && field_ != nullptr) *field_ = {text, is_string};
    return true;
  }

  size_t depth_ = 0;
  JsonField* field_ = nullptr;
};

}  // namespace

size_t JsonEnd::Find(std::string_view text) {
  for (; at_ < text.size(); ++at_) {
    char c = text[at_];
    if (in_string_) {
      if (c == '\\') ++at_;
      in_string_ = c != '"';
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

absl::StatusOr<std::map<std::string, JsonField>> JsonFields(std::string_view value) {
  // The parser would take it for the end of its input.
  if (value.find('\0') != value.npos)
    return absl::InvalidArgumentError("no JSON: it has a zero byte");
  FieldCollector collector;
  if (nlohmann::json::sax_parse(value, &collector)) return std::move(collector.fields);
  return absl::InvalidArgumentError("no JSON: " + collector.error);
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
