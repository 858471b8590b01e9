// Describes a request of etcd's API for admission and for the log of slow requests. Pure.
#pragma once

#include <google/protobuf/message.h>

#include "server/admission/cost.h"
#include "server/admission/slow_log.h"

namespace kvd::etcd {

struct RequestSummary {
  admission::Cost cost;
  // The first key or range that the request names, without the keyspace's prefix.
  admission::KeyStart key;
  admission::KeyStart end;
};

RequestSummary Summarize(const google::protobuf::Message& request);

}  // namespace kvd::etcd
