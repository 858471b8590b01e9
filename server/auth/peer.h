// A caller's identity, and the rights that follow from it. A value.
#pragma once

#include <memory>
#include <string>

#include "absl/status/status.h"
#include "proto/foundation/runtime/time.h"
#include "server/auth/need.h"

namespace kvd::admission {
class Ticket;
}

namespace kvd::acl {
class Rights;
}

namespace kvd::service {

class CallerWaits;

// The other end of one call, which may be a stream of many requests.
struct Peer {
  std::string address;
  bool tls = false;
  bool has_certificate = false;  // a verified one, even without a common name
  std::string certified;         // common name of its verified certificate; empty: it showed none
  std::string token;             // decides in place of the certificate
  MonotonicTime began;           // the token must have been valid then
  bool needs_name = false;       // refused if anonymous, even with --tls-anonymous

  // What the rules of one generation make of the above.
  uint64_t generation = 0;
  std::string name;                           // empty: anonymous
  acl::Level level = acl::Level::kAnybody;    // calls up to this level need no further check
  std::shared_ptr<const acl::Rights> rights;  // null unless it is a user, and users are on
  absl::Status refusal;                       // of other calls, without `rights`
  // The user of a token that has expired, or is `superseded` by a new password; otherwise null.
  std::shared_ptr<const acl::Rights> former_user;
  bool superseded = false;
  uint64_t user_id = 0;
  std::string etcd_keyspace;  // of its user; empty: any
  std::string audit_fields;

  admission::Ticket* ticket = nullptr;  // of a unary call that was queued, until it is answered
  mutable std::shared_ptr<CallerWaits> waits;  // null until one of its requests may wait
  bool gone = false;                           // it has cancelled the call, or disconnected
};

}  // namespace kvd::service
