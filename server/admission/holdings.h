// Counts the objects that outlive a request, by owner, for all loops and ports of a store. Each
// kind has a capacity, of which an owner gets a share. Thread-safe; lives in a shared_ptr.
#pragma once

#include <array>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "proto/foundation/base/share.h"
#include "proto/foundation/runtime/mutex.h"

namespace kvd::admission {

enum class Held : uint8_t {
  kConnections,
  kStreams,
  kRequestStreams,  // pipelines and etcd's keep-alive streams, which other streams must not
                    // displace
  kWatches,
  kHttpCalls,
  kHttpStreams,
  kDryRuns,
};
inline constexpr size_t kHeldKinds = 7;

// The holder of an address (HOST:PORT) whose user is unknown.
inline std::string HolderOfAddress(std::string_view address) {
  return "host:" + std::string(address.substr(0, address.rfind(':')));
}

class Holdings : public std::enable_shared_from_this<Holdings> {
 public:
  // An object is counted until its hold is destroyed.
  using Hold = std::shared_ptr<void>;

  // The size of a watch is its memory in bytes, and that of any other object is 1.
  struct Capacities {
    uint64_t connections = 1'000'000;
    uint64_t streams = 400'000;
    uint64_t request_streams = 200'000;
    uint64_t watch_bytes = 1 << 30;
  };

  explicit Holdings(const Capacities& capacities);

  // Busy, with the name of the limit, if the object exceeds the holder's share.
  absl::StatusOr<Hold> Take(Held kind, const std::string& holder, uint64_t size = 1);
  std::vector<Holding> List() const;
  uint64_t capacity(Held kind) const { return rules_[static_cast<size_t>(kind)].capacity; }

  // For a refusal outside of the loops, which count their own.
  void CountRefusal(const std::string& holder);
  // By holder; all hosts count as "anonymous".
  std::map<std::string, uint64_t> refusals() const;

 private:
  struct Rule {
    std::string_view name;
    uint64_t capacity;
    uint64_t count_min;  // a holder can always have this many
    uint64_t count_max = UINT64_MAX;
  };
  struct Account {
    uint64_t count = 0;
    uint64_t size = 0;
  };
  struct Pool {
    std::map<std::string, Account> accounts;  // by holder
    uint64_t size = 0;
  };

  // The number of objects that the account may have, if further ones have this size.
  static uint64_t LimitOf(const Rule& rule, const Pool& pool, const Account& account,
                          uint64_t size);

  const std::array<Rule, kHeldKinds> rules_;
  mutable Mutex mutex_;
  std::array<Pool, kHeldKinds> pools_ ABSL_GUARDED_BY(mutex_);
  std::map<std::string, uint64_t> refusals_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace kvd::admission
