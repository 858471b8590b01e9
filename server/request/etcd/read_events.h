// The events of etcd's keyspace from a revision on: from the group's latest changes in memory, or
// else from the revisions' records. Runs on the group's loop, within an attempt.
#pragma once

#include "absl/status/status.h"
#include "kvd/internal/v1/etcd.pb.h"
#include "server/group/data_group.h"
#include "server/group/etcd/keyspace_reader.h"

namespace kvd::etcd {

absl::Status ReadEvents(const internal::v1::EtcdQuery::Events& asked, const shard::DataGroup& group,
                        const KeyspaceReader& reader, internal::v1::EtcdAnswer::Events* out);

}  // namespace kvd::etcd
