// Keeps an object for each name that is in use, and destroys it some seconds after its last use.
// Lives on its loop.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "proto/foundation/runtime/periodic_timer.h"

namespace kvd::served {

// An object is in use while a callback owns it, or its `idle()` is false.
template <class Object>
class Registry {
 public:
  using Make = std::function<std::shared_ptr<Object>(const std::string& name)>;

  Registry(Loop* loop, Make make) : loop_(loop), make_(std::move(make)) {}

  const std::shared_ptr<Object>& Of(const std::string& name) {
    constexpr Duration kSweepInterval = std::chrono::seconds(3);
    if (objects_.empty()) timer_.Start(loop_, kSweepInterval, [this] { Sweep(); });
    Slot& slot = objects_[name];
    if (slot.object == nullptr) slot.object = make_(name);
    slot.used = true;
    return slot.object;
  }

 private:
  struct Slot {
    std::shared_ptr<Object> object;
    bool used = false;  // since the last sweep
  };

  void Sweep() {
    for (auto slot = objects_.begin(); slot != objects_.end();) {
      auto& [object, used] = slot->second;
      const bool unused = !std::exchange(used, false) && object.use_count() == 1 && object->idle();
      slot = unused ? objects_.erase(slot) : std::next(slot);
    }
    if (objects_.empty()) timer_.Stop();
  }

  Loop* const loop_;
  const Make make_;
  std::map<std::string, Slot> objects_;
  PeriodicTimer timer_;
};

}  // namespace kvd::served
