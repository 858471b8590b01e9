// What a client remembers of each collection, by its name. The layout of the class Collection is
// released, so its objects cannot keep this. Thread-safe.
#pragma once

#include <map>
#include <mutex>
#include <set>
#include <string>

#include "kvd/v1/kv.pb.h"

namespace kvd::client {

class KnownCollections {
 public:
  using Indexes = std::map<std::string, v1::IndexDefinition, std::less<>>;

  // The indexes that this client has created and not dropped.
  Indexes Declared(const std::string& collection) const {
    std::lock_guard lock(mutex_);
    auto found = declared_.find(collection);
    return found == declared_.end() ? Indexes() : found->second;
  }
  void Declare(const std::string& collection, const v1::IndexDefinition& index) {
    std::lock_guard lock(mutex_);
    declared_[collection][index.name()] = index;
  }
  void Forget(const std::string& collection, const std::string& index) {
    std::lock_guard lock(mutex_);
    declared_[collection].erase(index);
    if (declared_[collection].empty()) declared_.erase(collection);
  }

  // Returns whether the need for a repair is new.
  bool NoteNeedsRepair(const std::string& collection, bool needs_repair) {
    std::lock_guard lock(mutex_);
    if (!needs_repair) need_repair_.erase(collection);
    return needs_repair && need_repair_.insert(collection).second;
  }

 private:
  mutable std::mutex mutex_;
  std::map<std::string, Indexes> declared_;
  std::set<std::string> need_repair_;
};

}  // namespace kvd::client
