// Avoids the search of a key's history for an earlier attempt of a write. It affects only the cost
// of a write, never its result. Pure; owned by one group.
#pragma once

#include <algorithm>
#include <cstddef>
#include <deque>
#include <list>

#include "absl/container/flat_hash_map.h"
#include "server/storage/mvcc/version.h"

namespace kvd::shard {

class WriterTable {
 public:
  explicit WriterTable(size_t clients_max = 100'000, size_t writes_max = 8192)
      : clients_max_(clients_max), writes_max_(writes_max) {}

  // Whether no earlier attempt of this write can have been applied.
  bool IsNew(const storage::WriterId& writer, Timestamp token) const {
    if (token < complete_since_) return false;
    auto it = clients_.find(writer.client);
    if (it == clients_.end() || writer.sequence > it->second->highest) return true;
    return writer.sequence > it->second->highest_dropped && !AppliedAt(writer, token);
  }

  // The timestamp of the write's last attempt, or 0 if it is not among the latest writes. All
  // attempts are later than the write's token.
  Timestamp AppliedAt(const storage::WriterId& writer, Timestamp token) const {
    for (auto it = writes_.rbegin(); it != writes_.rend() && it->latest > token; ++it) {
      if (it->writer == writer && it->at > token) return it->at;
    }
    return Timestamp();
  }

  // A write was applied at group time `now`.
  void Note(const storage::WriterId& writer, Timestamp now) {
    if (writes_.size() == writes_max_) DropOldestWrite();
    writes_.push_back({writer, now, writes_.empty() ? now : std::max(now, writes_.back().latest)});
    auto it = clients_.find(writer.client);
    if (it != clients_.end()) {
      it->second->highest = std::max(it->second->highest, writer.sequence);
      recent_.splice(recent_.begin(), recent_, it->second);
      return;
    }
    if (clients_.size() == clients_max_) {
      clients_.erase(recent_.back().id);
      recent_.pop_back();
      complete_since_ = std::max(complete_since_, now);
    }
    recent_.push_front({writer.client, writer.sequence, Sequence()});
    clients_[writer.client] = recent_.begin();
  }

  // Clears the table: writes up to `now` may be missing from it.
  void Restart(Timestamp now) {
    clients_.clear();
    recent_.clear();
    writes_.clear();
    complete_since_ = now;
  }

  size_t size() const { return clients_.size(); }

 private:
  struct Client {
    ClientId id;
    Sequence highest;
    Sequence highest_dropped;  // all applied sequences above it are in `writes_`
  };
  struct Write {
    storage::WriterId writer;
    Timestamp at;
    Timestamp latest;  // of this write and all before it
  };

  void DropOldestWrite() {
    const storage::WriterId& writer = writes_.front().writer;
    if (auto it = clients_.find(writer.client); it != clients_.end())
      it->second->highest_dropped = std::max(it->second->highest_dropped, writer.sequence);
    writes_.pop_front();
  }

  const size_t clients_max_;
  const size_t writes_max_;
  // Since when the table has missed nothing.
  Timestamp complete_since_;
  std::list<Client> recent_;  // most recently used first
  absl::flat_hash_map<ClientId, std::list<Client>::iterator> clients_;
  // Searched only for retries and reordered writes, so it needs no index.
  std::deque<Write> writes_;
};

}  // namespace kvd::shard
