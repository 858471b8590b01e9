// The state of admission for each owner and connection on one loop. An owner is the party whose
// share a request uses. Only the classes of this folder change the state, except for Usage.
#pragma once

#include <algorithm>
#include <array>
#include <list>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "server/admission/cost.h"
#include "server/admission/holdings.h"
#include "server/admission/pauses.h"
#include "server/admission/working_memory.h"
#include "server/admission/write_window.h"

namespace kvd::admission {

enum class OwnerKind : uint8_t {
  kUser,
  kKeyspace,
  kConnection,
  // Requests that another store has forwarded. They have resources of their own: otherwise two
  // stores could each fill a share with requests that wait for the other store.
  kForwarded,
};

// Totals of the requests of clients.
struct Usage {
  uint64_t requests = 0;
  uint64_t received_bytes = 0;
  uint64_t sent_bytes = 0;
  uint64_t rejected = 0;
  Duration queued{};

  void Add(const Usage& other) {
    requests += other.requests;
    received_bytes += other.received_bytes;
    sent_bytes += other.sent_bytes;
    rejected += other.rejected;
    queued += other.queued;
  }
};

struct Connection;
class RequestQueue;
using ConnectionPtr = std::shared_ptr<Connection>;

struct Owner {
  // An owner with an open stream but no work does not reduce the shares of the others.
  bool active() const { return running > 0 || waiting > 0; }
  bool has_backlog() const {
    return waiting > 0 || !memory.waiting.empty() || !memory.waiting_for_overdraft.empty();
  }
  // Twins share the loop time, the pauses and the write window of the one that is not forwarded.
  Owner& principal() { return kind == OwnerKind::kForwarded && twin != nullptr ? *twin : *this; }

  OwnerKind kind = OwnerKind::kConnection;
  std::string name;
  uint64_t id = 0;  // a hash of the kind and the name, equal on all stores; never 0
  std::map<std::string, ConnectionPtr, std::less<>> connections;  // by address
  Usage past_usage;                                               // of forgotten connections
  // The direct and the forwarded requests of one party have two owners, which are twins.
  Owner* twin = nullptr;
  size_t read_bytes = 0;  // as Connection::read_bytes, for all connections; starts at 0

  // By WorkClass: the connections that have waiting tasks, in the order of their turns.
  std::array<std::list<Connection*>, kWorkClasses> turns;
  size_t last_class = 0;
  size_t waiting = 0;      // tasks
  Duration loop_time{};    // used so far; an idle owner does not accumulate credit
  bool scheduled = false;  // it is in the queue's heap, paused, or one of its tasks is running
  Pauses::Account pace;

  // In flight.
  size_t running = 0;
  size_t running_bytes = 0;
  size_t renewals = 0;
  std::array<size_t, 2> recent_writes = {};  // by the parity of their epoch
  WriteWindow::Sample writes;
  int writer_periods = 0;  // for which it still counts as a writer

  size_t buffered_bytes = 0;
  WorkingMemory::Account memory;
  int slow_lines = 0;  // logged in this second
};

// The calls of one owner from one client address.
struct Connection : std::enable_shared_from_this<Connection> {
  // The estimate rises to a larger response immediately, and falls by an eighth with a smaller one.
  void NoteRead(size_t bytes) {
    read_bytes = std::max(bytes, read_bytes - read_bytes / 8);
    owner->read_bytes = std::max(bytes, owner->read_bytes - owner->read_bytes / 8);
    last_read_bytes = bytes;
  }
  // Adds the expected response.
  Cost Estimate(Cost cost) const {
    if (!cost.reads_values) return cost;
    cost.bytes += read_bytes;
    cost.memory = std::max(cost.memory, last_read_bytes);
    return cost;
  }

  std::shared_ptr<RequestQueue> queue;
  std::shared_ptr<Owner> owner;
  std::string address;
  std::string holder;    // of its objects in Holdings
  absl::Status refusal;  // of all its calls, if the holder has too many connections
  std::array<std::list<Task>, kWorkClasses> waiting;
  size_t read_bytes = 512 << 10;  // the expected response to a read of values
  size_t last_read_bytes = 0;
  Usage usage;
  std::map<std::string_view, size_t> streams;  // open ones, by method
  int idle_seconds = 0;
};

}  // namespace kvd::admission
