// Which store a session sends a request to, and what it learns from the answer.
#include "client/lib/session/session_call.h"

namespace kvd::client {

bool IsLinearizable(const RequestItem& item) {
  return !item.has_locate() && ReadOptionsOf(item).consistency() == v1::ReadOptions::LINEARIZABLE;
}

// The store that leads the key's group, as far as is known; else any store, which forwards the
// request.
std::string Session::AddressFor(Call& call) {
  std::string hint;
  hint.swap(call.hint);
  call.group = GroupId();
  if (!call.item.has_locate()) {
    const std::string& key = RoutingKey(call.item);
    call.group = ranges_.GroupOf(key);
    if (!call.group || StoresAreOld()) Locate(key);
  }
  if (call.recipe) hint = AddressForRecipe(call, hint);
  if (!hint.empty()) return hint;
  std::string leader = call.group ? ranges_.LeaderOf(call.group) : "";
  if (!leader.empty()) return leader;
  if (!leader_.empty()) return leader_;
  // Locates have a turn of their own: with one for each attempt of a request, a shared turn would
  // never send a request to every second store.
  if (call.item.has_locate()) return stores_.Advance(loop_->Now(), &locate_turn_);
  return NextAddress();
}

void Session::NoteUnresponsive(const std::string& address) {
  if (leader_ == address) leader_.clear();
  if (recipe_store_ == address) recipe_store_.clear();
  ranges_.NoteLost(address);
  SuspectFailover();
  stores_.Avoid(address, loop_->Now() + options_.attempt_timeout * 3 / 2);
}

void Session::ResetLeaders(const std::string& address) {
  for (const std::string& known : addresses()) ranges_.NoteLost(known);
  NoteLeader(address);
}

void Session::Locate(const std::string& key) {
  if (locating_) return;
  locating_ = true;
  RequestItem item;
  item.mutable_locate()->set_start(key);
  if (StoresAreOld()) {
    item.mutable_locate()->set_stores(true);
    stores_at_ = loop_->Now();
  }
  Submit(std::move(item), loop_->Now() + options_.attempt_timeout, [this](const auto& answer) {
    locating_ = false;
    if (!answer.ok()) return;
    NoteLocated(answer->locate());
    // Now it is known which groups these writes need a token of.
    if (!wait_for_token_.empty()) FetchTokens();
  });
}

void Session::NoteLocated(const v1::LocateResponse& located) {
  ranges_.Take(located);
  if (surveyor_ && binding_.has_others && HasRelatives(located.role())) surveyor_->Refresh();
  if (located.store_addresses().empty()) return;
  stores_.ForgetDiscovered();
  for (const std::string& address : located.store_addresses()) stores_.Add(address);
}

// `group` executed the call. If another one was expected, the cached range is wrong.
void Session::NoteGroup(const Call& call, GroupId group, const std::string& leader) {
  if (call.item.has_locate() || call.item.has_multi_get() || call.item.has_scan()) return;
  // A replica that does not lead may have answered a stale read.
  if (!call.read || IsLinearizable(call.item)) ranges_.NoteLeader(group, leader);
  if (!call.group || call.group == group) return;
  ranges_.Forget(RoutingKey(call.item));
  Locate(RoutingKey(call.item));
}

}  // namespace kvd::client
