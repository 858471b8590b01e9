#include "server/etcd/api/methods.h"

#include "etcd/auth.pb.h"
#include "etcd/cluster.pb.h"
#include "etcd/election.pb.h"
#include "etcd/import.pb.h"
#include "etcd/lock.pb.h"
#include "etcd/watch.pb.h"

namespace kvd::etcd {

const std::vector<Method>& Methods() {
  static const std::vector<Method> methods = [] {
    std::vector<Method> all;
    // One message of each file.
    for (const auto* type :
         {etcdserverpb::RangeRequest::descriptor(), etcdserverpb::WatchRequest::descriptor(),
          etcdserverpb::LeaseStatus::descriptor(), etcdserverpb::Member::descriptor(),
          etcdserverpb::AuthenticateRequest::descriptor(), v3lockpb::LockRequest::descriptor(),
          v3electionpb::LeaderKey::descriptor(), v1::LoadRequest::descriptor()}) {
      for (int s = 0; s < type->file()->service_count(); ++s) {
        const auto* service = type->file()->service(s);
        for (int m = 0; m < service->method_count(); ++m) all.push_back(service->method(m));
      }
    }
    return all;
  }();
  return methods;
}

MessagePtr NewMessage(const google::protobuf::Descriptor* type) {
  return MessagePtr(
      google::protobuf::MessageFactory::generated_factory()->GetPrototype(type)->New());
}

}  // namespace kvd::etcd
