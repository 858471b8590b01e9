// The writer identity that a store gives to the anonymous writes that it forwards, so that it can
// retry them: docs/internals/exactly-once.md. Lives on the dispatcher's loop.
#pragma once

#include <map>

#include "proto/items/items.h"
#include "server/request/protocol/router.h"

namespace kvd::service {

// Whether groups detect a retry of this kind of request by its writer identity.
bool IsRetriableWrite(const RequestItem& item);

// Replaces an error by OUTCOME_UNKNOWN, unless it is the result of all attempts of its write.
void AllowForEarlierAttempt(const absl::Status& earlier, ResponseItem* response);

class ProxyWriter {
 public:
  explicit ProxyWriter(Loop* loop) : loop_(loop) {}

  // Makes `writer` the first attempt of a new write to the route's group.
  void Identify(const Route& route, v1::Writer* writer);
  // The group has issued this timestamp.
  void NoteToken(GroupId group, Timestamp token);

 private:
  Loop* const loop_;
  uint64_t client_id_ = 0;
  uint64_t last_sequence_ = 0;
  std::map<GroupId, Timestamp> tokens_;
};

}  // namespace kvd::service
