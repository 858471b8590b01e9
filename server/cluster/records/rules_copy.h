// A store's copy of users and roles, which it polls the controller's leader for. Lives on the
// store's loop; the const methods are thread-safe.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <optional>

#include "proto/foundation/runtime/mutex.h"
#include "server/auth/rules.h"
#include "server/cluster/routing/group_caller.h"

namespace kvd::node {

// Asks the controller's leader. A command is sent once.
void AskAccess(GroupCaller* caller, const wire::AccessRequest& request, Duration timeout,
               std::function<void(absl::StatusOr<wire::AccessResponse>)> done);

class RulesCopy {
 public:
  // Rights stay in force for so long after the store sent the last poll that was answered.
  static constexpr Duration kTrustedFor = std::chrono::seconds(10);

  struct Options {
    StoreId store;
    bool requires_tls = false;
    // Users were off when the store last heard: it serves before the controller answers.
    bool known_off = false;
    // Notes durably whether authentication is enabled. It does not wait: it fails until the note is
    // durable, and until then the store confirms no revision.
    std::function<absl::Status(bool enabled)> note;
  };
  // Both outlive it.
  RulesCopy(Loop* loop, GroupCaller* caller, Options options);

  void Start() { Poll(); }
  // Once the caller is closed.
  void Stop() { timer_.reset(); }

  // Whether requests may be decided by rules().
  bool Trusted(MonotonicTime now) const { return now < trusted_until_.load(); }
  // Changes whenever rules() does; never 0.
  uint64_t generation() const { return generation_; }
  std::shared_ptr<const acl::Rules> rules() const;
  // The controller's time at `when`, in milliseconds: the store's wall clock may be wrong.
  uint64_t MillisAt(MonotonicTime when) const;

 private:
  void Poll();
  // True if a new revision is in force, and noted.
  bool Take(const wire::AccessResponse& answer, MonotonicTime sent);

  Loop* const loop_;
  GroupCaller* const caller_;
  const Options options_;
  std::optional<uint64_t> revision_;
  std::unique_ptr<Timer> timer_;
  std::atomic<MonotonicTime> trusted_until_;
  std::atomic<MonotonicTime> epoch_{};  // the Unix epoch by the controller's time
  std::atomic<uint64_t> generation_{1};
  mutable Mutex mutex_;
  std::shared_ptr<const acl::Rules> rules_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace kvd::node
