#include "proto/foundation/encoding/utf8.h"

#include <cstdint>

namespace kvd {

size_t Utf8CharacterBytes(std::string_view bytes) {
  if (bytes.empty()) return 0;
  auto c = static_cast<unsigned char>(bytes[0]);
  size_t n = c < 0x80 ? 1 : (c >> 5) == 6 ? 2 : (c >> 4) == 14 ? 3 : (c >> 3) == 30 ? 4 : 0;
  if (n == 0 || n > bytes.size()) return 0;
  uint32_t code = n == 1 ? c : c & (0x7f >> n);
  for (size_t k = 1; k < n; ++k) {
    auto d = static_cast<unsigned char>(bytes[k]);
    if ((d >> 6) != 2) return 0;
    code = code << 6 | (d & 0x3f);
  }
  constexpr uint32_t kLeast[] = {0, 0, 0x80, 0x800, 0x10000};
  bool valid = code >= kLeast[n] && code <= 0x10ffff && (code < 0xd800 || code >= 0xe000);
  return valid ? n : 0;
}

bool IsUtf8(std::string_view bytes) {
  while (!bytes.empty()) {
    size_t n = Utf8CharacterBytes(bytes);
    if (n == 0) return false;
    bytes.remove_prefix(n);
  }
  return true;
}

std::string ToUtf8(std::string_view bytes) {
  static constexpr char kHex[] = "0123456789abcdef";
  std::string out;
  while (!bytes.empty()) {
    size_t n = Utf8CharacterBytes(bytes);
    if (n == 0) {
      auto c = static_cast<unsigned char>(bytes[0]);
      out += {'\\', 'x', kHex[c >> 4], kHex[c & 15]};
      n = 1;
    } else {
      out += bytes.substr(0, n);
    }
    bytes.remove_prefix(n);
  }
  return out;
}

std::string CutUtf8(std::string_view text, size_t bytes_max) {
  size_t end = bytes_max;
  while (end > 0 && end < text.size() && (static_cast<uint8_t>(text[end]) >> 6) == 2) --end;
  return std::string(text.substr(0, end));
}

}  // namespace kvd
