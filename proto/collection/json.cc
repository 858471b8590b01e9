#include "proto/collection/json.h"

#include <charconv>
#include <cmath>
#include <cstdint>
#include <map>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "proto/foundation/base/check.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/utf8.h"

namespace kvd::collections {
namespace {

// The characters that follow a backslash, and the ones that they stand for.
constexpr std::string_view kEscapes = "\"\\bfnrt/";
constexpr std::string_view kEscaped = "\"\\\b\f\n\r\t/";

// Consumes \uXXXX. Returns its value, or -1.
int32_t ConsumeCodeUnit(std::string_view* text) {
  constexpr size_t kBytes = 6;
  uint16_t unit = 0;
  if (text->size() < kBytes || !text->starts_with("\\u")) return -1;
  const char* end = text->data() + kBytes;
  if (std::from_chars(text->data() + 2, end, unit, 16).ptr != end) return -1;
  text->remove_prefix(kBytes);
  return unit;
}

// Consumes an escape sequence or a surrogate pair. Returns its code point, or -1.
int32_t ConsumeEscape(std::string_view* text) {
  if (size_t simple = text->size() < 2 ? text->npos : kEscapes.find((*text)[1]);
      simple != text->npos) {
    text->remove_prefix(2);
    return kEscaped[simple];
  }
  const int32_t high = ConsumeCodeUnit(text);
  if (high < 0xd800 || high > 0xdfff) return high;
  const int32_t low = ConsumeCodeUnit(text);
  if (high > 0xdbff || low < 0xdc00 || low > 0xdfff) return -1;
  return 0x10000 + ((high - 0xd800) << 10) + (low - 0xdc00);
}

void AppendUtf8(int32_t code_point, std::string* text) {
  constexpr int kLeadingBits[] = {0x00, 0xc0, 0xe0, 0xf0};
  int following = code_point < 0x80 ? 0 : code_point < 0x800 ? 1 : code_point < 0x10000 ? 2 : 3;
  text->push_back(static_cast<char>(kLeadingBits[following] | code_point >> 6 * following));
  while (following-- > 0)
    text->push_back(static_cast<char>(0x80 | (code_point >> 6 * following & 0x3f)));
}

// Each function consumes one part of the grammar, and returns false after an error.
class Parser {
 public:
  Parser(std::string_view text, std::vector<JsonValue>* values)
      : bytes_(text.size()), rest_(text), values_(*values) {}

  absl::Status Run() {
    if (Value({}, 0) && !rest_.empty()) Fail("unexpected text after the value");
    return status_;
  }

 private:
  bool Fail(const char* reason) {
    status_ = absl::InvalidArgumentError(
        absl::StrCat("parse error at byte ", bytes_ - rest_.size() + 1, ": ", reason));
    return false;
  }

  bool Consume(std::string_view token) {
    if (!rest_.starts_with(token)) return false;
    rest_.remove_prefix(token.size());
    return true;
  }

  void SkipSpace() {
    while (Consume(" ") || Consume("\n") || Consume("\r") || Consume("\t")) continue;
  }

  std::string_view Since(const char* start) const { return {start, rest_.data()}; }

  bool Value(std::string_view quoted_name, int level) {
    SkipSpace();
    const size_t index = values_.size();
    values_.emplace_back();
    const char* start = rest_.data();
    const bool valid = Consume("{")   ? Container("}", level + 1)
                       : Consume("[") ? Container("]", level + 1)
                       : Consume("\"")
                           ? String()
                           : Consume("true") || Consume("false") || Consume("null") || Number();
    values_[index] = {quoted_name, Since(start), values_.size() - index};
    SkipSpace();
    return valid;
  }

  bool Container(std::string_view close, int level) {
    if (level > kJsonLevelsMax) {
      status_ =
          absl::InvalidArgumentError(absl::StrCat("it has more than ", kJsonLevelsMax, " levels"));
      return false;
    }
    SkipSpace();
    if (Consume(close)) return true;
    do {
      if (!(close == "}" ? Member(level) : Value({}, level))) return false;
    } while (Consume(","));
    return Consume(close) || Fail("expected a comma or a closing bracket");
  }

  bool Member(int level) {
    SkipSpace();
    const char* start = rest_.data();
    if (!Consume("\"")) return Fail("expected the name of a member");
    if (!String()) return false;
    const std::string_view quoted_name = Since(start);
    SkipSpace();
    return Consume(":") ? Value(quoted_name, level) : Fail("expected a colon");
  }

  bool String() {
    while (!Consume("\"")) {
      if (rest_.empty()) return Fail("a string has no closing quote");
      const auto byte = static_cast<uint8_t>(rest_[0]);
      if (byte < 0x20) return Fail("a control character must be escaped");
      if (byte == '\\') {
        if (ConsumeEscape(&rest_) < 0) return Fail("an invalid escape or an unpaired surrogate");
        continue;
      }
      const size_t bytes = byte < 0x80 ? 1 : Utf8CharacterBytes(rest_);
      if (bytes == 0) return Fail("invalid UTF-8");
      rest_.remove_prefix(bytes);
    }
    return true;
  }

