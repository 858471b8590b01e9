// The methods of etcd's API. Thread-safe.
#pragma once

#include <vector>

#include "server/etcd/api/call.h"

namespace kvd::etcd {

// The release of etcd whose behaviour clients may expect. kubeadm 1.34 accepts no earlier one.
inline constexpr char kEtcdVersion[] = "3.5.24";
inline constexpr char kEtcdClusterVersion[] = "3.5.0";

// All methods of the services in proto/etcd.
const std::vector<Method>& Methods();

// An empty message of one of their types.
MessagePtr NewMessage(const google::protobuf::Descriptor* type);

}  // namespace kvd::etcd
