// What a group's leader tells the coordinator about a job's input.
#pragma once

#include "server/cluster/jobs/job_station.h"
#include "server/node/node_context.h"

namespace kvd::node {

// Call on the store's loop. `station` is null if this store does not run jobs.
void CutJob(const NodeContext& node, JobStation* station, const wire::JobCutRequest& request,
            const StoreDone& done);

}  // namespace kvd::node
