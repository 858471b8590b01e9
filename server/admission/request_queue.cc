#include "server/admission/request_queue.h"

#include <algorithm>
#include <utility>

#include "proto/foundation/base/check.h"

namespace kvd::admission {
namespace {

// Where the clock stands still during a task, this makes owners alternate.
constexpr Duration kTurnMin = std::chrono::microseconds(1);
constexpr size_t kRenewalsMax = 256;
constexpr Duration kSweepInterval = std::chrono::seconds(1);
constexpr int kWriterPeriods = 20;
constexpr uint64_t kPeriodsPerEpoch = 5;

size_t WriteUnits(const RequestQueue::Slot& slot) {
  constexpr size_t kBytesPerUnit = 4 << 10;
  return slot.requests + slot.bytes / kBytesPerUnit;
}

size_t RecentWrites(const Owner& owner) { return owner.recent_writes[0] + owner.recent_writes[1]; }

// Each twin can always use half of the window: the other's writes may wait for another store.
size_t WindowOf(const Owner& owner, size_t limit) {
  return owner.twin == nullptr ? limit : limit - std::min(RecentWrites(*owner.twin), limit / 2);
}

// A client can open any number of connections, so anonymous ones count for their host.
std::string HolderOf(const Connection& connection) {
  switch (connection.owner->kind) {
    case OwnerKind::kUser: return HolderOfUser(connection.owner->name);
    case OwnerKind::kKeyspace: return "keyspace:" + connection.owner->name;
    case OwnerKind::kConnection: return HolderOfAddress(connection.address);
    default: return "";
  }
}

// The stream of another store only queues its items for their owners.
bool IsRelay(const Owner& owner) {
  return owner.kind == OwnerKind::kForwarded &&
         owner.name.find_first_not_of('\0') == std::string::npos;
}

}  // namespace

RequestQueue::RequestQueue(Loop* loop, const QueueOptions& options)
    : loop_(loop),
      options_(options),
      slow_log_(options.slow_after),
      refusals_(loop, options.buffer_bytes / kCallBytes),
      memory_(options.working_bytes - options.working_bytes / 4),
      forwarded_memory_(options.working_bytes / 4) {}

ConnectionPtr RequestQueue::Connect(OwnerKind kind, std::string_view name,
                                    std::string_view address) {
  const ConnectionPtr& connection = table_.Find(kind, name, address);
  if (connection->queue != nullptr && connection->refusal.ok()) return connection;
  connection->holder = HolderOf(*connection);
  if (options_.claim) connection->refusal = options_.claim(connection->address, connection->holder);
  connection->queue = shared_from_this();
  if (sweep_timer_ == nullptr && !draining_)
    sweep_timer_ = loop_->After(kSweepInterval, [this] { Sweep(); });
  return connection;
}

ConnectionPtr RequestQueue::ConnectForwarded(uint64_t owner, std::string_view address) {
  return Connect(OwnerKind::kForwarded, ForwardedName(owner), address);
}

bool RequestQueue::HasCapacity(const Owner& owner, WorkClass work) const {
  if (work == WorkClass::kContinuation) return true;
  if (work == WorkClass::kRenewal) return owner.renewals < kRenewalsMax;
  if (owner.running == 0) return true;
  if (work == WorkClass::kWrite && RecentWrites(owner) >= WindowOf(owner, window_.limit()))
    return false;
  KVD_CHECK(active_ > 0);
  size_t share = std::max(options_.requests_min, options_.requests / active_);
  return owner.running < share && owner.running_bytes < options_.bytes_each * share;
}

void RequestQueue::NoteActivity(const Owner& owner, bool was_active) {
  KVD_CHECK(!was_active || active_ > 0);
  if (owner.active() != was_active) was_active ? --active_ : ++active_;
}

size_t RequestQueue::NextClass(const Owner& owner) const {
  for (size_t i = 1; i <= kWorkClasses; ++i) {
    size_t work = (owner.last_class + i) % kWorkClasses;
    if (!owner.turns[work].empty() && HasCapacity(owner, static_cast<WorkClass>(work))) return work;
  }
  return kWorkClasses;
}

bool RequestQueue::IsPaused(Owner* owner) const {
  MonotonicTime until = owner->principal().pace.paused_until;
  return until > turn_.began && !draining_ && until > Now();
}

void RequestQueue::Schedule(Owner* owner) {
  if (owner->scheduled || owner->waiting == 0 || draining_ || NextClass(*owner) == kWorkClasses)
    return;
  owner->scheduled = true;
  if (!IsPaused(owner)) return MakeReady(owner);
  auto added = paused_.emplace(owner->principal().pace.paused_until, owner);
  if (added == paused_.begin()) EndPauses();
}

void RequestQueue::EndPauses() {
  MonotonicTime now = loop_->Now();
  while (!paused_.empty() && paused_.begin()->first <= now)
    MakeReady(paused_.extract(paused_.begin()).mapped());
  pause_timer_ = paused_.empty()
                     ? nullptr
                     : loop_->After(paused_.begin()->first - now, [this] { EndPauses(); });
}

void RequestQueue::MakeReady(Owner* owner) {
  KVD_CHECK(owner->scheduled);
  Duration& loop_time = owner->principal().loop_time;
  loop_time = std::max(loop_time, virtual_time_);
  ready_.emplace(loop_time, arrivals_++, owner);
  if (on_ready_) on_ready_();
}

void RequestQueue::Add(Connection* connection, WorkClass work, Task task) {
  if (loop_ == nullptr) return;
  Owner& owner = *connection->owner;
  std::list<Task>& tasks = connection->waiting[static_cast<size_t>(work)];
  if (tasks.empty()) spare_turns_.Append(connection, &owner.turns[static_cast<size_t>(work)]);
  spare_tasks_.Append(std::move(task), &tasks);
  if (!owner.active()) ++active_;
  ++owner.waiting;
  Schedule(&owner);
}

void RequestQueue::Resume(uint64_t owner, Task task) {
  Connection* connection = draining_ ? nullptr : table_.FindById(owner);
  connection != nullptr ? Add(connection, WorkClass::kContinuation, std::move(task)) : task();
}

bool RequestQueue::HasLargeReads(uint64_t owner) const {
  const Connection* connection = table_.FindById(owner);
  return connection != nullptr && connection->owner->read_bytes >= kLargeMessageBytes;
}

RequestQueue::Slot RequestQueue::Begin(Owner* owner, const Cost& cost) {
  Slot slot{cost.work, static_cast<uint32_t>(cost.requests), static_cast<uint32_t>(cost.bytes),
            epoch_, turn_.began};
  ++turn_.requests;
  if (cost.work == WorkClass::kContinuation) return slot;
  if (cost.work == WorkClass::kRenewal) {
    ++owner->renewals;
    ++renewals_;
    return slot;
  }
  if (!owner->active()) ++active_;
  owner->running += slot.requests;
  owner->running_bytes += slot.bytes;
  if (cost.work != WorkClass::kWrite) return slot;
  if (cost.bytes >= kLargeMessageBytes) turn_.large_bytes += cost.bytes;
  owner->recent_writes[epoch_ % 2] += WriteUnits(slot);
  owner->writes.peak = std::max(owner->writes.peak, RecentWrites(*owner));
  if (std::exchange(owner->writer_periods, kWriterPeriods) == 0) writers_.push_back(owner);
  if (window_timer_ == nullptr && !draining_)
    window_timer_ = loop_->After(WriteWindow::kPeriod, [this] { AdjustWindow(); });
  return slot;
}

// An owner without capacity has a request in flight, so a larger share takes effect here too.
void RequestQueue::End(Owner* owner, const Slot& slot, bool succeeded) {
  if (slot.work == WorkClass::kContinuation) return;
  if (slot.work == WorkClass::kRenewal) {
    KVD_CHECK(owner->renewals > 0 && renewals_ >= owner->renewals);
    --owner->renewals;
    --renewals_;
    return Schedule(owner);
  }
  KVD_CHECK(owner->running >= slot.requests && owner->running_bytes >= slot.bytes);
  owner->running -= slot.requests;
  owner->running_bytes -= slot.bytes;
  NoteActivity(*owner, true);
  if (slot.work == WorkClass::kWrite) {
    if (epoch_ - slot.epoch < 2) {
      KVD_CHECK(owner->recent_writes[slot.epoch % 2] >= WriteUnits(slot));
      owner->recent_writes[slot.epoch % 2] -= WriteUnits(slot);
    }
    if (succeeded && owner->writer_periods > 0) {
      owner->writes.completed += WriteUnits(slot);
      owner->writes.latency += Now() - slot.began;
      ++owner->writes.count;
      PaceLargeWrite(owner, slot);
    }
  }
  Schedule(owner);
}

// The window admits one write of any size, so it cannot slow a series of larger ones.
void RequestQueue::PaceLargeWrite(Owner* owner, const Slot& slot) const {
  if (slot.bytes < 4 * kLargeMessageBytes || WriteUnits(slot) <= window_.limit() ||
      !owner->has_backlog())
    return;
  MonotonicTime now = Now();
  Owner& principal = owner->principal();
  if (pauses_.IsShared(principal.id, principal.pace, slot.began))
    Pauses::AddWrite(now - slot.began, now, &principal.pace);
}

void RequestQueue::PaceLargeResponse(Owner* owner, size_t bytes, bool has_backlog) const {
  Owner& principal = owner->principal();
  bool pauses = has_backlog && pauses_.IsShared(principal.id, principal.pace, turn_.began);
  Pauses::AddResponse(bytes, pauses, Now(), &principal.pace);
}

Task RequestQueue::TakeTask(Owner* owner, size_t work) {
  std::list<Connection*>& turns = owner->turns[work];
  KVD_CHECK(owner->waiting > 0 && !turns.empty());
  std::list<Task>& tasks = turns.front()->waiting[work];
  KVD_CHECK(!tasks.empty());
  Task task = spare_tasks_.TakeFirst(&tasks);
  if (tasks.empty()) {
    spare_turns_.TakeFirst(&turns);
  } else {
    turns.splice(turns.end(), turns, turns.begin());
  }
  owner->last_class = work;
  --owner->waiting;
  NoteActivity(*owner, true);
  return task;
}

void RequestQueue::RunTurn(Owner* owner, size_t work) {
  Owner& principal = owner->principal();
  turn_ = {.owner = principal.id, .began = loop_->Now()};
  turn_length_ =
      pauses_.IsShared(principal.id, principal.pace, turn_.began) ? Pauses::kSharedTurn : kTurn;
  TakeTask(owner, work)();
  turn_.took = loop_->Now() - turn_.began;
  turn_.waiting = owner->waiting;
  turn_.has_backlog = owner->has_backlog();
  principal.loop_time += std::max(turn_.took, kTurnMin);
  if (!IsRelay(*owner)) pauses_.EndTurn(turn_, &principal.pace);
}

void RequestQueue::RunOne() {
  auto [loop_time, arrival, owner] = ready_.top();
  ready_.pop();
  KVD_CHECK(owner->scheduled && loop_time >= virtual_time_);
  virtual_time_ = loop_time;
  // The share may have become smaller since the owner was scheduled.
  if (size_t work = NextClass(*owner); work != kWorkClasses) RunTurn(owner, work);
  owner->scheduled = false;
  Schedule(owner);
}

void RequestQueue::AdjustWindow() {
  static_assert(kWriterPeriods > 2 * kPeriodsPerEpoch, "a former writer has no recent writes");
  bool new_epoch = ++periods_ % kPeriodsPerEpoch == 0;
  if (new_epoch) ++epoch_;
  std::vector<WriteWindow::Sample> samples;
  samples.reserve(writers_.size());
  for (Owner* owner : writers_) {
    bool has_twin = owner->twin != nullptr && owner->twin->writer_periods > 0;
    if (has_twin && owner != &owner->principal()) continue;
    samples.push_back(owner->writes);
    if (has_twin) samples.back().Add(owner->twin->writes);
  }
  for (Owner* owner : writers_) {
    if (new_epoch) owner->recent_writes[epoch_ % 2] = 0;
    owner->writes = {.peak = RecentWrites(*owner)};
    KVD_CHECK(owner->writer_periods > 0);
    --owner->writer_periods;
  }
  window_.Adjust(samples);
  for (Owner* owner : writers_) Schedule(owner);
  std::erase_if(writers_, [](const Owner* owner) { return owner->writer_periods == 0; });
  window_timer_ =
      samples.empty() ? nullptr : loop_->After(WriteWindow::kPeriod, [this] { AdjustWindow(); });
}

void RequestQueue::Sweep() {
  table_.Sweep();
  slow_log_.BeginSecond();
  for (const WorkingMemory* pool : {&memory_, &forwarded_memory_}) {
    const std::string* client = pool->StalledClient(loop_->Now());
    if (client != nullptr && options_.disconnect) options_.disconnect(std::string(*client));
  }
  for (const std::string& client : stream_memory_.Sweep(loop_->Now())) {
    if (options_.disconnect) options_.disconnect(client);
  }
  sweep_timer_ =
      table_.owners().empty() ? nullptr : loop_->After(kSweepInterval, [this] { Sweep(); });
}

void RequestQueue::CheckState() const {
  size_t active = 0, renewals = 0, buffered = 0, reserved = 0;
  for (const auto& [key, owner] : table_.owners()) {
    size_t waiting = 0;
    for (size_t work = 0; work < kWorkClasses; ++work) {
      for (const Connection* connection : owner->turns[work]) {
        KVD_CHECK(connection->owner == owner && !connection->waiting[work].empty());
        waiting += connection->waiting[work].size();
      }
    }
    KVD_CHECK(owner->waiting == waiting);
    KVD_CHECK(owner->running > 0 || owner->running_bytes == 0);
    KVD_CHECK(owner->twin == nullptr || owner->twin->twin == owner.get());
    // A task that cannot start waits for a request in flight, whose end schedules its owner.
    KVD_CHECK(waiting == 0 || draining_ || owner->scheduled ||
              owner->running + owner->renewals > 0);
    active += owner->active() ? 1 : 0;
    renewals += owner->renewals;
    buffered += owner->buffered_bytes;
    reserved +=
        (owner->kind == OwnerKind::kForwarded ? forwarded_memory_ : memory_).BytesOf(owner->memory);
  }
  KVD_CHECK(active == active_ && renewals == renewals_);
  KVD_CHECK(buffered == buffered_ && buffered + reserved == memory_bytes());
}

void RequestQueue::StopLimiting() {
  draining_ = true;
  ready_ = {};
  paused_.clear();
  pause_timer_.reset();
  memory_.Open();
  forwarded_memory_.Open();
  refusals_.Flush();
}

void RequestQueue::RunAll() {
  StopLimiting();
  if (active_ == 0) return;
  for (const auto& [key, owner] : table_.owners()) {
    for (size_t work = 0; work < kWorkClasses; ++work) {
      // A task that finds no capacity adds itself again.
      for (size_t left = owner->waiting; left > 0 && !owner->turns[work].empty(); --left)
        TakeTask(owner.get(), work)();
    }
  }
}

void RequestQueue::Clear() {
  StopLimiting();
  loop_ = nullptr;
  sweep_timer_.reset();
  window_timer_.reset();
  writers_.clear();
  table_.Clear();
}

}  // namespace kvd::admission
