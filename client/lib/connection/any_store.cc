#include "client/lib/connection/any_store.h"

#include <algorithm>
#include <thread>

#include "absl/strings/str_cat.h"
#include "client/lib/connection/cluster_survey.h"
#include "proto/foundation/base/limits.h"
#include "proto/foundation/base/status_message.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/runtime/grpc/channel.h"
#include "proto/network/grpc/grpc_network.h"
#include "proto/types/error.h"
#include "proto/types/error_rules.h"

namespace kvd::client {
namespace {

using std::chrono::steady_clock;

// Until when one of so many tries may take, if they share what is left until `end`.
AnyStore::Time ShareOf(AnyStore::Time end, size_t tries) {
  AnyStore::Time now = steady_clock::now();
  return now + (end - now) / static_cast<int64_t>(tries);
}

}  // namespace

AnyStore::~AnyStore() {
  if (!process_.forked()) return;
  MutexLock lock(&mutex_);
  // Never destroyed: it would close the parent's connection.
  new auto(std::move(kept_));
}

// Submitting and cancelling a job are absent: released programs repeat these calls of kvd::Jobs
// after UNAVAILABLE.
bool AnyStore::ChangesCluster(std::string_view request_type) {
  static constexpr std::string_view kChanges[] = {"BeginRequest",
                                                  "CancelRequest",
                                                  "ChangeAccessRequest",
                                                  "ChangeEtcdKeyspaceRequest",
                                                  "ChangeMembershipRequest",
                                                  "ChangePasswordRequest",
                                                  "ChangeScheduleRequest",
                                                  "ChangeStandbyRequest",
                                                  "ScatterRequest",
                                                  "SetJobSettingRequest",
                                                  "SetSettingRequest",
                                                  "SetStoreLabelRequest",
                                                  "SetStoreStateRequest",
                                                  "TransferLeadershipRequest"};
  const std::string_view name = request_type.substr(request_type.rfind('.') + 1);
  return std::find(std::begin(kChanges), std::end(kChanges), name) != std::end(kChanges);
}

absl::Status AnyStore::Try(const Attempt& attempt, Time end, const CallOptions& options) {
  if (process_.forked()) return process_.Check();
  bool maybe_applied = false;
  const absl::Status status = TryInTurn(attempt, end, options, &maybe_applied);
  const bool definite = status.ok() || RuleFor(status).outcome == WriteOutcome::kFinal;
  if (definite || !options.changes || !maybe_applied) return status;
  return OutcomeUnknownError(FromAbsl(status.message()));
}

absl::Status AnyStore::TryInTurn(const Attempt& attempt, Time end, const CallOptions& options,
                                 bool* maybe_applied) {
  constexpr std::chrono::milliseconds kPause(100);
  absl::Status last;
  bool any_responded = false;
  bool surveys = choice_ != nullptr && choice_->generation() == 0;
  do {
    if (surveys) SurveyNow(choice_, security_, end);
    const Binding binding = FollowChoice();
    if (!binding.chosen && absl::IsFailedPrecondition(binding.obstacle))
      return absl::DeadlineExceededError(binding.obstacle.message());
    surveys = choice_ != nullptr && binding.has_others;
    bool awaits = options.awaits_stores;
    size_t all = Next().second;
    for (size_t tried = 0; tried < all; ++tried) {
      std::string address = Next().first;
      if (!IsCurrent(options.id)) {
        const std::string why = absl::StrCat("job or bulk change ", options.id,
                                             " belongs to a cluster that another one has replaced");
        return *maybe_applied ? OutcomeUnknownError(why) : absl::AbortedError(why);
      }
      Time until = std::max<Time>(ShareOf(end, all - tried), steady_clock::now() + options.takes);
      if (options.awaits_stores) until = std::min(until, end);
      // A store that gets no time would be blamed for the silence of another.
      if (tried > 0 && steady_clock::now() >= until) break;
      auto channel = ChannelTo(address, UseFor(options.bytes));
      const bool settled = AwaitConnection(channel, until);
      if (options.bytes >= kAnnouncedBytesMin) until = std::max(until, end);
      const bool connected = settled && channel->GetState(false) == GRPC_CHANNEL_READY;
      grpc::Status result(grpc::StatusCode::UNAVAILABLE, "the store is unreachable");
      // A call on a failed channel returns the cause at once, which is the result without a wait.
      if (connected || (settled && !options.awaits_stores)) result = attempt(channel, until);
      // Every error of a store has details. gRPC cancels the calls of a store that is stopping.
      const bool lost = connected && !result.ok() && result.error_details().empty();
      absl::Status status = lost && result.error_code() == grpc::StatusCode::CANCELLED
                                ? absl::UnavailableError("the store has cancelled the call")
                                : FromGrpc(result);
      if (!ShouldChangeStore(status)) {
        Keep(address, UseFor(options.bytes), channel);
        const bool repeats =
            surveys && MayMeanFailover(status) &&
            SurveyNow(choice_, security_, end).Repeats(status, binding.cluster, address);
        if (!repeats && ReasonOf(status) != ErrorReason::kRateLimited) return status;
        surveys = false;
        last = status;
        any_responded = awaits = true;
        break;
      }
      status = WithPrefix(status, address, ": ");
      *maybe_applied |= lost || RuleFor(status).outcome == WriteOutcome::kUnknown;
      // A store that does not lead has done nothing.
      const bool leaderless = ReasonOf(status) == ErrorReason::kNotLeader;
      if (!options.repeatable && connected && !leaderless) return status;
      // A store's own error names the cause, which a store that is down cannot.
      const bool responded = connected && absl::IsUnavailable(status);
      if (responded || !any_responded) last = status;
      any_responded = any_responded || responded;
      awaits = awaits || leaderless;
      Leave(address);
    }
    if (!awaits) break;
    std::this_thread::sleep_for(kPause);
  } while (steady_clock::now() < end);
  return last;
}

Binding AnyStore::FollowChoice() {
  if (choice_ == nullptr) return {};
  MutexLock lock(&mutex_);
  Binding binding = choice_->binding();
  if (std::exchange(generation_, binding.generation) != binding.generation) {
    stores_ = StoreRotation(binding.addresses);
    kept_.clear();
    if (cluster_ && cluster_ != binding.cluster) issued_.emplace(UINT64_MAX, 0);
    cluster_ = binding.cluster;
  }
  return binding;
}

void AnyStore::NoteIssued(uint64_t id) {
  MutexLock lock(&mutex_);
  if (id != 0 && issued_) issued_ = {std::min(issued_->first, id), std::max(issued_->second, id)};
}

bool AnyStore::IsCurrent(uint64_t id) {
  MutexLock lock(&mutex_);
  return id == 0 || !issued_ || (issued_->first <= id && id <= issued_->second);
}

std::shared_ptr<grpc::Channel> AnyStore::ChannelTo(const std::string& address, ChannelUse use) {
  MutexLock lock(&mutex_);
  return address == stores_.current() && kept_.contains(use) ? kept_.at(use)
                                                             : MakeChannel(address, security_, use);
}

bool AnyStore::AwaitConnection(const std::shared_ptr<grpc::Channel>& channel, Time until) {
  // A store that is there accepts at once, wherever it is.
  constexpr std::chrono::seconds kConnectMax(3);
  const Time limit = std::min<Time>(until, steady_clock::now() + kConnectMax);
  LivenessCheck check = NewLivenessCheck();
  check.Adopt(channel);
  while (true) {
    const auto state = channel->GetState(/*try_to_connect=*/true);
    if (state != GRPC_CHANNEL_IDLE && state != GRPC_CHANNEL_CONNECTING) return true;
    if (steady_clock::now() >= limit || check.IsFrozen()) return false;
    channel->WaitForStateChange(
        state, std::min<Time>(limit, steady_clock::now() + LivenessCheck::kPollInterval));
  }
}

LivenessCheck AnyStore::NewLivenessCheck(std::string address) {
  MutexLock lock(&mutex_);
  return {std::move(address), stores_.addresses(), security_};
}

std::pair<std::string, size_t> AnyStore::Next() {
  MutexLock lock(&mutex_);
  return {stores_.current(), stores_.addresses().size()};
}

void AnyStore::Keep(const std::string& address, ChannelUse use,
                    const std::shared_ptr<grpc::Channel>& channel) {
  MutexLock lock(&mutex_);
  if (address == stores_.current()) kept_[use] = channel;
}

void AnyStore::Leave(const std::string& address) {
  MutexLock lock(&mutex_);
  // Else another thread has done it.
  if (address != stores_.current()) return;
  stores_.Advance();
  kept_.clear();
}

void AnyStore::Skip() { Leave(Next().first); }

void AnyStore::Add(const std::vector<std::string>& addresses) {
  MutexLock lock(&mutex_);
  for (const std::string& address : addresses) stores_.Add(address);
}

}  // namespace kvd::client
