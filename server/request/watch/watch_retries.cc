#include "server/request/watch/watch_retries.h"

#include "proto/foundation/runtime/running_loop.h"

namespace kvd::watch {

std::shared_ptr<void> WatchRetries::Await(QueueId id, Task retry) {
  KVD_CHECK_LOOP(loop_);
  // The caller may be the loop's visitor. The handle alone owns the task, also on its way there.
  auto task = std::make_shared<Task>(std::move(retry));
  auto call = ComesHome<>(loop_, [weak = std::weak_ptr(task)] {
    if (const auto live = weak.lock()) (*live)();
  });
  auto handle = std::make_shared<Task>([task, call = std::move(call)] { call(); });
  Queue& queue = queues_[id];
  queue.retries.push_back(handle);
  if (queue.timer == nullptr)
    queue.timer = loop_->After(Duration::zero(), [this, id] { OnInterval(id); });
  return handle;
}

void WatchRetries::PassTurn(QueueId id) {
  loop_->Post(lifetime_.Bind([this, id] { RunNext(id); }));
}

void WatchRetries::OnInterval(QueueId id) {
  int turns = 0;
  while (turns < kTurnsPerInterval && RunNext(id)) ++turns;
  if (turns == 0) {
    queues_.erase(id);
    return;
  }
  queues_.at(id).timer = loop_->After(kInterval, [this, id] { OnInterval(id); });
}

bool WatchRetries::RunNext(QueueId id) {
  auto queue = queues_.find(id);
  if (queue == queues_.end()) return false;
  for (auto& retries = queue->second.retries; !retries.empty();) {
    const std::shared_ptr<Task> retry = retries.front().lock();
    retries.pop_front();
    if (retry == nullptr) continue;
    (*retry)();
    return true;
  }
  return false;
}

}  // namespace kvd::watch
