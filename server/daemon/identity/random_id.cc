#include "server/daemon/identity/random_id.h"

#include <random>

namespace kvd::server {

uint64_t RandomId() {
  std::random_device device;
  return ((static_cast<uint64_t>(device()) << 32) | device()) >> 1 | 1;
}

}  // namespace kvd::server
