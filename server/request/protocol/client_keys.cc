#include "server/request/protocol/client_keys.h"

#include <string>

#include "absl/strings/str_cat.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/types/own_keys.h"

namespace kvd::service {
namespace {

absl::Status Refused(std::string_view field) {
  return absl::InvalidArgumentError(absl::StrCat(ToAbsl(field), ": keys that begin with ",
                                                 kOwnMarkBytes,
                                                 " bytes 0xff are reserved for internal use"));
}

template <class Messages>
bool HaveOwnKey(const Messages& messages) {
  for (const auto& message : messages) {
    if (IsOwnKey(message.key())) return true;
  }
  return false;
}

absl::Status KeepRange(v1::KeyRange* range) {
  if (IsOwnKey(range->start())) return Refused("range.start");
  if (const std::string& end = ClientsEnd(range->end()); &end != &range->end()) range->set_end(end);
  return absl::OkStatus();
}

absl::Status KeepConditions(google::protobuf::RepeatedPtrField<v1::Condition>* conditions) {
  if (HaveOwnKey(*conditions)) return Refused("conditions");
  for (v1::Condition& condition : *conditions) {
    if (!condition.has_unchanged()) continue;
    const std::string& end = ClientsEnd(condition.unchanged().end());
    if (&end != &condition.unchanged().end()) condition.mutable_unchanged()->set_end(end);
  }
  return absl::OkStatus();
}

// By the fields that the request's message has: another operation needs nothing here.
template <class Request>
absl::Status Keep(Request* request) {
  if constexpr (requires { request->keys(0); }) {
    for (const std::string& key : request->keys()) {
      if (IsOwnKey(key)) return Refused("keys");
    }
  }
  if constexpr (requires { IsOwnKey(request->key()); }) {
    if (IsOwnKey(request->key())) return Refused("key");
  }
  if constexpr (requires { request->operations(); }) {
    if (HaveOwnKey(request->operations()) || HaveOwnKey(request->otherwise()))
      return Refused("operations");
  }
  if constexpr (requires { request->mutable_range(); }) {
    absl::Status kept = KeepRange(request->mutable_range());
    if (!kept.ok()) return kept;
  }
  if constexpr (requires { request->mutable_conditions(); })
    return KeepConditions(request->mutable_conditions());
  return absl::OkStatus();
}

}  // namespace

absl::Status KeepToClientsKeys(RequestItem* item) {
  if (item->scan().own_keys() || item->changes().watch().own_keys()) return absl::OkStatus();
  return WithOperation(*item,
                       [&](auto operation) { return Keep(operation.MutableRequestOf(item)); });
}

}  // namespace kvd::service