  bool Digits() {
    const size_t before = rest_.size();
    while (!rest_.empty() && rest_[0] >= '0' && rest_[0] <= '9') rest_.remove_prefix(1);
    return rest_.size() != before;
  }

  bool Number() {
    constexpr size_t kDigitsWithoutOverflow = 300;
    const char* start = rest_.data();
    Consume("-");
    if (!Consume("0") && !Digits()) return Fail("expected a value");
    if (Consume(".") && !Digits()) return Fail("expected a digit");
    const bool exponent = Consume("e") || Consume("E");
    if (exponent && !Consume("+")) Consume("-");
    if (exponent && !Digits()) return Fail("expected a digit");
    if (!exponent && Since(start).size() <= kDigitsWithoutOverflow) return true;
    double number = 0;
    return (absl::SimpleAtod(ToAbsl(Since(start)), &number) && std::isfinite(number)) ||
           Fail("number overflow");
  }

  const size_t bytes_;
  std::string_view rest_;
  std::vector<JsonValue>& values_;
  absl::Status status_;
};

// Appends the result of a patch. `target` may be null.
void AppendPatched(const JsonValue* target, const JsonValue& patch, std::string* result) {
  if (!patch.is_object()) return static_cast<void>(result->append(patch.text));
  struct Member {
    const JsonValue* stored = nullptr;
    const JsonValue* change = nullptr;
  };
  std::vector<Member> members;
  std::map<std::string, size_t> positions;
  auto member_of = [&](const JsonValue* value) -> Member& {
    auto [position, added] = positions.try_emplace(Unquote(value->quoted_name), members.size());
    return added ? members.emplace_back() : members[position->second];
  };
  if (target != nullptr && target->is_object()) {
    for (const JsonValue* value : target->Children()) member_of(value).stored = value;
  }
  for (const JsonValue* value : patch.Children()) member_of(value).change = value;
  result->push_back('{');
  const size_t empty = result->size();
  for (const auto& [stored, change] : members) {
    KVD_CHECK(stored != nullptr || change != nullptr);
    if (change != nullptr && change->is_null()) continue;
    if (result->size() != empty) result->push_back(',');
    result->append((stored != nullptr ? stored : change)->quoted_name).push_back(':');
    if (change == nullptr) result->append(stored->text);
    if (change != nullptr) AppendPatched(stored, *change, result);
  }
  result->push_back('}');
}

}  // namespace

std::vector<const JsonValue*> JsonValue::Children() const {
  std::vector<const JsonValue*> children;
  for (const JsonValue* child = this + 1; child != this + values; child += child->values)
    children.push_back(child);
  return children;
}

const JsonValue* JsonValue::Member(std::string_view name) const {
  const JsonValue* found = nullptr;
  if (!is_object()) return found;
  for (const JsonValue* child = this + 1; child != this + values; child += child->values) {
    const std::string_view raw = child->quoted_name.substr(1, child->quoted_name.size() - 2);
    if (raw.find('\\') == raw.npos ? raw == name : Unquote(child->quoted_name) == name)
      found = child;
  }
  return found;
}

absl::StatusOr<Json> Json::Parse(std::string_view text) {
  constexpr size_t kTypicalValues = 16;
  Json json;
  json.values_.reserve(kTypicalValues);
  if (absl::Status parsed = Parser(text, &json.values_).Run(); !parsed.ok()) return parsed;
  return json;
}

std::string Unquote(std::string_view quoted) {
  std::string text;
  for (std::string_view rest = quoted.substr(1, quoted.size() - 2); !rest.empty();) {
    const std::string_view plain = rest.substr(0, rest.find('\\'));
    text.append(plain);
    rest.remove_prefix(plain.size());
    if (!rest.empty()) AppendUtf8(ConsumeEscape(&rest), &text);
  }
  return text;
}

std::string Quote(std::string_view text) {
  std::string quoted = "\"";
  for (char c : text) {
    if (const size_t simple = kEscaped.find(c); simple != text.npos && c != '/') {
      quoted.append({'\\', kEscapes[simple]});
    } else if (static_cast<uint8_t>(c) < 0x20) {
      absl::StrAppend(&quoted, "\\u", absl::Hex(c, absl::kZeroPad4));
    } else {
      quoted.push_back(c);
    }
  }
  return quoted + '"';
}

std::string MergePatch(const JsonValue& target, const JsonValue& patch) {
  std::string result;
  AppendPatched(&target, patch, &result);
  return result;
}

}  // namespace kvd::collections
