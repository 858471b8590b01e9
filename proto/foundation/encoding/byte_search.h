// Searches short texts for bytes, eight at a time. For texts of tens of bytes, this is faster than
// a loop, whose end the processor mispredicts, and than a call of memchr. Pure.
#pragma once

#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>

namespace kvd {

class ByteWord {
 public:
  static constexpr size_t kBytes = 8;

  // Requires: kBytes are readable at `bytes`.
  explicit ByteWord(const char* bytes) { std::memcpy(&word_, bytes, kBytes); }

  // A mask with the high bit of each byte that equals `c`.
  uint64_t Equal(char c) const {
    const uint64_t other = word_ ^ (kEachByte * static_cast<uint8_t>(c));
    return ~(((other & kLowBits) + kLowBits) | other | kLowBits);
  }
  // A mask of the bytes that are not ASCII.
  uint64_t NonAscii() const { return word_ & ~kLowBits; }

  // The position of the first byte of a mask. Requires: it is not 0.
  static size_t First(uint64_t mask) { return static_cast<size_t>(std::countr_zero(mask)) / 8; }
  static size_t Count(uint64_t mask) { return (mask >> 7) * kEachByte >> 56; }

 private:
  static_assert(std::endian::native == std::endian::little);
  static constexpr uint64_t kEachByte = 0x0101010101010101;
  static constexpr uint64_t kLowBits = kEachByte * 0x7f;

  uint64_t word_;
};

}  // namespace kvd
