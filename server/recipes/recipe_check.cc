#include "server/recipes/recipe_check.h"

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/limits.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/types/error.h"
#include "proto/types/lease_records.h"
#include "server/recipes/queue/queue_keys.h"

namespace kvd::served {
namespace {

absl::Status CheckAtMost(std::string_view field, uint64_t seen, uint64_t limit,
                         std::string_view unit = "") {
  return seen <= limit ? absl::OkStatus() : LimitError(field, limit, seen, unit);
}

absl::Status CheckSet(std::string_view field, uint64_t seen) {
  return seen != 0 ? absl::OkStatus() : LimitError(field, 1, 0, "");
}

absl::Status CheckName(std::string_view field, const std::string& name) {
  // The longest key that has a lease is the name, one character and a number.
  constexpr size_t kNameBytesMax =
      kKeyBytesMax - lease::kLeaseKeyBytes - 1 - recipes::kNumberDigits;
  if (!IsOwnKey(name)) return CheckAtMost(field, name.size(), kNameBytesMax, "bytes");
  return absl::InvalidArgumentError(absl::StrCat(ToAbsl(field), ": names that begin with ",
                                                 kOwnMarkBytes,
                                                 " bytes 0xff are reserved for internal use"));
}

absl::Status CheckFields(const v1::AcquireRequest& request) {
  absl::Status status =
      request.number() != 0 ? absl::OkStatus() : CheckSet("lease_id", request.lease_id());
  status.Update(
      CheckAtMost("mode", static_cast<uint32_t>(request.mode()), v1::AcquireRequest::Mode_MAX));
  status.Update(CheckAtMost("number", request.number(), recipes::kNumberMax));
  return status;
}

absl::Status CheckFields(const v1::ReleaseRequest& request) {
  absl::Status status = CheckSet("number", request.number());
  status.Update(CheckAtMost("number", request.number(), recipes::kNumberMax));
  status.Update(CheckSet("version", request.version()));
  return status;
}

absl::Status CheckFields(const v1::PushRequest& request) {
  // A delayed item begins with its attempts.
  const size_t bytes_max = kValueBytesMax - (request.delay_ms() != 0 ? 2 : 0);
  absl::Status status = CheckAtMost("value", request.value().size(), bytes_max, "bytes");
  status.Update(CheckAtMost("delay", request.delay_ms(), kTtlMillisMax, "ms"));
  return status;
}

absl::Status CheckFields(const v1::TakeRequest& request) {
  absl::Status status = CheckSet("lease_id", request.lease_id());
  status.Update(CheckAtMost("count", request.count(), kQueueBatchMax));
  return status;
}

absl::Status CheckFields(const v1::FinishRequest& request) {
  return CheckAtMost("action", static_cast<uint32_t>(request.action()),
                     v1::FinishRequest::Action_MAX);
}

absl::Status CheckFields(const v1::GetQueueRequest& request) {
  return CheckAtMost("peek", request.peek(), kQueueBatchMax);
}

template <class Request>
absl::Status Check(const Request& request) {
  absl::Status status = CheckName("name", request.name());
  if constexpr (requires { request.wait(); })
    status.Update(CheckAtMost("wait.ms", request.wait().ms(), kWaitMillisMax, "ms"));
  if constexpr (requires { request.retry(); }) {
    status.Update(CheckName("retry.dead_letter", request.retry().dead_letter()));
    status.Update(CheckAtMost("delay", request.retry().delay_ms(), kTtlMillisMax, "ms"));
  }
  if constexpr (requires { CheckFields(request); }) status.Update(CheckFields(request));
  return status;
}

}  // namespace

absl::Status CheckRecipe(const RequestItem& item) {
  return WithOperation(item, [&](auto operation) {
    if constexpr (kv::RecipeRequest<typename decltype(operation)::Request>)
      return Check(operation.RequestOf(item));
    return absl::OkStatus();
  });
}

}  // namespace kvd::served
