#include "server/request/forward/proxy_writer.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/types/error_rules.h"
#include "server/request/protocol/translate.h"

namespace kvd::service {

bool IsRetriableWrite(const RequestItem& item) {
  return !IsRead(item) && !item.has_transaction_step() && !item.has_etcd_write();
}

void AllowForEarlierAttempt(const absl::Status& earlier, ResponseItem* response) {
  absl::Status error = ErrorOf(*response);
  if (error.ok() || RuleFor(error).outcome == WriteOutcome::kFinal) return;
  response->clear_error();
  SetError(OutcomeUnknownError(
               absl::StrCat(earlier.message(), "; the retry has failed: ", error.message())),
           response);
}

void ProxyWriter::Identify(const Route& route, v1::Writer* writer) {
  // Jobs write under their timestamps, which lack the highest bit.
  if (client_id_ == 0) client_id_ = loop_->random().Next() | uint64_t{1} << 63;
  if (route.here != nullptr) NoteToken(route.group, route.here->meta().clock);
  writer->set_client_id(client_id_);
  writer->set_sequence(++last_sequence_);
  writer->set_attempt(1);
  // A token of 0 would be accepted, but allow no retry. An old one is refused with a fresh one.
  writer->set_token(std::max({writer->token(), tokens_[route.group].value(), uint64_t{1}}));
}

void ProxyWriter::NoteToken(GroupId group, Timestamp token) {
  tokens_[group] = std::max(tokens_[group], token);
}

}  // namespace kvd::service
