// The users of one revision, with their roles resolved into ranges of keys. Immutable but for the
// users' rate limits; thread-safe.
//
//   token = user ":" end (decimal milliseconds) ":" hexadecimal signature of both and of the
//           user's password hash; from cluster version 25 also ":" and a signature of both and of
//           the user's ID, which outlasts a change of the password
//   user  = a plain name, or "%" and the name in base64url
#pragma once

#include <array>
#include <map>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "kvd/internal/v1/rules.pb.h"
#include "proto/foundation/names/user_names.h"
#include "proto/types/key_range.h"
#include "server/auth/need.h"
#include "server/auth/rate_limit.h"

namespace kvd::acl {

class Rights {
 public:
  Rights(const v1::User& user, const std::map<std::string, const v1::Role*>& roles);

  // PERMISSION_DENIED names the first right that is missing. Ignores `need.job` and `need.leases`.
  absl::Status Check(const Need& need) const;
  // A Busy error if the user is over a limit; else counts one request.
  absl::Status CountRequest(MonotonicTime now) const;
  // Counts a keep-alive that CountRequest has refused, against a limit of its own: a user's other
  // requests must not make its leases expire. False if that limit is reached too.
  bool CountKeepAlive(MonotonicTime now) const;
  bool limits_bytes() const { return bytes_.per_second() != 0; }
  uint64_t bytes_per_second() const { return bytes_.per_second(); }
  // The time for which a stream must pause to stay within the limit of bytes.
  Duration BytesDebt(MonotonicTime now) const { return bytes_.Wait(now); }
  void CountBytes(size_t bytes, MonotonicTime now) const { bytes_.Charge(bytes, now); }

  const std::string& name() const { return name_; }
  uint64_t id() const { return id_; }
  std::string owner() const { return MakeOwner(name_, id_); }
  bool Is(const std::string& name, uint64_t id) const { return name == name_ && id == id_; }
  const std::string& password_hash() const { return password_hash_; }
  // Changes whenever the password is set, and reveals nothing about it.
  uint64_t credential() const;
  const std::string& etcd_keyspace() const { return etcd_keyspace_; }
  bool admin() const { return admin_; }
  bool monitors() const { return admin_ || monitor_; }
  const std::vector<KeyRange>& ranges(Right right) const {
    return ranges_[static_cast<size_t>(right)];
  }

 private:
  static constexpr uint64_t kKeepAlivesPerSecond = 1'000;

  bool Allows(const Use& use) const;
  // By the grants alone, without the rules for table descriptors.
  bool IsGranted(const Use& use) const;
  bool AllowsDescriptors(const Use& use) const;

  const std::string name_;
  const uint64_t id_;
  const std::string password_hash_;
  const std::string etcd_keyspace_;
  bool admin_ = false;
  bool monitor_ = false;
  std::array<std::vector<KeyRange>, 3> ranges_;  // by Right; in order, with gaps between them
  mutable RateLimit requests_;
  mutable RateLimit bytes_;
  mutable RateLimit keep_alives_{kKeepAlivesPerSecond};
};

class Rules {
 public:
  explicit Rules(const internal::v1::AccessRecord& record);

  bool enabled() const { return enabled_; }
  uint64_t revision() const { return revision_; }
  const std::map<std::string, Rights>& users() const { return users_; }
  // Null if there is no such user.
  const Rights* Find(const std::string& user) const;

  // Times are the controller's, in milliseconds since the Unix epoch.
  std::string MakeToken(const Rights& user, uint64_t end_ms, bool with_identity = false) const;
  // Null unless the token is valid at that time.
  const Rights* FindByToken(const std::string& token, uint64_t now_ms) const;

  struct Token {
    const Rights* user = nullptr;  // null unless the token was issued to an existing user
    uint64_t end_ms = 0;
    bool superseded = false;  // by a change of the password
  };
  Token ReadToken(const std::string& token) const;

 private:
  const bool enabled_;
  const uint64_t revision_;
  const std::string token_key_;
  std::map<std::string, Rights> users_;
};

}  // namespace kvd::acl
