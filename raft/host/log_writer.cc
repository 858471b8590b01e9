#include "raft/host/log_writer.h"

#include <algorithm>

#include "proto/foundation/base/fault_point.h"
#include "raft/host/replica.h"

namespace kvd::raft {

namespace {
// A group that was not asked for anything for so long is not expected to be soon.
constexpr auto kInUse = milliseconds(100);
}  // namespace

void LogWriter::Write(LogWrite write, Task then) {
  InFlightWrite flight;
  if (then) flight.then.push_back(std::move(then));
  std::vector<LogWrite> writes;
  writes.push_back(std::move(write));
  SubmitWrite(std::move(writes), std::move(flight));
}

// A follower can't go on before its write is on disk, and nobody waits for its loop: no thread is
// woken for it. The loop of a leader that is asked for something is never held up by the disk.
void LogWriter::SubmitTurn(std::vector<LogWrite> writes, InFlightWrite flight) {
  flight.submitted_at = host_.loop->Now();
  bool here = !writes.empty() && writes_in_flight_.empty() && !LeadsInUse() &&
              host_.log_store->TryWriteNow(writes);
  if (!here) return SubmitWrite(std::move(writes), std::move(flight));
  ++host_.counters.log_writes;
  writes_in_flight_.push_back(std::move(flight));
  OnWritten();
}

bool LogWriter::LeadsInUse() const {
  auto then = host_.loop->Now() - kInUse;
  return std::any_of(replicas_.all.begin(), replicas_.all.end(), [then](const auto& item) {
    return item.second->core().LeadsInUseSince(then);
  });
}

void LogWriter::SubmitWrite(std::vector<LogWrite> writes, InFlightWrite flight) {
  if (writes.empty()) {
    if (writes_in_flight_.empty()) return SendMessages(flight);
    // Nothing new to write, but what the messages promise may still be on its way to the disk.
    auto& last = writes_in_flight_.back().after;
    for (auto& item : flight.after) last.push_back(std::move(item));
    return;
  }
  flight.submitted_at = host_.loop->Now();
  writes_in_flight_.push_back(std::move(flight));
  ++host_.counters.log_writes;
  host_.log_store->Write(host_.loop, std::move(writes),
                         [this, alive = std::weak_ptr<bool>(host_.alive)] {
                           if (!alive.expired()) OnWritten();
                         });
}

void LogWriter::OnWritten() {
  KVD_FAULT_POINT(kWritten);
  InFlightWrite flight = std::move(writes_in_flight_.front());
  writes_in_flight_.pop_front();
  if (flight.submitted_at != kLongAgo) {
    ++host_.counters.log_syncs;
    host_.counters.log_sync_time += host_.loop->Now() - flight.submitted_at;
  }
  SendMessages(flight);
  KVD_FAULT_POINT(kAfterWrittenMessages);
  for (auto [id, term] : flight.terms) {
    if (Replica* replica = replicas_.Find(id)) replica->core().OnTermPersisted(term);
  }
  for (const auto& part : flight.parts) {
    if (Replica* replica = replicas_.Find(part.group)) replica->OnPersisted(part.index, part.term);
  }
  KVD_FAULT_POINT(kAfterPersisted);
  for (Task& task : flight.then) task();
}

void LogWriter::SendMessages(InFlightWrite& flight) {
  for (auto& [group, message] : flight.after) {
    if (Replica* replica = replicas_.Find(group)) replica->Queue(std::move(message));
  }
  host_.FlushMessages();
}

}  // namespace kvd::raft
