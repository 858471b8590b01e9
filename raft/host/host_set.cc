#include "raft/host/host_set.h"

#include "proto/foundation/base/check.h"
#include "raft/host/gathering.h"
#include "raft/host/output_relay.h"

namespace kvd::raft {

HostSet::HostSet(std::vector<Loop*> loops, LogStore* log_store, Transport* transport,
                 const HostOptions& options)
    : gathering_(std::make_unique<StoreGathering>()) {
  KVD_CHECK(!loops.empty());
  if (loops.size() > 1) {
    relay_ = std::make_unique<OutputRelay>(loops[0], transport, log_store);
    transport = relay_.get();
    log_store = relay_.get();
  }
  for (Loop* loop : loops) {
    places_.push_back(
        {loop, std::make_unique<Host>(loop, log_store, transport, gathering_.get(), options)});
  }
}

HostSet::~HostSet() = default;

template <class F>
void HostSet::On(size_t i, F f) {
  Place& place = places_[i];
  if (i == 0) {
    if (place.host != nullptr) f(*place.host);
    return;
  }
  place.loop->Post([&place, f = std::move(f)]() mutable {
    if (place.host != nullptr) f(*place.host);
  });
}

void HostSet::OnMessages(std::vector<GroupMessage> messages) {
  std::vector<std::vector<GroupMessage>> parts(places_.size());
  if (places_.size() == 1) {
    parts[0] = std::move(messages);
  } else {
    for (GroupMessage& m : messages) parts[IndexOf(m.group)].push_back(std::move(m));
  }
  for (size_t i = 0; i < parts.size(); ++i) {
    if (parts[i].empty()) continue;
    On(i, [part = std::move(parts[i])](Host& host) mutable { host.OnMessages(std::move(part)); });
  }
}

void HostSet::OnChunk(StoreId from, SnapshotChunk chunk) {
  size_t i = IndexOf(chunk.group);
  On(i, [from, chunk = std::move(chunk)](Host& host) mutable {
    host.OnChunk(from, std::move(chunk));
  });
}

void HostSet::OnAck(SnapshotAck ack) {
  On(IndexOf(ack.group), [ack](Host& host) { host.OnAck(ack); });
}

void HostSet::OnUnreachable(StoreId store) {
  for (size_t i = 0; i < places_.size(); ++i)
    On(i, [store](Host& host) { host.OnUnreachable(store); });
}

}  // namespace kvd::raft
