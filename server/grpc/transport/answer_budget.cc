#include "server/grpc/transport/answer_budget.h"

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/check.h"
#include "proto/types/error.h"

namespace kvd::service {
namespace {

constexpr int kRetryMillis = 100;

}  // namespace

absl::Status AnswerBudget::Check(size_t bytes) const {
  if (HasRoom(bytes)) return absl::OkStatus();
  return BusyError(
      absl::StrCat("no buffer space for a response of ", bytes, " bytes: ", bytes_,
                   " bytes are waiting for clients to read them, the limit is ", bytes_max_),
      kRetryMillis);
}

void AnswerBudget::Return(size_t bytes) {
  KVD_CHECK(bytes_ >= bytes);
  bytes_ -= bytes;
}

}  // namespace kvd::service
