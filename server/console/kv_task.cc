#include "server/console/kv_task.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "proto/types/error.h"
#include "proto/types/error_rules.h"

namespace kvd::console {
namespace {

// Stored data has the console's origin. A browser must not render it, run it as a script, load it
// into another site's page, or keep it in its cache.
service::HttpResponse MadeInert(service::HttpResponse response) {
  response.fields.emplace_back("Content-Security-Policy",
                               "sandbox; default-src 'none'; frame-ancestors 'none'");
  response.fields.emplace_back("X-Content-Type-Options", "nosniff");
  response.fields.emplace_back("Cross-Origin-Resource-Policy", "same-origin");
  response.fields.emplace_back("Cache-Control", "no-store");
  return response;
}

// Reserves 412 for ETags, 429 for errors that pass, and 408 for requests that were not executed.
int KvHttpCodeOf(const absl::Status& error) {
  if (absl::IsFailedPrecondition(error)) return 409;
  if (absl::IsResourceExhausted(error) && ActionFor(error) != ErrorAction::kWait) return 507;
  if (absl::IsCancelled(error)) return 503;
  return service::HttpCodeOf(error.code());
}

}  // namespace

service::HttpResponse KvErrorResponse(const KvFailure& failure) {
  service::HttpResponse response{failure.code != 0 ? failure.code : KvHttpCodeOf(failure.status),
                                 service::kJsonType, FormatError(failure.status) + "\n",
                                 failure.fields};
  if (response.code == 401)
    response.fields.emplace_back("WWW-Authenticate", "Bearer realm=\"kvd\"");
  // Some clients retry any request that has this field, so it implies that nothing was applied.
  const ErrorAction action = ActionFor(failure.status);
  if (action == ErrorAction::kWait || action == ErrorAction::kRedirect) {
    const uint64_t seconds =
        std::max<uint64_t>(1, (InfoOf(failure.status).retry_after_ms + 999) / 1000);
    response.fields.emplace_back("Retry-After", absl::StrCat(seconds));
  }
  return MadeInert(std::move(response));
}

KvTask::KvTask(KvExchangePtr exchange, StartCall start, admission::Holdings::Hold open)
    : exchange_(std::move(exchange)),
      start_(std::move(start)),
      open_(std::move(open)),
      planned_(exchange_->Begin()) {}

void KvTask::Resume(service::HttpWriter* writer) {
  if (call_ == nullptr) {
    if (service::HttpClock::now() >= start_at_)
      call_ = start_(FindMethod(planned_.route).value(), *planned_.request);
    return;
  }
  std::optional<KvStep> step = Poll();
  if (!step) return;
  if (const auto* next = std::get_if<KvCall>(&*step)) {
    EndCall();
    planned_ = *next;
    received_ = false;
    start_at_ = service::HttpClock::now() + next->delay;
    return;
  }
  // The call remains, because it accounts for the response's memory until that is sent.
  exchange_.reset();
  if (const auto* failure = std::get_if<KvFailure>(&*step))
    return writer->Respond(KvErrorResponse(*failure));
  writer->Respond(MadeInert(std::get<service::HttpResponse>(*std::move(step))));
}

service::HttpClock::time_point KvTask::deadline() const {
  return call_ == nullptr ? start_at_ : HttpTask::deadline();
}

std::optional<KvStep> KvTask::Poll() {
  while (std::optional<LocalCall::Event> event = call_->Take()) {
    if (event->end) return event->end->ok() ? exchange_->OnSuccess() : OnError(*event->end);
    received_ = true;
    grpc::Slice bytes;
    (void)event->response.DumpToSingleSlice(&bytes);  // fails only for an empty buffer
    if (!planned_.response->ParseFromArray(bytes.begin(), static_cast<int>(bytes.size())))
      return KvFailure{absl::InternalError("the store's response cannot be parsed")};
    if (!exchange_->OnResponse()) return exchange_->OnSuccess();
  }
  return std::nullopt;
}

KvStep KvTask::OnError(const absl::Status& error) {
  constexpr std::chrono::seconds kRetryTimeout(5);
  const auto elapsed = service::HttpClock::now() - created_at_;
  if (received_ || ActionFor(error) != ErrorAction::kRedirect || elapsed >= kRetryTimeout)
    return exchange_->OnError(error);
  KvCall retry = planned_;
  retry.delay =
      std::chrono::milliseconds(20) + std::chrono::floor<std::chrono::milliseconds>(elapsed / 4);
  return retry;
}

void KvTask::EndCall() {
  if (call_ != nullptr) std::exchange(call_, nullptr)->Cancel();
}

}  // namespace kvd::console
