// Parses the serialized messages that the responses of stores carry.
#pragma once

#include <string>
#include <string_view>

#include "absl/strings/str_cat.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/types/error.h"
#include "server/cluster/routing/store_caller.h"

namespace kvd::node {

// `field` selects the message. A store below the cluster version `needed` does not know the
// request: that error begins with `what_needs`, such as "bulk changes need".
template <class Message>
absl::StatusOr<Message> Unwrap(const absl::StatusOr<wire::StoreResponse>& response,
                               const std::string& (wire::StoreResponse::*field)() const,
                               std::string_view what_needs, uint32_t needed) {
  if (ReasonOf(response.status()) == ErrorReason::kUnsupported) {
    return absl::FailedPreconditionError(
        absl::StrCat(ToAbsl(what_needs), " cluster version ", needed,
                     ", and a store runs an older version of kvd: upgrade all stores"));
  }
  if (!response.ok()) return response.status();
  Message message;
  if (message.ParseFromString(((*response).*field)())) return message;
  return absl::InternalError("the response of another store is malformed");
}

}  // namespace kvd::node
