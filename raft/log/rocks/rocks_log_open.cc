// Opening a log store: cut what was torn, read everything, verify it against the side file, and
// replace a damaged database by one that holds what could be read.
#include <rocksdb/db.h>
#include <rocksdb/write_batch.h>

#include <algorithm>
#include <filesystem>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "proto/foundation/base/check.h"
#include "proto/foundation/base/files.h"
#include "proto/foundation/runtime/durable_file.h"
#include "raft/log/log_recovery.h"
#include "raft/log/rocks/log_file_system.h"
#include "raft/log/rocks/rocks_log_options.h"
#include "raft/log/rocks/rocks_log_store.h"
#include "raft/log/rocks/side_file.h"
#include "raft/log/rocks/wal_tail.h"
#include "raft/rocks/info_log.h"
#include "raft/rocks/open_database.h"

namespace kvd::raft {
namespace {

namespace fs = std::filesystem;

absl::Status Lost(absl::string_view what) {
  return absl::DataLossError(absl::StrCat("the Raft log is corrupt: ", what));
}

// Whether the bytes are wrong, rather than not to be had now.
bool IsDamage(const rocksdb::Status& status) {
  return status.IsCorruption() || status.IsPathNotFound() || status.IsNotFound() ||
         status.IsInvalidArgument();
}

absl::Status Unavailable(const std::string& directory, const rocksdb::Status& status) {
  return absl::UnavailableError(absl::StrCat(directory, ": ", status.ToString()));
}

// RocksDB would begin a new database over the files of one whose CURRENT is gone. The first
// manifest precedes CURRENT and all data, so by itself it shows only an interrupted creation.
bool LacksCurrent(const std::string& directory) {
  std::error_code error;
  if (fs::exists(directory + "/CURRENT", error)) return false;
  for (const auto& entry : ListDirectory(directory, error)) {
    std::string name = entry.path().filename().string();
    if (name.ends_with(".sst") || name.ends_with(".log")) return true;
    if (name.starts_with("MANIFEST") && name != "MANIFEST-000001") return true;
  }
  return error && error != std::errc::no_such_file_or_directory;
}

class Opener {
 public:
  Opener(std::string directory, const std::function<void(const std::string&)>& on_fatal,
         const LogRoom& room)
      : directory_(std::move(directory)) {
    opened_.env = NewLogEnv(
        [on_fatal](const std::string& what) { on_fatal(absl::StrCat("the Raft log: ", what)); },
        opened_.loop_reads);
    options_ = LogOptions(directory_, opened_.env.get(), on_fatal, room);
    options_.listeners.push_back(opened_.load);
  }

  absl::StatusOr<OpenedLog> Run() {
    absl::Status status = FinishReplacing();
    if (status.ok()) status = OpenSideFile();
    if (status.ok()) ReadCountBefore();
    if (status.ok()) status = OpenDatabase();
    if (status.ok()) status = ReadAll();
    if (status.ok()) status = Verify();
    if (status.ok() && damaged_) status = Replace();
    if (!status.ok()) return status;
    opened_.load->Refresh(opened_.db.get());
    return std::move(opened_);
  }

 private:
  std::string Fresh() const { return directory_ + ".rebuilt"; }
  std::string Old() const { return directory_ + ".damaged"; }

  void NoteDamage(const std::string& why) {
    if (damaged_) return;
    damaged_ = true;
    why_ = why;
  }

  // A replacement that was complete when the process ended takes its place; another one is dropped.
  absl::Status FinishReplacing() {
    std::error_code error;
    if (!fs::exists(directory_, error) && fs::exists(Fresh(), error)) {
      fs::rename(Fresh(), directory_, error);
    } else {
      fs::remove_all(Fresh(), error);
    }
    if (!error) fs::create_directories(directory_, error);
    if (error) return absl::UnavailableError(absl::StrCat(directory_, ": ", error.message()));
    return SyncParent();
  }

  // Before anything is acknowledged: what the new name holds must not be under the old one after a
  // power loss.
  absl::Status SyncParent() const {
    std::error_code error;
    std::string parent = fs::absolute(directory_, error).parent_path().string();
    if (error) return absl::UnavailableError(absl::StrCat(directory_, ": ", error.message()));
    return SyncDirectory(parent);
  }

  // Without it the count falls, and the store is taken for an old copy of itself: its replicas are
  // given up and fetched anew.
  void ReadCountBefore() {
    std::string text = ReadNote(directory_ + "/COUNT").value_or("");
    if (!absl::SimpleAtoi(text, &opened_.log_count_before)) opened_.log_count_before = 0;
  }

