#include "mapreduce/sql/values/scanner.h"

#include <charconv>

#include "proto/foundation/encoding/bytes.h"

namespace kvd::sql {

void AppendPadded(uint64_t number, int width, std::string* out) {
  char digits[20];
  auto count = std::to_chars(digits, digits + sizeof(digits), number).ptr - digits;
  for (auto i = count; i < width; ++i) out->push_back('0');
  out->append(digits, static_cast<size_t>(count));
}

Value FailSyntax(std::string_view type, std::string_view text, Context& context) {
  return context.Fail("invalid input syntax for type " + std::string(type) + ": " +
                      Printable(text));
}

bool CheckTextBytes(size_t bytes, Context& context) {
  if (bytes <= kTextBytesMax) return true;
  context.Fail("requested length too large: a value of at least " + std::to_string(bytes) +
               " bytes exceeds the limit of " + std::to_string(kTextBytesMax) + " bytes");
  return false;
}

}  // namespace kvd::sql
