#include "server/group/handlers/import_buffer.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/check.h"
#include "proto/foundation/runtime/loop_worker.h"
#include "server/group/state/shard_codec.h"

namespace kvd::shard {
namespace {

// Bounds the log that a slow or interrupted move retains.
constexpr Duration kBufferedForMax = std::chrono::seconds(10);

// A row that expires has a record of its own, which must not be found without the row.
bool AreSortedAndPermanent(std::string_view rows) {
  ShardRow last;
  return ForEachRow(rows, [&](const ShardRow& row) {
    bool sorted = row.key > last.key || row.timestamp < last.timestamp;
    last = row;
    return sorted && !storage::DecodeVersion(row.version)->expiry;
  });
}

// An index and a term identify an entry, so a suspect serves as well as a verified entry.
raft::EntryPtr FindEntry(const raft::GroupLog& log, Index index, Term term) {
  auto matches = [&](const raft::EntryPtr& entry) {
    return entry->index == index && entry->term == term && entry->type == raft::EntryType::kCommand;
  };
  auto entry = std::ranges::find_if(log.entries, matches);
  if (entry != log.entries.end()) return *entry;
  auto suspect = std::ranges::find_if(log.suspects, matches, &raft::Suspect::entry);
  return suspect != log.suspects.end() ? suspect->entry : nullptr;
}

}  // namespace

bool ImportBuffer::CanBuffer(const ShardStep& step) const {
  if (!replica_.attached || replica_.cluster_version < kGroupSizeClusterVersion) return false;
  // Garbage collection could remove a tombstone that is stored before the versions that it hides.
  bool whole_keys = !step.after && !step.key_after && !step.next_after && !step.rows.empty();
  // The disk guard does not count buffered rows.
  bool space = replica_.disk->free_bytes() > replica_.disk->needed_bytes() + 16 * file_bytes();
  bool alone = step.next_key.empty() && !imports_.contains(step.shard);
  return whole_keys && space && !alone && !IsBehind(step.shard) &&
         replica_.loop->Now() >= drained_until_ && AreSortedAndPermanent(step.rows);
}

bool ImportBuffer::Add(const ShardStep& step, const EntryContext& entry) {
  bool buffers = CanBuffer(step);
  if (!buffers && !imports_.contains(step.shard)) return false;
  KVD_CHECK(!step.after);
  Import& import = imports_[step.shard];
  import.complete = step.next_key.empty();
  if (!buffers) return false;
  if (import.chunks.empty()) import.due = replica_.loop->Now() + kBufferedForMax;
  Index index = replica_.meta.applied.index + 1;
  import.chunks.push_back({index, step.rows});
  import.bytes += step.rows.size();
  import.upto = step.at;
  replica_.meta.ingesting[index] = entry.term;
  replica_.meta.StoreIngesting(entry.batch, replica_.group);
  if (timer_ == nullptr) ScheduleRun();
  return true;
}

bool ImportBuffer::Delays(const Command& command) {
  bool erases =
      command.kind == CommandKind::kShard &&
      (command.step->kind == StepKind::kDrop || command.step->kind == StepKind::kAbortImport);
  if (erases || command.kind == CommandKind::kVerify)
    last_observer_ = replica_.meta.applied.index + 1;
  if (imports_.empty()) return false;
  if (command.kind == CommandKind::kShard) {
    const ShardStep& step = *command.step;
    bool continues =
        step.kind == StepKind::kBeginImport || (step.kind == StepKind::kImport && !step.after);
    auto import = imports_.find(step.shard);
    if (continues || import == imports_.end()) return false;
    import->second.due = kLongAgo;
    return delaying_ = true;
  }
  return delaying_ = command.kind == CommandKind::kVerify && !Drain();
}

bool ImportBuffer::Drain() {
  if (imports_.empty()) return true;
  drained_until_ = replica_.loop->Now() + kBufferedForMax;
  for (auto& [shard, import] : imports_) import.due = kLongAgo;
  return false;
}

bool ImportBuffer::IsBehind(ShardId shard) const {
  auto it = imports_.find(shard);
  if (it == imports_.end()) return false;
  const Import& import = it->second;
  return import.complete || import.failed ||
         (import.file != nullptr && import.bytes >= file_bytes());
}

void ImportBuffer::ScheduleRun() {
  timer_ = replica_.loop->After(milliseconds(5), [this] {
    timer_.reset();
    Run();
    if (!imports_.empty() && !replica_.halted) ScheduleRun();
  });
}

void ImportBuffer::Run() {
  if (!replica_.serves() || replica_.engine->WouldStall()) return;
  KVD_CHECK(!replica_.unwritten);
  for (auto& [shard, import] : imports_) {
    absl::Status status = Advance(shard, import);
    if (!status.ok()) return (void)replica_.Halt(status);
  }
  size_t ended = std::erase_if(imports_, [](const auto& item) {
    return item.second.chunks.empty() && item.second.file == nullptr;
  });
  KVD_CHECK(imports_.empty() == replica_.meta.ingesting.empty());
  if (ended > 0 && std::exchange(delaying_, false)) replica_.host->ResumeApplying(replica_.group);
}

absl::Status ImportBuffer::Advance(ShardId shard, Import& import) {
  if (import.file != nullptr) return import.file_ended ? EndFile(import) : absl::OkStatus();
  bool due = import.complete || import.failed || replica_.loop->Now() >= import.due;
  if (!due && import.bytes < file_bytes()) return absl::OkStatus();
  // A file is not worth its syncs if it is small, or if the group's entries wait for it.
  if (!import.failed && !delaying_ && import.bytes >= file_bytes() / 8) {
    BeginFile(shard, import);
    return absl::OkStatus();
  }
  ImportChunk chunk = std::move(import.chunks.front());
  import.chunks.pop_front();
  import.bytes -= chunk.rows.size();
  replica_.sweeper.NoteDeath(import.upto);
  return WriteToMemtable(chunk);
}

void ImportBuffer::BeginFile(ShardId shard, Import& import) {
  import.file = std::make_shared<ImportFile>(replica_.shared_engine,
                                             std::exchange(import.chunks, {}), last_observer_);
  import.bytes = 0;
  import.file_ended = false;
  auto step = [file = import.file] {
    MayWaitForDisk even_without_a_worker;
    return file->Step();
  };
  LoopWorker(replica_.loop, replica_.options.layer_worker)
      .Run(std::move(step), replica_.lifetime.Bind([this, shard, file = import.file] {
        auto it = imports_.find(shard);
        if (it != imports_.end() && it->second.file == file) it->second.file_ended = true;
      }));
}

absl::Status ImportBuffer::EndFile(Import& import) {
  std::shared_ptr<ImportFile> file = std::move(import.file);
  if (!file->status().ok()) {
    import.failed = true;
    for (ImportChunk& chunk : file->chunks()) {
      import.bytes += chunk.rows.size();
      import.chunks.push_back(std::move(chunk));
    }
    return absl::OkStatus();
  }
  for (const ImportChunk& chunk : file->chunks()) replica_.meta.ingesting.erase(chunk.index);
  replica_.sweeper.NoteDeath(import.upto);
  auto batch = replica_.engine->NewBatch();
  replica_.meta.StoreIngesting(*batch, replica_.group);
  return replica_.engine->Write(*batch);
}

absl::Status ImportBuffer::WriteToMemtable(const ImportChunk& chunk) {
  auto batch = replica_.engine->NewBatch();
  ForEachRow(chunk.rows, [&](const ShardRow& row) {
    batch->Put(storage::VersionKey(replica_.group, row.key, row.timestamp), row.version);
    return true;
  });
  KVD_CHECK(replica_.meta.ingesting.erase(chunk.index) == 1);
  replica_.meta.StoreIngesting(*batch, replica_.group);
  return replica_.engine->Write(*batch);
}

absl::Status ImportBuffer::Recover(const raft::GroupLog& log) {
  if (replica_.meta.ingesting.empty()) return absl::OkStatus();
  MayWaitForDisk before_serving;
  while (!replica_.meta.ingesting.empty()) {
    auto [index, term] = *replica_.meta.ingesting.begin();
    raft::EntryPtr entry = FindEntry(log, index, term);
    if (entry == nullptr) {
      return absl::DataLossError(absl::StrCat("the log of group ", replica_.group.value(),
                                              " has lost entry ", index.value(),
                                              ", which has rows of a moving shard"));
    }
    auto command = DecodeCommand(entry->data);
    if (!command.ok()) return command.status();
    absl::Status written = WriteToMemtable({index, std::move(command->step->rows)});
    if (!written.ok()) return written;
  }
  return replica_.engine->Flush();
}

void ImportBuffer::Clear() {
  imports_.clear();
  delaying_ = false;
  timer_.reset();
}

}  // namespace kvd::shard
