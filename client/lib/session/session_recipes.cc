// Requests for locks, queues and collections. Only stores from 0.5.0 on serve them, and some of
// them wait at the store for other clients.
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "client/lib/session/session_call.h"
#include "proto/types/error.h"

namespace kvd::client {

bool NeedsWriter(const RequestItem& item) {
  const bool planned = item.push().has_plan() || item.write_record().has_plan();
  return !IsRead(item) && !planned && !item.has_clear_collection();
}

std::vector<std::string> Session::UntriedStores(const Call& call) const {
  std::vector<std::string> untried = addresses();
  std::erase_if(untried, [&](const std::string& store) { return call.too_old.contains(store); });
  return untried;
}

std::string Session::AddressForRecipe(const Call& call, const std::string& hint) const {
  for (const std::string& address : {hint, recipe_store_}) {
    if (!address.empty() && !call.too_old.contains(address)) return address;
  }
  if (call.too_old.empty()) return "";
  const std::vector<std::string> untried = UntriedStores(call);
  return untried.empty() ? "" : untried[call.attempt % untried.size()];
}

void Session::OnStoreTooOld(uint64_t id, Call& call) {
  call.too_old.insert(call.address);
  if (recipe_store_ == call.address) recipe_store_.clear();
  if (!UntriedStores(call).empty()) return RetryAfter(id, call, Duration::zero());
  // The cluster may have stores that this client has not learned yet.
  RequestItem item;
  item.mutable_locate()->set_limit(1);
  item.mutable_locate()->set_stores(true);
  Submit(std::move(item), call.deadline, [this, id](const auto& response) {
    if (response.ok()) NoteLocated(response->locate());
    auto it = calls_.find(id);
    if (it == calls_.end()) return;
    if (!UntriedStores(*it->second).empty()) return RetryAfter(id, *it->second, Duration::zero());
    const bool unknown = !it->second->read && it->second->maybe_applied;
    Finish(id, unknown ? OutcomeUnknownError(kNeedsUpgradedStore)
                       : absl::FailedPreconditionError(absl::StrCat(
                             kNeedsUpgradedStore, ", but all stores run earlier releases")));
  });
}

void Session::NoteRecipeResponse(const Call& call, const v1::ResponseHeader& header) {
  // The token of a wait, or of a further page, is as old as its beginning.
  const bool recent = loop_->Now() - call.sent_at < options_.attempt_timeout;
  NoteToken(Timestamp(header.token()), /*fresh=*/!call.read && recent && header.token() != 0);
  // Below cluster version 23 the response names no group, and the leader may be too old.
  recipe_store_ = header.group_id() == 0 ? call.address : "";
  if (header.group_id() == 0) return;
  NoteLeader(header.leader_address());
  NoteGroup(call, GroupId(header.group_id()), header.leader_address());
}

Duration Session::BeginWait(Call& call) {
  if (!call.wait_until) return Duration::zero();
  // Without any wait, an Acquire would have another meaning.
  const auto left =
      std::max(std::chrono::ceil<milliseconds>(*call.wait_until - loop_->Now()), milliseconds(1));
  MutableWaitOf(&call.item)->set_ms(static_cast<uint64_t>(left.count()));
  if (!probes_.contains(call.address)) ScheduleProbe(call.address, options_.attempt_timeout / 4);
  return left;
}

void Session::ScheduleProbe(const std::string& address, Duration delay) {
  probes_[address] = loop_->After(delay, [this, address] { Probe(address); });
}

std::vector<uint64_t> Session::WaitsAt(const std::string& address) const {
  std::vector<uint64_t> waits;
  for (const auto& [id, call] : calls_) {
    if (call->wait_until && call->waiting_answer && call->address == address) waits.push_back(id);
  }
  return waits;
}

// The address is a copy, because the timer that calls this is replaced.
void Session::Probe(std::string address) {  // NOLINT(performance-unnecessary-value-param)
  const std::vector<uint64_t> waits = WaitsAt(address);
  if (waits.empty()) return static_cast<void>(probes_.erase(address));
  // A steady load of short calls needs no probe.
  if (loop_->Now() - calls_.at(waits.front())->sent_at < options_.attempt_timeout / 8)
    return ScheduleProbe(address, options_.attempt_timeout / 4);
  RequestItem item;
  item.mutable_locate()->set_limit(1);
  auto probed = [this, address](const absl::StatusOr<ResponseItem>& response) {
    if (response.ok()) return ScheduleProbe(address, options_.attempt_timeout);
    probes_.erase(address);
    for (uint64_t id : WaitsAt(address)) {
      if (auto call = calls_.find(id); call != calls_.end())
        OnAnswer(id, call->second->attempt, OutcomeUnknownError("did not respond in time"));
    }
  };
  // Together with the delay of the first probe, this is the timeout of an ordinary attempt.
  network_->Call(address, std::move(item), options_.attempt_timeout * 3 / 4,
                 lifetime_.Bind(probed));
}

}  // namespace kvd::client
