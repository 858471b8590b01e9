// Remembers correct passwords for a minute, so that many clients of one user can log in at once. A
// wrong password always takes the full time of the hash. One thread.
#pragma once

#include <set>
#include <string>

#include "proto/foundation/runtime/time.h"
#include "server/auth/secrets.h"

namespace kvd::acl {

class PasswordCache {
 public:
  bool Matches(const std::string& hash, const std::string& password, MonotonicTime now) {
    if (now >= expires_at_) {
      correct_.clear();
      key_ = SecretBytes(32);
      expires_at_ = now + std::chrono::minutes(1);
    }
    std::string digest = Sign(key_, Sha256(hash) + password);
    if (!correct_.contains(digest) && !MatchesPassword(hash, password)) return false;
    correct_.insert(digest);
    return true;
  }

 private:
  std::string key_;
  std::set<std::string> correct_;
  MonotonicTime expires_at_ = kLongAgo;
};

}  // namespace kvd::acl
