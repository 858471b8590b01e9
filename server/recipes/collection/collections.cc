#include "server/recipes/collection/collections.h"

#include "proto/foundation/base/check.h"
#include "server/recipes/collection/operations.h"

namespace kvd::served {

Collections::Collections(Runner* runner)
    : runner_(*runner), collections_(runner->context().loop, [runner](const std::string& prefix) {
        return std::make_shared<Collection>(runner, prefix);
      }) {}

void Collections::Execute(const CallPtr& call) {
  const std::string& name = RoutingKey(call->request());
  const CollectionPtr& collection = collections_.Of(name.ends_with('/') ? name : name + '/');
  if (!collection->name_status().ok()) return call->Respond(collection->name_status());
  switch (call->request().request_case()) {
    case RequestItem::kWriteRecord: return WriteRecord(&runner_, collection, call);
    case RequestItem::kFindRecords: return FindRecords(&runner_, collection, call);
    case RequestItem::kGetCollection: return GetCollection(&runner_, collection, call);
    case RequestItem::kChangeIndex: return ChangeIndex(&runner_, collection, call);
    case RequestItem::kVerifyCollection: return VerifyCollection(&runner_, collection, call);
    default: KVD_CHECK(call->request().has_clear_collection());
  }
  ClearCollection(&runner_, collection, call);
}

}  // namespace kvd::served
