#include "server/daemon/group_loops.h"

#include <string>

#include "raft/host/host_set.h"
#include "server/daemon/config/allocator.h"

namespace kvd::server {

GroupLoops::GroupLoops(size_t count, LoopThread* store, GrpcPort* port) : store_(store) {
  if (count == 1) {
    loops_.push_back(store);
    return;
  }
  std::vector<GroupGate*> gates;
  for (size_t i = 0; i < count; ++i) {
    gates_.push_back(std::make_unique<GroupGate>());
    gates.push_back(gates_.back().get());
    own_.push_back(std::make_unique<LoopThread>(port->AddQueue()));
    own_.back()->loop()->set_gate(gates.back());
    own_.back()->loop()->set_visitor(store->loop());
    // A loop that is reserved for the transport is the bottleneck, and takes no work from others.
    if (i >= raft::HostSet::TransportOnlyLoops(count))
      own_.back()->loop()->set_help_for(milliseconds(1));
    loops_.push_back(own_.back().get());
  }
  store_gate_ = std::make_unique<StoreGate>(gates);
  store->loop()->set_gate(store_gate_.get());
}

std::vector<CqLoop*> GroupLoops::all() const {
  std::vector<CqLoop*> all;
  all.reserve(loops_.size());
  for (LoopThread* loop : loops_) all.push_back(loop->loop());
  return all;
}

void GroupLoops::Start() {
  for (size_t i = 0; i < own_.size(); ++i) own_[i]->Start("loop " + std::to_string(i), UseOwnArena);
}

void GroupLoops::Stop() {
  // What ends on one may still touch another: first all threads end.
  store_->EndThread();
  for (auto& loop : own_) loop->EndThread();
  store_->Stop();
  for (auto& loop : own_) loop->Stop();
}

std::vector<StallDetector::Subject> GroupLoops::subjects() const {
  std::vector<StallDetector::Subject> subjects = {store_->subject()};
  for (const auto& loop : own_) subjects.push_back(loop->subject());
  return subjects;
}

uint64_t GroupLoops::late_turns() const {
  uint64_t late = store_->loop()->late_turns();
  for (const auto& loop : own_) late += loop->loop()->late_turns();
  return late;
}

}  // namespace kvd::server
