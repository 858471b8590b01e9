#include "raft/log/rocks/rocks_log_store.h"

#include <rocksdb/convenience.h>
#include <rocksdb/db.h>
#include <rocksdb/env.h>
#include <rocksdb/write_batch.h>

#include <algorithm>
#include <chrono>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/check.h"
#include "proto/foundation/encoding/codec.h"
#include "proto/foundation/runtime/thread_name.h"
#include "raft/log/rocks/side_file.h"
#include "raft/rocks/compaction_pace.h"

namespace kvd::raft {
namespace {

std::string_view V(const rocksdb::Slice& s) { return {s.data(), s.size()}; }

std::vector<const LogWrite*> Parts(const std::vector<LogWrite>& writes) {
  std::vector<const LogWrite*> parts;
  parts.reserve(writes.size());
  for (const LogWrite& write : writes) parts.push_back(&write);
  return parts;
}

// Of the batch that holds them: as a string that grows it would take up to twice as much.
size_t BatchBytes(const std::vector<const LogWrite*>& writes) {
  constexpr size_t kEntry = 64;  // key, lengths, terms
  constexpr size_t kRecord = 256;
  size_t bytes = 0;
  for (const LogWrite* write : writes) {
    bytes += kRecord;
    for (const EntryPtr& entry : write->entries) bytes += entry->data.size() + kEntry;
    for (const Suspect& repair : write->repairs) bytes += repair.entry->data.size() + kEntry;
  }
  return bytes;
}

}  // namespace

RocksLogStore::RocksLogStore(OpenedLog opened, std::function<void(const std::string&)> on_fatal)
    : loop_reads_(std::move(opened.loop_reads)),
      env_(std::move(opened.env)),
      db_(std::move(opened.db)),
      load_(std::move(opened.load)),
      side_file_(std::move(opened.side_file)),
      on_fatal_(std::move(on_fatal)),
      opening_report_(std::move(opened.report)),
      log_count_before_(opened.log_count_before),
      log_count_(log_count_before_ + db_->GetLatestSequenceNumber()),
      stored_(std::move(opened.records)),
      loaded_(std::move(opened.logs)),
      writer_([this] { WriterThread(); }) {
  for (const GroupLog& log : loaded_)
    deleted_[log.group] = DeletedBefore(log.start.index, log.retained);
}

RocksLogStore::~RocksLogStore() {
  {
    MutexLock lock(&mutex_);
    stopping_ = true;
  }
  wake_.NotifyOne();
  writer_.join();
  Hurry hurry;
  (void)db_->Close();
}

absl::StatusOr<std::vector<GroupLog>> RocksLogStore::Load() { return std::move(loaded_); }

void RocksLogStore::Write(Loop* loop, std::vector<LogWrite> writes, Task done) {
  bool was_empty;
  {
    MutexLock lock(&mutex_);
    was_empty = pending_.empty();
    pending_.push_back({loop, std::move(writes), std::move(done)});
  }
  if (was_empty) wake_.NotifyOne();
}

void RocksLogStore::WriteNow(const std::vector<LogWrite>& writes) {
  {
    MutexLock lock(&mutex_);
    KVD_CHECK(!writing_ && pending_.empty());
    writing_ = true;
  }
  WriteAndSync(Parts(writes));
  wake_.NotifyOne();  // Another write may have arrived meanwhile.
}

void RocksLogStore::WriterThread() {
  NameThread("log writer");
  while (true) {
    std::deque<Pending> batch;
    {
      MutexLock lock(&mutex_);
      while (writing_ || (!stopping_ && pending_.empty())) wake_.Wait(&mutex_);
      if (pending_.empty()) return;
      batch.swap(pending_);
      writing_ = true;
    }
    std::vector<const LogWrite*> parts;
    for (const Pending& pending : batch) {
      for (const LogWrite& write : pending.writes) parts.push_back(&write);
    }
    WriteAndSync(parts);
    std::map<Loop*, std::deque<Task>> done;
    for (Pending& pending : batch) done[pending.loop].push_back(std::move(pending.done));
    for (auto& [loop, tasks] : done) {
      loop->Post([tasks = std::move(tasks)]() mutable {
        for (Task& task : tasks) task();
      });
    }
  }
}

void RocksLogStore::AddTo(rocksdb::WriteBatch& batch, const LogWrite& w) {
  GroupRecord& stored = stored_[w.group];
  uint64_t version = ++stored.version;
  if (w.reset) {
    batch.DeleteRange(EntryKey(w.group, Index()), EntryKey(w.group, Index(~uint64_t{0})));
    deleted_[w.group] = DeletedBefore(w.reset->index, {});
    stored.replica = w.replica;
    stored.removed = false;
    stored.start = *w.reset;
    stored.last = w.reset->index;
    stored.last_term = w.reset->term;
    stored.meta_version = version;
  }
  if (w.hard_state) stored.hard_state = *w.hard_state;
  if (!w.entries.empty()) AddEntries(batch, w, stored);
  for (const Suspect& repair : w.repairs) {
    std::string key = EntryKey(w.group, repair.entry->index);
    batch.Put(key, EncodeEntry(key, *repair.entry, repair.previous));
  }
  if (w.truncate) {
    AddTruncation(batch, w);
    stored.start = *w.truncate;
    stored.meta_version = version;
  }
  if (w.removed && !stored.removed) {
    stored.removed = true;
    stored.meta_version = version;
  }
  if (stored.meta_version == version)
    batch.Put(LogKey(w.group, LogKind::kMeta), EncodeMeta(stored));
  batch.Put(LogKey(w.group, LogKind::kState), EncodeState(stored));
}

void RocksLogStore::AddTruncation(rocksdb::WriteBatch& batch, const LogWrite& w) {
  Deleted deleted = DeletedBefore(w.truncate->index, w.retained);
  // A file with a tombstone and new entries overlaps all retained entries, and its compaction
  // rewrites them. A tombstone is therefore not repeated.
  if (std::exchange(deleted_[w.group], deleted) != deleted && deleted.first <= deleted.last)
    batch.DeleteRange(EntryKey(w.group, deleted.first), EntryKey(w.group, deleted.last + 1));
  if (w.retained.terms.empty()) return;
  std::string key = EntryKey(w.group, Index());
  batch.Put(key, EncodeEntry(key, EncodeRetained(w.retained, *w.truncate), Term()));
}

void RocksLogStore::AddEntries(rocksdb::WriteBatch& batch, const LogWrite& w, GroupRecord& stored) {
  Index first = w.entries.front()->index;
  KVD_CHECK(first <= stored.last + 1 && first > stored.start.index);
  if (first <= stored.last) {
    batch.DeleteRange(EntryKey(w.group, first), EntryKey(w.group, stored.last + 1));
  }
  Term previous = w.previous;
  for (const EntryPtr& entry : w.entries) {
    std::string key = EntryKey(w.group, entry->index);
    std::string head = EncodeEntryHead(key, *entry, previous);
    const rocksdb::Slice key_part = key, value_parts[] = {head, entry->data};
    batch.Put(rocksdb::SliceParts(&key_part, 1), rocksdb::SliceParts(value_parts, 2));
    previous = entry->term;
  }
  stored.last = w.entries.back()->index;
  stored.last_term = previous;
}

void RocksLogStore::WriteAndSync(const std::vector<const LogWrite*>& writes) {
  rocksdb::WriteBatch batch(BatchBytes(writes));
  for (const LogWrite* write : writes) AddTo(batch, *write);
  rocksdb::WriteOptions options;
  options.sync = true;
  auto start = std::chrono::steady_clock::now();
  size_t bytes = batch.GetDataSize();
  rocksdb::Status written = db_->Write(options, &batch);
  if (!written.ok()) {
    on_fatal_(absl::StrCat("writing the Raft log failed: ", written.ToString()));
    KVD_CHECK(false);
  }
  for (const LogWrite* write : writes)
    side_file_->NoteGroup(write->group, stored_.at(write->group));
  uint64_t batch_number = db_->GetLatestSequenceNumber();
  side_file_->NoteBatch(batch_number);
  log_count_.store(log_count_before_ + batch_number, std::memory_order_relaxed);
  double took = std::chrono::duration<double>(std::chrono::steady_clock::now() - start).count();
  MutexLock lock(&mutex_);
  for (const LogWrite* write : writes) durably_deleted_[write->group] = deleted_[write->group];
  ++stats_.syncs;
  stats_.sync_seconds += took;
  auto bound = std::lower_bound(kSyncSecondsBounds.begin(), kSyncSecondsBounds.end(), took);
  ++stats_.sync_classes[static_cast<size_t>(bound - kSyncSecondsBounds.begin())];
  stats_.bytes += bytes;
  writing_ = false;
}

std::vector<EntryPtr> RocksLogStore::Read(GroupId group, Index from, Index end,
                                          size_t bytes_max) const {
  std::vector<EntryPtr> out;
  size_t bytes = 0;
  std::string upper = EntryKey(group, end);
  rocksdb::Slice upper_slice(upper);
  rocksdb::ReadOptions options;
  options.iterate_upper_bound = &upper_slice;
  std::unique_ptr<rocksdb::Iterator> it(db_->NewIterator(options));
  for (it->Seek(EntryKey(group, from)); it->Valid(); it->Next()) {
    auto found = DecodeEntry(V(it->key()), V(it->value()));
    if (!found || found->entry->index != from + out.size()) break;
    bytes += found->entry->Bytes();
    if (!out.empty() && bytes > bytes_max) break;
    out.push_back(std::move(found->entry));
  }
  return out;
}

uint64_t RocksLogStore::CheckRecords(std::string* cursor, size_t bytes_max,
                                     const std::function<void(std::string)>& damaged) const {
  uint64_t bytes = 0;
  std::unique_ptr<rocksdb::Iterator> it(db_->NewIterator(rocksdb::ReadOptions()));
  for (it->Seek(*cursor); it->Valid() && bytes < bytes_max; it->Next()) {
    std::string_view key = V(it->key());
    bytes += key.size() + it->value().size();
    if (key.size() == 13 && key[4] == static_cast<char>(LogKind::kEntry) &&
        !DecodeEntry(key, V(it->value())).has_value()) {
      damaged(absl::StrCat("log entry ", Reader(key.substr(5)).Fixed64(), " of group ",
                           Reader(key).Fixed32(), " does not match its checksum"));
    }
    // The next one begins behind this key.
    cursor->assign(key).push_back('\0');
  }
  if (it->status().ok()) return bytes;
  damaged(absl::StrCat("reading the log: ", it->status().ToString()));
  return 0;  // what lies behind can't be reached
}

// With a file a range tombstone may go, and what it covered in a deeper one come back. That is
// older than the log's start too, where nobody looks.
void RocksLogStore::DropCutFiles() {
  std::map<GroupId, Deleted> deleted;
  {
    MutexLock lock(&mutex_);
    deleted = durably_deleted_;
  }
  std::vector<std::pair<std::string, std::string>> keys;
  for (auto [group, range] : deleted) {
    if (range.first > range.last) continue;
    keys.emplace_back(EntryKey(group, range.first), EntryKey(group, range.last));
  }
  std::vector<std::pair<rocksdb::Slice, rocksdb::Slice>> slices(keys.begin(), keys.end());
  std::vector<rocksdb::RangePtr> ranges;
  for (const auto& [first, last] : slices) ranges.emplace_back(&first, &last);
  (void)rocksdb::DeleteFilesInRanges(db_.get(), db_->DefaultColumnFamily(), ranges.data(),
                                     ranges.size());
}

LogStoreStats RocksLogStore::stats() const {
  MutexLock lock(&mutex_);
  return stats_;
}

uint64_t RocksLogStore::DiskBytes() const {
  uint64_t sst = 0;
  db_->GetIntProperty("rocksdb.total-sst-files-size", &sst);
  return sst;
}

}  // namespace kvd::raft
