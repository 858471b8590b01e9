// What compactions of a store's databases may write, and have yet to: RocksDB asks before it begins
// one, and tells what it reads and has written. Shared by the databases. Thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "proto/foundation/runtime/mutex.h"

namespace rocksdb {
class EventListener;
class SstFileManager;
}  // namespace rocksdb

namespace kvd::storage {

class CompactionRoom {
 public:
  CompactionRoom();
  ~CompactionRoom();

  // From now on a compaction begins only if its output, and that of those under way, fits in so
  // many bytes.
  void Limit(uint64_t bytes);
  // Of those under way: what they have yet to write, at most, since they write no more than they
  // read; and what they have written.
  struct Bytes {
    uint64_t pending = 0;
    uint64_t written = 0;
  };
  Bytes bytes() const { return ledger_->Sum(); }

  // Of a database's options.
  const std::shared_ptr<rocksdb::SstFileManager>& file_manager() const { return file_manager_; }
  const std::shared_ptr<rocksdb::EventListener>& listener() const { return listener_; }

 private:
  class Ledger {
   public:
    using Job = std::pair<std::string, int>;  // database and number
    void Begin(const Job& job, uint64_t bytes);
    void Wrote(const Job& job, uint64_t bytes);
    void End(const Job& job);
    Bytes Sum() const;

   private:
    mutable Mutex mutex_;
    std::map<Job, Bytes> jobs_ ABSL_GUARDED_BY(mutex_);
  };
  class Listener;

  // Outlived by the databases' use of the listener.
  const std::shared_ptr<Ledger> ledger_ = std::make_shared<Ledger>();
  const std::shared_ptr<rocksdb::SstFileManager> file_manager_;
  const std::shared_ptr<rocksdb::EventListener> listener_;
};

}  // namespace kvd::storage
