#include "client/lib/session/session.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "client/lib/session/session_call.h"
#include "proto/foundation/base/limits.h"
#include "proto/foundation/base/status_message.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/runtime/backoff.h"
#include "proto/types/error.h"
#include "proto/types/error_rules.h"

namespace kvd::client {

Session::Session(Loop* loop, Network* network, const SessionOptions& options, Network* surveys)
    : loop_(loop),
      network_(network),
      options_(options),
      // No timestamp for centuries: jobs write under theirs (server/group/state/output_codec.h).
      client_id_(loop->random().Next() | uint64_t{1} << 63),
      cluster_(options.cluster),
      stores_(options.addresses) {
  stores_.set_turn(loop_->random().Below(options.addresses.size()));
  if (options.choice != nullptr)
    surveyor_.emplace(loop, surveys != nullptr ? surveys : network, options.choice,
                      [this] { ReleaseHeld(); });
}

Session::~Session() = default;

void Session::NoteLeader(const std::string& address) {
  if (address.empty()) return;
  leader_ = address;
  stores_.Add(address);
}

void Session::Submit(RequestItem item, MonotonicTime deadline, Callback callback) {
  size_t bytes = item.ByteSizeLong();
  if (bytes > kMessageBytesMax) {
    return callback(LimitError("request", kRequestBytesMax, bytes, "bytes"));
  }
  uint64_t id = next_call_++;
  auto call = std::make_unique<Call>();
  call->read = !NeedsWriter(item);
  call->recipe = IsRecipe(item);
  call->bytes = bytes;
  call->item = std::move(item);
  call->item.set_id(id);
  call->deadline = deadline;
  call->callback = std::move(callback);
  MonotonicTime now = loop_->Now();
  if (const uint64_t wait_ms = call->recipe ? WaitOf(call->item).ms() : 0; wait_ms != 0) {
    if (wait_ms > kWaitMillisMax)
      return call->callback(LimitError("wait.ms", kWaitMillisMax, wait_ms, "ms"));
    call->wait_until = now + milliseconds(wait_ms);
    call->deadline += milliseconds(wait_ms);
  }
  WatchDeadline(id, *call, now);
  bool needs_token = !call->read && now - token_at_ >= options_.token_age_max;
  calls_.try_emplace(calls_.end(), id, std::move(call));
  if (needs_token) {
    wait_for_token_.push_back(id);
    return FetchTokenFor(id);
  }
  Send(id);
}

void Session::Send(uint64_t id) {
  if (HoldsUnbound(id)) return;
  Call& call = *calls_.at(id);
  call.address = AddressFor(call);
  if (!EnterWindow(id, call)) return;
  v1::RequestHeader* header = MutableHeaderOf(&call.item);
  header->set_cluster_id(cluster_.value());
  ++call.attempt;
  if (!call.read) {
    v1::Writer* writer = header->mutable_writer();
    if (call.attempt == 1) {
      writer->set_client_id(client_id_.value());
      writer->set_sequence(next_sequence_++);
      // Above every write this client knows of, and below whatever this one will become.
      writer->set_token(token_.value());
      for (const auto& sent : std::exchange(on_next_write_, {})) sent(token_);
    }
    writer->set_attempt(call.attempt);
  }
  call.waiting_answer = true;
  call.sent_at = loop_->Now();
  Duration timeout =
      std::min(options_.attempt_timeout + BeginWait(call), call.deadline - call.sent_at);
  network_->Call(
      call.address, call.item, timeout,
      lifetime_.Bind([this, id, attempt = call.attempt](absl::StatusOr<ResponseItem> answer) {
        OnAnswer(id, attempt, std::move(answer));
      }));
}

void Session::OnAnswer(uint64_t id, uint32_t attempt, absl::StatusOr<ResponseItem> answer) {
  FollowChoice();
  auto it = calls_.find(id);
  if (it == calls_.end() || it->second->attempt != attempt || !it->second->waiting_answer) return;
  Call& call = *it->second;
  call.waiting_answer = false;
  NoteOutcome(call, answer);
  LeaveWindow(call);
  // An answer of another kind does not say what became of the request.
  if (answer.ok() && !answer->has_error() && !Answers(call.item, *answer)) {
    answer = OutcomeUnknownError("the response type does not match the request");
  }
  if (!answer.ok()) {
    // The store did not answer: another may.
    NoteUnresponsive(call.address);
    if (!absl::IsUnavailable(answer.status())) call.maybe_applied = true;
    // That refusal names the credentials that still work, unlike a failure to connect.
    if (ReasonOf(call.last_error) != ErrorReason::kPermissionsUnknown)
      call.last_error = WithPrefix(answer.status(), call.address, ": ");
    return RetryAfter(id, call, RetryDelay(call));
  }
  if (answer->has_error()) {
    return OnError(id, call, ParseStatus(answer->error().SerializeAsString()));
  }
  const v1::ResponseHeader& header = *HeaderOf(*answer);
  if (!cluster_) cluster_ = ClusterId(header.cluster_id());
  if (header.read_only()) SuspectFailover();
  if (call.recipe) {
    NoteRecipeResponse(call, header);
  } else {
    NoteToken(Timestamp(header.token()), /*fresh=*/!call.read || IsLinearizable(call.item));
    NoteLeader(header.leader_address());
    NoteGroup(call, GroupId(header.group_id()), header.leader_address());
  }
  Finish(id, std::move(answer));
}

void Session::OnError(uint64_t id, Call& call, const absl::Status& error) {
  const ErrorInfo info = InfoOf(error);
  const ErrorRule rule = RuleFor(error);
  call.last_error = WithPrefix(error, call.address, ": ");
  if (call.recipe && info.reason == ErrorReason::kUnsupported) return OnStoreTooOld(id, call);
  if (rule.outcome == WriteOutcome::kUnknown) call.maybe_applied = true;
  if (HoldsRefused(id, call, error)) return;
  // The stores of a replaced cluster may have lost their quorum too.
  if (rule.action == ErrorAction::kTryAnotherStore || info.reason == ErrorReason::kNotLeader)
    SuspectFailover();
  switch (rule.action) {
    case ErrorAction::kRedirect: {
      // Refused before anything was logged. A fresh hint is followed at once, but not in circles.
      bool hint = !info.leader_address.empty() && info.leader_address != call.address;
      ranges_.NoteNotLeader(call.group, call.address);
      if (hint) {
        NoteLeader(info.leader_address);
        call.hint = info.leader_address;
      } else if (leader_ == call.address) {
        leader_.clear();
      }
      if (info.reason == ErrorReason::kShardMoved) {
        ranges_.Forget(RoutingKey(call.item));
        ranges_.NoteLeader(info.group, info.leader_address);
      } else {
        ranges_.NoteLeader(call.group, info.leader_address);
      }
      bool at_once = hint && !call.followed_hint;
      call.followed_hint = at_once;
      if (at_once) return RetryAfter(id, call, Duration::zero());
      break;
    }
    case ErrorAction::kRepeat: ranges_.NoteLost(call.address); [[fallthrough]];
    case ErrorAction::kTryAnotherStore:
      if (leader_ == call.address) leader_.clear();
      if (recipe_store_ == call.address) recipe_store_.clear();
      break;
    case ErrorAction::kWait: break;
    case ErrorAction::kRenewToken:
      NoteToken(info.fresh_token, /*fresh=*/true);
      if (call.maybe_applied) return Finish(id, OutcomeUnknownError(FromAbsl(error.message())));
      MutableHeaderOf(&call.item)->mutable_writer()->set_token(info.fresh_token.value());
      return RetryAfter(id, call, Duration::zero());
    case ErrorAction::kFail:
      if (!call.too_old.empty()) recipe_store_ = call.address;
      return Fail(id, call, error);
  }
  RetryAfter(id, call, std::max<Duration>(milliseconds(info.retry_after_ms), RetryDelay(call)));
}

void Session::Fail(uint64_t id, const Call& call, const absl::Status& error) {
  // An earlier attempt may still be applied, although this one was refused.
  const bool unknown =
      RuleFor(error).outcome != WriteOutcome::kFinal && call.maybe_applied && !call.read;
  Finish(id, unknown ? OutcomeUnknownError(FromAbsl(error.message())) : error);
}

Duration Session::RetryDelay(const Call& call) {
  return Backoff{options_.backoff_min, options_.backoff_max}.JitteredDelay(call.attempt,
                                                                           &loop_->random());
}

void Session::RetryAfter(uint64_t id, Call& call, Duration delay) {
  if (loop_->Now() + delay >= call.deadline) return;  // the deadline's timer ends it
  call.retry_timer = loop_->After(delay, [this, id] {
    if (calls_.contains(id)) Send(id);
  });
}

// Most calls complete long before their deadline. New calls share one timer, and only those that
// outlast it get their own.
void Session::WatchDeadline(uint64_t id, Call& call, MonotonicTime now) {
  constexpr Duration kSharedFor = milliseconds(100);
  if (call.deadline <= now + kSharedFor) return SetDeadlineTimer(id, call);
  if (new_calls_timer_ != nullptr) return;
  new_calls_timer_ = loop_->After(kSharedFor, [this, id] {
    for (auto it = calls_.lower_bound(id); it != calls_.end(); ++it) {
      if (it->second->deadline_timer == nullptr) SetDeadlineTimer(it->first, *it->second);
    }
    new_calls_timer_.reset();
  });
}

void Session::SetDeadlineTimer(uint64_t id, Call& call) {
  Duration left = std::max<Duration>(EndOf(call) - loop_->Now(), Duration::zero());
  call.deadline_timer = loop_->After(left, [this, id] { OnDeadline(id); });
}

void Session::OnDeadline(uint64_t id) {
  auto it = calls_.find(id);
  if (it == calls_.end()) return;
  Call& call = *it->second;
  // The deadline may have moved while the call was queued.
  if (EndOf(call) > loop_->Now()) return SetDeadlineTimer(id, call);
  // Otherwise calls with a deadline below the attempt timeout would never leave a frozen store.
  constexpr Duration kSilenceMin = milliseconds(100);
  const MonotonicTime due = std::max(call.sent_at, call.wait_until.value_or(kLongAgo));
  if (call.waiting_answer && loop_->Now() - due >= kSilenceMin) NoteUnresponsive(call.address);
  Finish(id, Unanswered(call));
}

void Session::FailAll() {
  for (auto& [address, window] : windows_) window.waiting.clear();
  while (!calls_.empty()) Finish(calls_.begin()->first, Unanswered(*calls_.begin()->second));
}

absl::Status Session::Unanswered(const Call& call) const {
  // The call waited for a token: say why none came.
  if (call.attempt == 0) return Unsent(call);
  std::string why = absl::StrCat("no response after ", call.attempt,
                                 call.attempt == 1 ? " attempt" : " attempts");
  if (!call.last_error.ok()) absl::StrAppend(&why, "; last: ", call.last_error.message());
  if (!call.too_old.empty()) absl::StrAppend(&why, "; ", kNeedsUpgradedStore);
  if (!call.read && (call.maybe_applied || call.waiting_answer)) return OutcomeUnknownError(why);
  return absl::DeadlineExceededError(why);
}

void Session::Finish(uint64_t id, absl::StatusOr<ResponseItem> result) {
  std::unique_ptr<Call> call = std::move(calls_.extract(id).mapped());
  LeaveWindow(*call);
  call->callback(std::move(result));
}

}  // namespace kvd::client
