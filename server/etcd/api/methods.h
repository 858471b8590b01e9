// The methods of etcd's API. Thread-safe.
#pragma once

#include <vector>

#include "server/etcd/api/call.h"

namespace kvd::etcd {

// The release of etcd whose behaviour clients may expect. Kubernetes sends progress requests on
// watches only from this release on.
inline constexpr char kEtcdVersion[] = "3.4.31";
inline constexpr char kEtcdClusterVersion[] = "3.4.0";

// All methods of the services in proto/etcd.
const std::vector<Method>& Methods();

// An empty message of one of their types.
MessagePtr NewMessage(const google::protobuf::Descriptor* type);

}  // namespace kvd::etcd
