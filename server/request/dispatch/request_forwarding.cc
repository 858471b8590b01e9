#include "server/request/dispatch/request_forwarding.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/fault_point.h"
#include "server/request/protocol/translate.h"

namespace kvd::service {
namespace {

// A larger request is not copied for a redirect or a retry.
constexpr size_t kKeptBytesMax = 256 << 10;
constexpr Duration kLeaderNewsDelay = milliseconds(50);

}  // namespace

bool RequestForwarding::CanForward(const Request& request, const Route& route) const {
  if (forwarder_ == nullptr || HeaderOf(request.item)->forwarded()) return false;
  return route.leader != context_.identity.store && !route.address.empty();
}

RequestItem RequestForwarding::PassedOn(const RequestPtr& request, const Route& route, bool kept) {
  RequestItem item;
  if (kept) {
    item = request->item;
  } else {
    item.set_id(request->item.id());
    item.Swap(&request->item);
    request->item.set_id(item.id());
  }
  MutableHeaderOf(&item)->set_forwarded(true);
  MutableHeaderOf(&item)->set_group_id(route.group.value());
  return item;
}

void RequestForwarding::ToOtherLoop(const RequestPtr& request, const Route& route) {
  KVD_FAULT_POINT(kCrossesLoops);
  // The other loop takes a client's get or put over, as if it had arrived there, which saves a
  // copy. The group ID marks it, so that loops with different maps do not pass it back and forth.
  v1::RequestHeader* header = MutableHeaderOf(&request->item);
  bool plain = request->item.has_get() ||
               (request->item.has_put() && request->item.put().conditions().empty());
  bool untried =
      request->hops == Request::kHopsMax && request->retries == 0 && header->group_id() == 0;
  if (plain && untried && !request->office) {
    header->set_group_id(route.group.value());
    return loops_->Carry(route.group, std::move(request->item), std::move(request->done));
  }
  // As with another store, the target group decides, and this dispatcher follows its redirects.
  bool kept = request->hops > 0 && request->item.ByteSizeLong() <= kKeptBytesMax;
  loops_->Carry(
      route.group, PassedOn(request, route, kept),
      [this, alive = context_.lifetime.Observe(), request, route, kept](ResponseItem answer) {
        if (!alive.expired()) return OnForwarded(request, route, kept, std::move(answer));
        answer.set_id(request->item.id());
        request->done(std::move(answer));
      });
}

void RequestForwarding::Forward(const RequestPtr& request, const Route& route) {
  KVD_FAULT_POINT(kForwarding);
  ++forwarded_;
  bool write = IsRetriableWrite(request->item);
  bool anonymous = write && HeaderOf(request->item)->writer().client_id() == 0 && request->hops > 0;
  if (anonymous) proxy_writer_.Identify(route, MutableHeaderOf(&request->item)->mutable_writer());
  // Only this store can retry an anonymous write.
  bool kept = anonymous || (request->hops > 0 && (request->retries > 0 ||
                                                  request->item.ByteSizeLong() <= kKeptBytesMax));
  if (write && request->retries == 0) request->forwarded_at = context_.loop->Now();
  bool read = IsRead(request->item);
  auto done = [=, this](absl::StatusOr<ResponseItem> answer) {
    if (!answer.ok()) {
      std::string why = absl::StrCat("store ", route.leader.value(), " at ", route.address,
                                     " did not respond: ", answer.status().message());
      // It does not matter whether a read was executed.
      answer = read || absl::IsUnavailable(answer.status()) ? absl::UnavailableError(why)
                                                            : OutcomeUnknownError(why);
    }
    if (write && kept && !request->one_attempt && RetryWrite(request, route, answer)) return;
    if (anonymous && ReleaseIdentity(request, route, answer)) return context_.dispatch(request);
    OnForwarded(request, route, kept, std::move(answer));
  };
  forward_monitor_.Forward(route, PassedOn(request, route, kept), std::move(done));
}

bool RequestForwarding::RetryWrite(const RequestPtr& request, const Route& route,
                                   const absl::StatusOr<ResponseItem>& answer) {
  constexpr int kRetriesMax = 2;
  absl::Status error = answer.ok() ? ErrorOf(*answer) : answer.status();
  if (ReasonOf(error) != ErrorReason::kOutcomeUnknown || request->retries == kRetriesMax)
    return false;
  // After the forwarder's timeout, the client is unlikely to be waiting still.
  constexpr Duration kAgeMax = std::chrono::seconds(5);
  if (context_.loop->Now() > request->forwarded_at + kAgeMax) return false;
  if (request->retries++ == 0) {
    request->done = [error, done = std::move(request->done)](ResponseItem response) {
      AllowForEarlierAttempt(error, &response);
      done(std::move(response));
    };
  }
  // Only a later attempt always records its result, which stops the earlier one.
  v1::Writer* writer = MutableHeaderOf(&request->item)->mutable_writer();
  writer->set_attempt(std::max(writer->attempt(), 2U));
  context_.router->NoteLost(route);
  request->hops = Request::kHopsMax;
  request->leader_deadline = kLongAgo;
  context_.dispatch(request);
  return true;
}

bool RequestForwarding::ReleaseIdentity(const RequestPtr& request, const Route& route,
                                        const absl::StatusOr<ResponseItem>& answer) {
  v1::Writer* writer = MutableHeaderOf(&request->item)->mutable_writer();
  writer->clear_client_id();
  writer->clear_sequence();
  if (!answer.ok()) return false;
  if (const v1::ResponseHeader* header = HeaderOf(*answer))
    proxy_writer_.NoteToken(route.group, Timestamp(header->token()));
  ErrorInfo info = InfoOf(ErrorOf(*answer));
  if (info.reason != ErrorReason::kSessionExpired) return false;
  proxy_writer_.NoteToken(route.group, info.fresh_token);
  --request->hops;
  return true;
}

void RequestForwarding::OnForwarded(const RequestPtr& request, const Route& route, bool kept,
                                    absl::StatusOr<ResponseItem> answer) {
  ErrorInfo info = InfoOf(answer.ok() ? ErrorOf(*answer) : answer.status());
  bool elsewhere =
      info.reason == ErrorReason::kNotLeader || info.reason == ErrorReason::kShardMoved;
  if (!answer.ok()) context_.router->NoteLost(route);
  if (elsewhere) context_.router->Note(request->key, request->reverse, route, info);
  // Certainly not executed there.
  bool free = elsewhere || (!answer.ok() && absl::IsUnavailable(answer.status()));
  if (free && kept && request->hops > 0) {
    Route next = routing_.RouteOf(*request);
    bool other = next.group != route.group || next.leader != route.leader;
    --request->hops;
    if (other && next.group) return context_.dispatch(request);
    // The replica here is about to learn that its leader is gone.
    bool first = request->leader_deadline == kLongAgo;
    if (first && next.here != nullptr && info.reason != ErrorReason::kShardMoved && !next.guessed &&
        waiting_.AwaitLeader(request, next.group, context_.loop->Now() + kLeaderNewsDelay))
      return;
  }
  // A guess that was wrong tells the client nothing: the group has no known leader.
  if (!answer.ok() && free && route.guessed)
    answer = NotLeadingError(route, context_.identity.store);
  if (!answer.ok()) return routing_.Refuse(request, route, answer.status());
  answer->set_id(request->item.id());
  request->done(*std::move(answer));
}

}  // namespace kvd::service
