// Answers a read of etcd's keyspace from a replica of its group. Runs on the group's loop, within
// an attempt (proto/foundation/runtime/attempt.h).
#pragma once

#include <string>

#include "absl/status/status.h"
#include "kvd/internal/v1/etcd.pb.h"
#include "proto/foundation/runtime/time.h"
#include "server/group/data_group.h"

namespace kvd::etcd {

// Requires: the replica may answer the read now. An error that is no refusal (etcd/errors.h) means
// that the state could not be read.
absl::Status AnswerQuery(const internal::v1::EtcdQuery& query, shard::DataGroup* group,
                         MonotonicTime now, internal::v1::EtcdAnswer* answer);

// Whether the bytes are an EtcdQuery for a page of more than one key.
bool ReadsRange(const std::string& query);

}  // namespace kvd::etcd
