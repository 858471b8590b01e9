#include "raft/rocks/fast_crc32c.h"

#include "proto/foundation/encoding/crc32c.h"

namespace kvd::raft {

uint32_t ExtendCrc32c(uint32_t crc, const char* data, size_t size) {
  return Crc32c({data, size}, crc);
}

}  // namespace kvd::raft
