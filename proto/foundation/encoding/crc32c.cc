#include "proto/foundation/encoding/crc32c.h"

#include <isa-l/crc.h>

#include <cstring>

#if defined(__x86_64__)
#include <nmmintrin.h>
#endif

namespace kvd {

#if defined(__x86_64__)
namespace {

// Up to this size, ISA-L takes longer to set itself up than the instruction takes for all bytes.
constexpr size_t kShortCrcBytesMax = 128;

__attribute__((target("sse4.2"))) uint32_t ShortCrc32c(std::string_view bytes, uint32_t crc) {
  uint64_t wide = ~crc;
  for (uint64_t word = 0; bytes.size() >= sizeof(word); bytes.remove_prefix(sizeof(word))) {
    std::memcpy(&word, bytes.data(), sizeof(word));
    wide = _mm_crc32_u64(wide, word);
  }
  crc = static_cast<uint32_t>(wide);
  for (char byte : bytes) crc = _mm_crc32_u8(crc, static_cast<uint8_t>(byte));
  return ~crc;
}

}  // namespace
#endif

uint32_t Crc32c(std::string_view bytes, uint32_t crc) {
#if defined(__x86_64__)
  if (bytes.size() <= kShortCrcBytesMax && __builtin_cpu_supports("sse4.2"))
    return ShortCrc32c(bytes, crc);
#endif
  // ISA-L takes a non-const pointer and an int length, and neither inverts on entry nor exit.
  auto* data = reinterpret_cast<unsigned char*>(const_cast<char*>(bytes.data()));
  return ~crc32_iscsi(data, static_cast<int>(bytes.size()), ~crc);
}

}  // namespace kvd
