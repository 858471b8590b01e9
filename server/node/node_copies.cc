// How stores tell a process that runs on an old copy of a data directory, or beside the one that
// speaks for the store (raft/transport/store_copies.h), and how stores find each other that have
// all moved.
#include <algorithm>

#include "server/node/node.h"

namespace kvd::node {
namespace {

// Longer than it takes to tell whether another process runs.
constexpr Duration kBehindMin = raft::kLateMessagesMax + milliseconds(2500);
// Others send, and do not answer: it must serve all the same.
constexpr Duration kHeldMax = std::chrono::seconds(10);
constexpr Duration kHastyInterval = milliseconds(50);

}  // namespace

// Nothing that others send is taken in, and no log written for them, until they have said that they
// know of no later process or data. Whoever sends can be asked.
void Node::HoldUntilKnown() {
  const auto& stores = routing_.stores();
  bool others = std::any_of(stores.begin(), stores.end(), [this](const auto& store) {
    return store.first != options_.store && !store.second.gone;
  });
  if (options_.life == 0 || options_.count_at_start == 0 || !others) return;
  held_until_ = loop_->Now() + kHeldMax;
  copies_.Hold([this] {
    if (loop_->Now() >= held_until_) return copies_.Confirm();
    if (loop_->Now() < next_hasty_standing_) return;
    next_hasty_standing_ = loop_->Now() + kHastyInterval;
    loop_->Post([this, alive = std::weak_ptr<bool>(alive_)] {
      if (!alive.expired()) AskStanding();
    });
  });
}

// Whether what the sender says counts.
bool Node::Admit(StoreId sender, const wire::Who& who) {
  if (who.life() == 0) return true;
  // A process on a copy of this store's directory has this store's id.
  if (sender == options_.store) return who.life() == options_.life;
  return copies_.Admit(sender, who.log_count(), who.life(), loop_->Now());
}

void Node::TellRefused(StoreId sender, const wire::Who& who, wire::StandingResponse* out) const {
  out->set_log_count(copies_.CountOf(sender));
  out->set_life(copies_.RunsBeside(sender, who.life()));
}

// A store that has just restarted is refused too, for as long as its last process may still run.
void Node::HearOfItself(uint64_t log_count, uint64_t other_life) {
  if (superseded_ || options_.life == 0 || log_count == 0) return;
  if (other_life != 0 && other_life != options_.life) {
    superseded_ = true;
    if (on_second_copy) on_second_copy();
    return;
  }
  if (log_count <= options_.count_at_start) return;
  if (behind_since_ == kLongAgo) behind_since_ = loop_->Now();
  if (loop_->Now() - behind_since_ < kBehindMin) return;
  superseded_ = true;
  if (on_old_copy) on_old_copy(log_count);
}

// Every store says where it is to the addresses that it was started with. So stores find each other
// again that have all moved, each knowing only where the others were.
void Node::AskSeeds() {
  for (const std::string& address : options_.seeds) {
    if (address == options_.address) continue;
    wire::StoreRequest request;
    request.mutable_report()->set_store_id(options_.store.value());
    request.mutable_report()->set_address(options_.address);
    caller_->ToAddress(address, std::move(request), options_.report_interval,
                       [](const absl::StatusOr<wire::StoreResponse>&) {});
  }
}

// Every store that this one knows may be gone, with a newer store of the cluster at its address.
// Any store answers a report, or names the controller's leader.
void Node::ReportToAnybody(const wire::StoreRequest& report) {
  std::vector<std::string> addresses = options_.seeds;
  for (std::string& address : routing_.AddressesBehind(options_.store, routing_.stores().size()))
    addresses.push_back(std::move(address));
  std::erase(addresses, options_.address);
  auto ended = [this](absl::StatusOr<wire::StoreResponse> answer) {
    reporting_ = false;
    ErrorInfo info = InfoOf(answer.status());
    if (info.kind == ErrorKind::kNotLeader && info.leader) {
      routing_.NoteAddress(info.leader, info.leader_address);
      routing_.NoteLeader(shardctrler::kControllerGroup, info.leader);
      ReportSoon();
    }
    OnReported(std::move(answer));
  };
  if (addresses.empty()) return ended(absl::UnavailableError("no other store is known"));
  const std::string& next = addresses[asked_anybody_++ % addresses.size()];
  caller_->ToAddress(next, report, options_.report_interval, std::move(ended));
}

}  // namespace kvd::node