  absl::Status OpenSideFile() {
    auto side_file = SideFile::Open(directory_ + "/SYNCED");
    if (!side_file.ok()) return side_file.status();
    opened_.side_file = *std::move(side_file);
    return absl::OkStatus();
  }

  rocksdb::Status OpenIn(const std::string& directory) {
    std::unique_ptr<rocksdb::DB> db;
    rocksdb::Options options = options_;
    options.info_log = NewInfoLog(directory, options);
    rocksdb::Status status = OpenDatabaseIn(directory, options, &db);
    opened_.db = std::move(db);
    return status;
  }

  absl::Status OpenDatabase() {
    auto cut = CutTornTail(directory_, opened_.side_file->batch());
    if (cut.ok()) opened_.report = *cut;
    if (!cut.ok() && !absl::IsDataLoss(cut.status())) return cut.status();
    if (!cut.ok()) NoteDamage(std::string(cut.status().message()));
    if (LacksCurrent(directory_)) NoteDamage(directory_ + "/CURRENT is missing");
    // Then the same damage must not be met before everything is read.
    std::optional<std::string> noted_damage = NotedDamage(directory_);
    options_.disable_auto_compactions = noted_damage.has_value();
    rocksdb::Status status;
    if (!damaged_) {
      status = OpenIn(directory_);
      if (!status.ok() && !IsDamage(status)) return Unavailable(directory_, status);
      if (!status.ok()) NoteDamage(status.ToString());
    }
    if (damaged_) {
      // Keeps what can be read; what it leaves out goes to `lost` in the directory.
      status = rocksdb::RepairDB(directory_, options_);
      if (status.ok()) status = OpenIn(directory_);
      if (!status.ok()) return Lost(absl::StrCat(why_, "; then: ", status.ToString()));
    }
    if (noted_damage) NoteDamage(*noted_damage);
    uint64_t end = opened_.db->GetLatestSequenceNumber();
    uint64_t noted = opened_.side_file->batch().value_or(0);
    last_batch_ = std::max(end, noted);
    if (end < noted) {
      NoteDamage(absl::StrCat("it ends at batch ", end, ", but batch ", noted,
                              " was synced and acknowledged"));
    }
    if (opened_.side_file->batch()) return absl::OkStatus();
    opened_.side_file->NoteBatch(0);
    return opened_.side_file->Sync();
  }

  void Take(std::string_view key, std::string_view value) {
    GroupId group;
    LogKind kind;
    Index index;
    if (!ParseLogKey(key, &group, &kind, &index)) return NoteDamage("a key is malformed");
    FoundLog& found = found_[group];
    GroupRecord record;
    if (kind == LogKind::kEntry) {
      auto entry = DecodeEntry(key, value);
      if (!entry)
        return NoteDamage(absl::StrCat("entry ", index.value(), " of group ", group.value(),
                                       " does not match its checksum"));
      found.entries[index] = *std::move(entry);
    } else if (kind == LogKind::kMeta ? !DecodeMeta(value, &record)
                                      : !DecodeState(value, &record)) {
      NoteDamage(absl::StrCat("a record of group ", group.value(), " is malformed"));
    } else {
      (kind == LogKind::kMeta ? found.meta : found.state) = record;
    }
  }

  // If the key is that of an entry before its log's start, the key of the log's first entry.
  std::optional<std::string> SkipRetained(std::string_view key) const {
    GroupId group;
    LogKind kind;
    Index index;
    if (!ParseLogKey(key, &group, &kind, &index) || !index) return std::nullopt;
    auto found = found_.find(group);
    if (found == found_.end() || !found->second.meta) return std::nullopt;
    Index first = found->second.meta->start.index + 1;
    return index < first ? std::optional(EntryKey(group, first)) : std::nullopt;
  }

  absl::Status ReadAll() {
    std::unique_ptr<rocksdb::Iterator> it(opened_.db->NewIterator(rocksdb::ReadOptions()));
    for (it->SeekToFirst(); it->Valid();) {
      if (auto first = SkipRetained(it->key().ToStringView())) {
        it->Seek(*first);
        continue;
      }
      Take(it->key().ToStringView(), it->value().ToStringView());
      it->Next();
    }
    if (!it->status().ok() && !IsDamage(it->status())) return Unavailable(directory_, it->status());
    if (!it->status().ok()) NoteDamage(it->status().ToString());
    for (const auto& [group, record] : opened_.side_file->records()) found_[group].side = record;
    return absl::OkStatus();
  }

  void TakeOne(const std::string& key) {
    std::string value;
    rocksdb::Status status = opened_.db->Get(rocksdb::ReadOptions(), key, &value);
    if (status.ok()) Take(key, value);
  }

