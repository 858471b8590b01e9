// The checks of a request to begin a bulk change. Pure.
#pragma once

#include "absl/status/statusor.h"
#include "kvd/v1/bulk.pb.h"
#include "mapreduce/coordinator/state/state.h"
#include "shardctrler/scheduler/load.h"
#include "shardctrler/state/state.h"

namespace kvd::node {

// Returns the request with its defaults filled in and its ranges clipped to the clients' keys.
// INVALID_ARGUMENT if it breaks a rule of bulk.proto.
absl::StatusOr<v1::BeginChangeRequest> NormalizeBegin(v1::BeginChangeRequest request);

// FAILED_PRECONDITION if the change overlaps etcd's keyspace, and DiskFull if its rows do not fit
// on a store. Requires: the request is normalised.
absl::Status CheckBeginFits(const v1::BeginChangeRequest& request,
                            const shardctrler::State& cluster,
                            const shardctrler::ClusterLoad& load);

// For a request that deletes all keys because it has no range: INVALID_ARGUMENT if the setting
// require-delete-range forbids that.
absl::Status CheckAbsentRangeAllowed(const shardctrler::State& cluster);

// Refuses a change whose rows an unfinished job is going to replace: ABORTED if the job will end,
// FAILED_PRECONDITION if it is continuous. Deletes are exempt, and so are a restore and a wider
// undo under a continuous job, which then computes its output again.
absl::Status CheckNoJobReplaces(const v1::BeginChangeRequest& request, const jobs::State& jobs);

}  // namespace kvd::node
