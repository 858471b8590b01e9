// The record of a schedule as operators see it. Pure.
#pragma once

#include "server/cluster/records/schedule_machine.h"
#include "server/controller/backup/cluster_facts.h"

namespace kvd::node {

// Without the current failure, which only the driver knows.
v1::BackupScheduleStatus StatusOf(const ScheduleRecord& record, const ClusterFacts& facts);

}  // namespace kvd::node
