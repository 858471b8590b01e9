#include <charconv>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "kvd/tuple.h"

namespace kvd::tuple {
namespace {

std::string Quote(std::string_view bytes, bool utf8) {
  std::string text = "\"";
  for (char c : bytes) {
    auto byte = static_cast<uint8_t>(c);
    if (c == '"' || c == '\\') text += '\\';
    if (byte < 0x20 || byte == 0x7f || (byte > 0x7f && !utf8)) {
      absl::StrAppend(&text, "\\x", absl::Hex(byte, absl::kZeroPad2));
    } else {
      text += c;
    }
  }
  return text + '"';
}

// The shortest exact form that does not look like an integer.
template <class Float>
std::string FloatText(Float number) {
  char buffer[32];
  std::string text(buffer, std::to_chars(buffer, std::end(buffer), number).ptr);
  return text.find_first_not_of("-0123456789") == std::string::npos ? text + ".0" : text;
}

std::string DecimalOf(std::string magnitude) {
  std::string digits;
  do {
    int remainder = 0;
    for (char& byte : magnitude) {
      int dividend = remainder * 256 + static_cast<uint8_t>(byte);
      byte = static_cast<char>(dividend / 10);
      remainder = dividend % 10;
    }
    digits += static_cast<char>('0' + remainder);
    magnitude.erase(0, magnitude.find_first_not_of('\0'));
  } while (!magnitude.empty());
  return {digits.rbegin(), digits.rend()};
}

struct ElementText {
  std::string operator()(std::nullptr_t) const { return "null"; }
  std::string operator()(const Bytes& value) const {
    return absl::StrCat("b", Quote(value.bytes, /*utf8=*/false));
  }
  std::string operator()(const std::string& text) const { return Quote(text, /*utf8=*/true); }
  std::string operator()(const Nested& nested) const { return ToText(nested.elements); }
  std::string operator()(int64_t number) const { return std::to_string(number); }
  std::string operator()(const BigInteger& number) const {
    return absl::StrCat(number.negative ? "-" : "", DecimalOf(number.magnitude));
  }
  std::string operator()(float number) const {
    return absl::StrCat("float(", FloatText(number), ")");
  }
  std::string operator()(double number) const { return FloatText(number); }
  std::string operator()(bool value) const { return value ? "true" : "false"; }
  std::string operator()(const Uuid& uuid) const {
    std::string hex = absl::BytesToHexString(std::string(uuid.begin(), uuid.end()));
    for (size_t dash : {8U, 13U, 18U, 23U}) hex.insert(dash, 1, '-');
    return absl::StrCat("uuid(", hex, ")");
  }
  std::string operator()(const Versionstamp& stamp) const {
    return absl::StrCat("versionstamp(",
                        absl::BytesToHexString(std::string(stamp.begin(), stamp.end())), ")");
  }
};

}  // namespace

std::string ToText(const Tuple& tuple) {
  std::string text = "(";
  for (const Variant& element : tuple)
    absl::StrAppend(&text, text.size() > 1 ? ", " : "", std::visit(ElementText(), element));
  return text + ')';
}

}  // namespace kvd::tuple
