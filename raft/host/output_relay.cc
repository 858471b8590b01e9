#include "raft/host/output_relay.h"

#include <algorithm>
#include <iterator>

namespace kvd::raft {

void OutputRelay::Send(StoreId to, std::vector<GroupMessage> messages) {
  {
    MutexLock lock(&mutex_);
    std::ranges::move(messages, std::back_inserter(queued_.messages[to]));
  }
  loop_->Post([this] { Flush(); });
}

void OutputRelay::SendChunk(StoreId to, SnapshotChunk chunk) {
  loop_->Post([this, to, chunk = std::move(chunk)]() mutable {
    transport_->SendChunk(to, std::move(chunk));
  });
}

void OutputRelay::SendAck(StoreId to, SnapshotAck ack) {
  loop_->Post([this, to, ack] { transport_->SendAck(to, ack); });
}

void OutputRelay::Write(Loop* loop, std::vector<LogWrite> writes, Task done) {
  {
    MutexLock lock(&mutex_);
    std::ranges::move(writes, std::back_inserter(queued_.writes));
    queued_.completions.emplace_back(loop, std::move(done));
  }
  loop_->Post([this] { Flush(); });
}

void OutputRelay::Flush() {
  Queued output;
  {
    MutexLock lock(&mutex_);
    std::swap(output, queued_);
  }
  for (auto& [to, messages] : output.messages) transport_->Send(to, std::move(messages));
  if (output.completions.empty()) return;
  log_store_->Write(loop_, std::move(output.writes),
                    [completions = std::move(output.completions)]() mutable {
                      for (auto& [loop, done] : completions) loop->Post(std::move(done));
                    });
}

}  // namespace kvd::raft
