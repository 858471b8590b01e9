#include "client/kvctl/transfer/importer.h"

#include "client/kvctl/text/format.h"
#include "proto/foundation/base/status_message.h"
#include "proto/types/timestamp.h"

namespace kvd::kvctl {

bool Importer::Put(uint64_t line, const TransferRecord& record, std::chrono::milliseconds ttl) {
  constexpr size_t kOpenBytesMax = 4 << 20;
  {
    MutexLock lock(&mutex_);
    while ((open_.size() >= window_ || open_bytes_ > kOpenBytesMax) && failure_.ok())
      changed_.Wait(&mutex_);
    if (!failure_.ok()) return false;
    open_bytes_ += open_[line] = record.key.size() + record.value.size();
  }
  WriteOptions options;
  options.ttl = ttl;
  client_->AsyncPut(record.key, record.value, options,
                    [this, line, key = record.key](const absl::StatusOr<WriteResult>& result) {
                      Ended(line, key, result.status());
                    });
  ++sent_;
  return true;
}

void Importer::Ended(uint64_t line, const std::string& key, const absl::Status& status) {
  constexpr size_t kShownBytesMax = 100;
  MutexLock lock(&mutex_);
  if (status.ok()) {
    open_bytes_ -= open_.extract(line).mapped();
    ++acknowledged_;
  } else if (failure_.ok()) {
    std::string shown = Escape(key.substr(0, kShownBytesMax));
    failure_ = WithPrefix(status, line + 1, ": key ", shown,
                          key.size() > kShownBytesMax ? "..." : "", ": ");
  }
  ++ended_;
  changed_.NotifyAll();
}

absl::Status Importer::Wait() {
  MutexLock lock(&mutex_);
  while (ended_ != sent_) changed_.Wait(&mutex_);
  return failure_;
}

uint64_t Importer::acknowledged() {
  MutexLock lock(&mutex_);
  return acknowledged_;
}

uint64_t Importer::AcknowledgedBefore(uint64_t next) {
  MutexLock lock(&mutex_);
  return open_.empty() ? next : open_.begin()->first;
}

absl::StatusOr<uint64_t> ClusterTime::Millis(const std::string& key) {
  if (!told_) {
    // A write whose conditions can't hold changes nothing, but takes a timestamp: a read behind it
    // is at least as late. The group's last timestamp alone may be old.
    WriteOptions never;
    never.conditions = {Condition::Present(key), Condition::Absent(key)};
    auto refused = client_->Put(key, "", never);
    if (!refused.ok()) return refused.status();
    ScanOptions options;
    options.start = key;
    options.end = key + '\0';
    options.keys_only = true;
    auto scanner = client_->Scan(options);
    while (scanner->Next()) {
    }
    if (!scanner->status().ok()) return scanner->status();
    told_ = MillisOf(Timestamp(scanner->timestamp()));
    told_at_ = Clock::now();
  }
  auto since = std::chrono::duration_cast<std::chrono::milliseconds>(Clock::now() - told_at_);
  return *told_ + static_cast<uint64_t>(since.count());
}

}  // namespace kvd::kvctl
