#include "proto/foundation/runtime/request_queue.h"

#include <algorithm>
#include <vector>

#include "proto/foundation/base/check.h"

namespace kvd {
namespace {

// What a turn counts at least: where clocks stand still during a task, connections alternate.
constexpr Duration kTurnMin = std::chrono::microseconds(1);

}  // namespace

RequestQueue::ConnectionPtr RequestQueue::Of(const std::string& peer) {
  auto it = connections_.find(peer);
  if (it != connections_.end()) return it->second;
  if (connections_.size() >= forget_at_) ForgetIdle();
  ConnectionPtr connection(new Connection(next_number_++));
  connections_.emplace(peer, connection);
  return connection;
}

void RequestQueue::ForgetIdle() {
  std::erase_if(connections_, [](const auto& item) {
    return item.second.use_count() == 1 && !item.second->Asks();
  });
  forget_at_ = std::max<size_t>(256, 2 * connections_.size());
}

bool RequestQueue::HasRoom(const Connection& connection) const {
  if (connection.under_way_ == 0) return true;
  size_t share = std::max(limits_.requests_min, limits_.requests / std::max<size_t>(asking_, 1));
  return connection.under_way_ < share && connection.bytes_ < limits_.bytes_each * share;
}

void RequestQueue::NoteChange(const Connection& connection, bool asked) {
  if (connection.Asks() == asked) return;
  asked ? --asking_ : ++asking_;
}

void RequestQueue::MakeReady(const ConnectionPtr& connection) {
  Connection& c = *connection;
  if (c.ready_ || &c == running_ || c.waiting_.empty() || !HasRoom(c)) return;
  c.used_ = std::max(c.used_, least_used_);
  c.ready_ = true;
  ready_.emplace(std::pair(c.used_, c.number_), connection);
}

void RequestQueue::Add(const ConnectionPtr& connection, Task task) {
  bool asked = connection->Asks();
  connection->waiting_.push_back(std::move(task));
  NoteChange(*connection, asked);
  MakeReady(connection);
}

void RequestQueue::Begin(Connection* connection, const RequestCost& cost) {
  if (cost.requests == 0) return;
  bool asked = connection->Asks();
  connection->under_way_ += cost.requests;
  connection->bytes_ += cost.bytes;
  NoteChange(*connection, asked);
}

// A connection without room has something under way: so its next task becomes ready here, also when
// others have left it a larger share.
void RequestQueue::End(const ConnectionPtr& connection, const RequestCost& cost) {
  if (cost.requests == 0) return;
  KVD_CHECK(connection->under_way_ >= cost.requests && connection->bytes_ >= cost.bytes);
  connection->under_way_ -= cost.requests;
  connection->bytes_ -= cost.bytes;
  NoteChange(*connection, true);
  MakeReady(connection);
}

Task RequestQueue::TakeTask(Connection* connection) {
  Task task = std::move(connection->waiting_.front());
  connection->waiting_.pop_front();
  NoteChange(*connection, true);
  return task;
}

void RequestQueue::RunOne() {
  ConnectionPtr connection = std::move(ready_.begin()->second);
  ready_.erase(ready_.begin());
  Connection& c = *connection;
  c.ready_ = false;
  least_used_ = c.used_;
  // The share may have become smaller since.
  if (!HasRoom(c)) return;
  Task task = TakeTask(&c);
  running_ = &c;
  turn_began_ = loop_->Now();
  task();
  running_ = nullptr;
  c.used_ += std::max(loop_->Now() - turn_began_, kTurnMin);
  MakeReady(connection);
}

void RequestQueue::RunAll() {
  std::vector<ConnectionPtr> all;
  for (const auto& [peer, connection] : connections_) all.push_back(connection);
  for (const ConnectionPtr& connection : all) {
    // Not those that are added meanwhile: what finds no room is added again.
    for (size_t left = connection->waiting_.size(); left > 0; --left) TakeTask(connection.get())();
  }
}

void RequestQueue::Clear() {
  ready_.clear();
  auto connections = std::move(connections_);
  connections_.clear();
  for (const auto& [peer, connection] : connections) {
    auto waiting = std::move(connection->waiting_);
    connection->waiting_.clear();
    connection->ready_ = false;
  }
}

}  // namespace kvd
