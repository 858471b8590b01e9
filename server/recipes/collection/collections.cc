#include "server/recipes/collection/collections.h"

#include "proto/types/error.h"

namespace kvd::served {

void Collections::Execute(const CallPtr& call) {
  runner_.Serve(call, {}, [](Transaction&) { return UnsupportedError("collections"); });
}

}  // namespace kvd::served
