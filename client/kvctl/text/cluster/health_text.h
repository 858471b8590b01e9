// What kvctl health shows, and what a store or a group is now. What stores send is escaped. Pure
// functions.
#pragma once

#include <string>

#include "client/kvctl/text/cluster/cluster_text.h"
#include "kvd/v1/backups.pb.h"
#include "kvd/v1/controller.pb.h"

namespace kvd::kvctl {

// Exit code of health and status when the cluster is in trouble.
inline constexpr int kInTrouble = 1;

// Whether the cluster is healthy: no trouble is more than a notice.
bool IsHealthy(const v1::ListTroublesResponse& told);

// The verdict in the first line; the ages of the last good backup and the oldest pin, if there are
// any; then each trouble, the worst first, with its meaning and the command that helps.
std::string HealthText(const v1::ListTroublesResponse& told,
                       const v1::ListSchedulesResponse& schedules = {});
// {"healthy": ..., "whole": ..., "troubles": [...]}, and "last_backup" and "oldest_pin" if set.
std::string HealthJson(const v1::ListTroublesResponse& told);

// Whether all stores answered, and none tells of a damaged or missing state.
bool AllUp(const StoreAnswers& answers);

std::string ConditionText(const v1::ListStoresResponse::Store& store);
std::string ConditionText(const v1::ListGroupsResponse::Group& group);
// A group's; "(old)" where no leader tells it.
std::string SizeText(const v1::ListGroupsResponse::Group& group);

}  // namespace kvd::kvctl
