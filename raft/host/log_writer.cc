#include "raft/host/log_writer.h"

#include "proto/foundation/base/fault_point.h"
#include "raft/host/replica.h"

namespace kvd::raft {

void LogWriter::Write(LogWrite write, Task then) {
  InFlightWrite flight;
  if (then) flight.then.push_back(std::move(then));
  std::vector<LogWrite> writes;
  writes.push_back(std::move(write));
  Submit(std::move(writes), std::move(flight));
}

void LogWriter::Submit(std::vector<LogWrite> writes, InFlightWrite flight) {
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
                         host_.lifetime.Bind([this] { OnWritten(); }));
}

Duration LogWriter::SyncWait() const {
  if (writes_in_flight_.empty()) return Duration::zero();
  return host_.loop->Now() - writes_in_flight_.front().submitted_at;
}

void LogWriter::OnWritten() {
  KVD_FAULT_POINT(kWritten);
  InFlightWrite flight = std::move(writes_in_flight_.front());
  writes_in_flight_.pop_front();
  ++host_.counters.log_syncs;
  host_.counters.log_sync_time += host_.loop->Now() - flight.submitted_at;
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
