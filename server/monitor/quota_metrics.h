// The metrics of storage quotas, which the controller's leader exports.
#pragma once

#include "kvd/v1/access.pb.h"
#include "server/http/metrics.h"

namespace kvd::monitor {

void CollectQuotas(const v1::ListQuotasResponse& quotas, service::Metrics* metrics);

}  // namespace kvd::monitor