  absl::Status Verify() {
    if (damaged_ && found_.empty()) return Lost(why_);
    for (auto& [group, found] : found_) {
      // An iteration ends at the first block that is damaged: the entries behind are read key by
      // key. If that block is the first one of a file, RocksDB 7.8 reports no error.
      if (damaged_ || !found.state || !found.meta) {
        TakeOne(LogKey(group, LogKind::kMeta));
        TakeOne(LogKey(group, LogKind::kState));
      }
      auto record = NewestRecord(group, found, damaged_);
      if (!record.ok())
        return Lost(
            absl::StrCat(why_, why_.empty() ? "" : "; ", std::string(record.status().message())));
      for (Index i = record->start.index + 1; i <= record->last; i = i + 1) {
        if (!found.entries.contains(i)) TakeOne(EntryKey(group, i));
      }
      auto log = VerifyLog(group, *record, found);
      if (!log.ok()) return log.status();
      for (const EntryPtr& entry : log->entries) {
        if (entry->type == EntryType::kDamaged)
          NoteDamage(absl::StrCat("entry ", entry->index.value(), " of group ", group.value(),
                                  " is missing"));
      }
      opened_.records[group] = *record;
      opened_.logs.push_back(*std::move(log));
    }
    return absl::OkStatus();
  }

  // Everything that could be read, damaged places left out, in a new database.
  absl::Status WriteFresh() {
    std::error_code error;
    fs::create_directories(Fresh(), error);
    rocksdb::Status status = OpenIn(Fresh());
    if (!status.ok()) return Unavailable(Fresh(), status);
    auto side_file = SideFile::Open(Fresh() + "/SYNCED");
    if (!side_file.ok()) return side_file.status();
    rocksdb::WriteOptions options;
    options.sync = true;
    for (GroupLog& log : opened_.logs) {
      log.retained = {};
      const GroupRecord& record = opened_.records.at(log.group);
      rocksdb::WriteBatch batch;
      for (const auto& [index, found] : found_.at(log.group).entries) {
        if (index <= record.start.index || index > record.last) continue;
        std::string key = EntryKey(log.group, index);
        batch.Put(key, EncodeEntry(key, *found.entry, found.previous));
        if (batch.GetDataSize() < (4 << 20)) continue;
        status = opened_.db->Write(options, &batch);
        if (!status.ok()) return Unavailable(Fresh(), status);
        batch.Clear();
      }
      batch.Put(LogKey(log.group, LogKind::kMeta), EncodeMeta(record));
      batch.Put(LogKey(log.group, LogKind::kState), EncodeState(record));
      status = opened_.db->Write(options, &batch);
      if (!status.ok()) return Unavailable(Fresh(), status);
      (*side_file)->NoteGroup(log.group, record);
    }
    (*side_file)->NoteBatch(opened_.db->GetLatestSequenceNumber());
    opened_.log_count_before += last_batch_;
    absl::Status counted =
        ReplaceFile(Fresh(), "COUNT", absl::StrCat(opened_.log_count_before, "\n"));
    return counted.ok() ? (*side_file)->Sync() : counted;
  }

  // A damaged file that stayed would end the process as soon as a compaction meets it.
  absl::Status Replace() {
    opened_.db.reset();
    options_.disable_auto_compactions = false;
    absl::Status written = WriteFresh();
    if (!written.ok()) return written;
    opened_.db.reset();
    opened_.side_file.reset();
    std::error_code error;
    fs::remove_all(Old(), error);
    fs::rename(directory_, Old(), error);
    if (!error) fs::rename(Fresh(), directory_, error);
    if (error) return absl::UnavailableError(absl::StrCat(directory_, ": ", error.message()));
    absl::Status synced = SyncParent();
    if (!synced.ok()) return synced;
    rocksdb::Status status = OpenIn(directory_);
    if (!status.ok()) return Unavailable(directory_, status);
    opened_.report =
        absl::StrCat("the Raft log was corrupt (", why_,
                     "); the readable records were kept, the old files are in ", Old());
    return OpenSideFile();
  }

  const std::string directory_;
  OpenedLog opened_;
  rocksdb::Options options_;
  std::map<GroupId, FoundLog> found_;
  bool damaged_ = false;
  std::string why_;
  uint64_t last_batch_ = 0;  // that the database is known to have had
};

}  // namespace

absl::StatusOr<std::unique_ptr<RocksLogStore>> RocksLogStore::Open(
    const std::string& directory, std::function<void(const std::string&)> on_fatal,
    const LogRoom& room) {
  auto opened = Opener(directory, on_fatal, room).Run();
  if (!opened.ok()) return opened.status();
  return std::unique_ptr<RocksLogStore>(new RocksLogStore(*std::move(opened), std::move(on_fatal)));
}

}  // namespace kvd::raft
