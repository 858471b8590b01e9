#include "proto/foundation/runtime/random_id.h"

#include <random>

namespace kvd {

uint64_t RandomId() {
  std::random_device device;
  return ((static_cast<uint64_t>(device()) << 32) | device()) >> 1 | 1;
}

}  // namespace kvd
