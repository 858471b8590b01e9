#include "server/group/applier.h"

#include <algorithm>
#include <optional>

#include "proto/foundation/base/check.h"
#include "proto/foundation/base/fault_point.h"
#include "proto/foundation/runtime/running_loop.h"
#include "server/group/command_proposal.h"

namespace kvd::shard {
namespace {

// Commands after the waiting entry whose values are fetched too.
constexpr size_t kRehearsedMax = 128;
// Of values for entries that are not applied yet. Beyond it they are dropped and fetched again.
constexpr size_t kValueBytesMax = 16 << 20;
// For this long after an entry had to wait, the values of new entries are read while the log is
// written.
constexpr Duration kExpectsFor = std::chrono::seconds(10);

}  // namespace

absl::StatusOr<size_t> Applier::Apply(absl::Span<const raft::ApplyItem> items) {
  KVD_CHECK_LOOP(replica_.loop);
  // Applying entries to a corrupt state would make it look intact at the next start.
  if (replica_.halted) return absl::DataLossError("the state is corrupt");
  if (fetches_values_ || IsDelayed()) return 0;
  auto progress = ApplyTurn(items);
  if (!progress.ok()) return replica_.Halt(progress.status());
  size_t applied = progress->entries;
  if (applied == items.size()) {
    if (replica_.meta.applied.index >= expected_upto_) values_ = nullptr;
  } else if (!IsDelayed()) {
    progress->needs_values ? FetchValues(items.subspan(applied)) : ContinueInNextTurn();
  }
  if (applied == 0) return 0;
  if (replica_.loop != nullptr)
    replica_.applied_times.Note(replica_.loop->Now(), replica_.meta.clock);
  if (replica_.events.on_changes && replica_.recent.changes().has_fresh())
    replica_.events.on_changes();
  if (replica_.events.on_revision && replica_.meta.etcd.open())
    replica_.events.on_revision(replica_.meta.etcd.revision);
  return applied;
}

// Stops at an entry that needs the disk or the rows of a move, or when the turn has read enough.
absl::StatusOr<Applier::Progress> Applier::ApplyTurn(absl::Span<const raft::ApplyItem> items) {
  // Versions are larger than the operations of their entry: reserve a quarter more, and 64 B.
  constexpr size_t kEach = 64;
  size_t bytes = kEach;
  for (const raft::ApplyItem& item : items) bytes += item.entry->data.size() * 5 / 4 + kEach;
  std::optional<MayWaitForDisk> may_wait;
  if (replica_.loop_disk.waits()) may_wait.emplace();
  auto batch = replica_.engine->NewBatch();
  batch->Reserve(bytes);
  Progress progress;
  size_t bytes_read = 0;
  for (const raft::ApplyItem& item : items) {
    KVD_FAULT_POINT(kBetweenEntries);
    Attempt attempt(&values_);
    absl::Status status = ApplyOne(item, batch);
    if (!attempt.whole()) {
      // Discard the entry's writes. A batch with earlier entries needs no repair: it admits only
      // commands that read none of its keys, and these write nothing until all reads are complete.
      if (!replica_.unwritten) batch = replica_.engine->NewBatch();
      progress.needs_values = true;
      break;
    }
    if (!status.ok()) return status;
    if (handlers_->shards.imports().delaying() || replica_.meta.applied.index < item.entry->index)
      break;
    ++progress.entries;
    bytes_read += attempt.bytes();
    if (bytes_read >= replica_.options.apply_read_bytes_max) break;
  }
  if (!replica_.unwritten) return progress;
  absl::Status written = WriteBatch(batch);
  if (!written.ok()) return written;
  return progress;
}

absl::Status Applier::ApplyOne(const raft::ApplyItem& item,
                               std::unique_ptr<storage::WriteBatch>& batch) {
  const raft::Entry& entry = *item.entry;
  KVD_CHECK(entry.index == replica_.meta.applied.index + 1);
  CommandResult result;
  if (entry.type == raft::EntryType::kConfiguration) {
    ApplyConfiguration(entry, *batch);
  } else if (entry.type == raft::EntryType::kCommand) {
    if (IsBatched(entry.data)) return ApplyBatched(item, batch);
    auto command = DecodeCommand(entry.data);
    if (!command.ok()) return command.status();
    if (handlers_->shards.imports().Delays(*command) || handlers_->standby.Delays(*command))
      return absl::OkStatus();
    CommandHandler& handler = handlers_->For(command->kind);
    if (replica_.unwritten && handler.Reads(*command) && replica_.touched.MayHaveKeyOf(*command)) {
      absl::Status written = WriteBatch(batch);
      if (!written.ok()) return written;
    }
    Timestamp timestamp = std::max(command->timestamp, replica_.meta.clock + 1);
    auto executed = handler.Execute(*command, {timestamp, entry.term, *batch});
    if (Attempt::HasMissed()) return absl::OkStatus();
    if (!executed.ok()) return executed.status();
    result = *std::move(executed);
    replica_.meta.clock = timestamp;
    replica_.touched.Add(*command);
    replica_.requests += command->kind != CommandKind::kShard ? 1 : 0;
    result.applied_at = timestamp;
    result.index = entry.index;
  }
  NoteApplied(entry);
  if (replica_.events.on_applied) replica_.events.on_applied(entry, result);
  if (item.proposal != nullptr) {
    static_cast<CommandProposal*>(item.proposal)->result = std::move(result);
  }
  return absl::OkStatus();
}

void Applier::NoteApplied(const raft::Entry& entry) {
  KVD_CHECK(entry.index == replica_.meta.applied.index + 1);
  replica_.meta.applied.index = entry.index;
  replica_.meta.applied.term = entry.term;
  replica_.unwritten = true;
  ++entries_;
}

void Applier::ApplyConfiguration(const raft::Entry& entry, storage::WriteBatch& batch) {
  KVD_CHECK(raft::Configuration::Decode(entry.data, &replica_.meta.applied.configuration));
  replica_.meta.StoreConfiguration(batch, replica_.group);
}

// Writes the entries' effects, the applied position and the clock atomically.
absl::Status Applier::WriteBatch(std::unique_ptr<storage::WriteBatch>& batch) {
  replica_.meta.StoreApplied(*batch, replica_.group);
  KVD_FAULT_POINT(kBeforeBatch);
  absl::Status written = replica_.engine->Write(*batch);
  if (!written.ok()) return written;
  KVD_FAULT_POINT(kAfterBatch);
  batch = replica_.engine->NewBatch();
  replica_.unwritten = false;
  replica_.touched.Clear();
  return absl::OkStatus();
}

void Applier::ContinueInNextTurn() {
  if (values_ != nullptr && values_->bytes() > kValueBytesMax) values_ = nullptr;
  if (replica_.attached) replica_.host->ResumeApplying(replica_.group);
}

void Applier::FetchValues(absl::Span<const raft::ApplyItem> items) {
  KVD_FAULT_POINT(kValuesMissing);
  ReadAhead ahead{&values_};
  for (size_t i = 1; i < items.size() && !IsFull(ahead); ++i) Rehearse(*items[i].entry, &ahead);
  fetches_values_ = true;
  expects_until_ = replica_.loop->Now() + kExpectsFor;
  replica_.loop_disk.Fetch(values_, replica_.lifetime.Bind([this] {
    fetches_values_ = false;
    if (replica_.attached) replica_.host->ResumeApplying(replica_.group);
  }));
}

void Applier::Expect(absl::Span<const raft::EntryPtr> entries) {
  if (replica_.halted || replica_.loop->Now() >= expects_until_) return;
  std::shared_ptr<Pieces> pieces;
  ReadAhead ahead{&pieces};
  for (size_t i = 0; i < entries.size() && !IsFull(ahead); ++i) Rehearse(*entries[i], &ahead);
  if (pieces == nullptr) return;
  expected_upto_ = entries.back()->index;
  replica_.loop_disk.Fetch(pieces, [this, pieces, alive = replica_.lifetime.Observe()] {
    // A fetch in progress owns values_, so these pieces are discarded.
    if (alive.expired() || fetches_values_) return;
    if (values_ == nullptr || values_->bytes() > kValueBytesMax)
      values_ = std::make_shared<Pieces>();
    values_->Absorb(pieces.get());
  });
}

bool Applier::IsFull(const ReadAhead& ahead) const {
  return ahead.commands >= kRehearsedMax || ahead.bytes >= replica_.options.apply_read_bytes_max;
}

void Applier::Rehearse(const raft::Entry& entry, ReadAhead* ahead) {
  size_t before = ahead->commands;
  if (entry.type != raft::EntryType::kCommand) return;
  if (IsBatched(entry.data)) {
    Command write;
    for (std::string_view rest = entry.data; !IsFull(*ahead) && TakeBatched(&rest, &write);)
      Rehearse(write, entry.term, ahead);
  } else if (auto command = DecodeCommand(entry.data); command.ok()) {
    Rehearse(*command, entry.term, ahead);
  }
  // Decoding an entry is work too, even if it reads nothing.
  ahead->commands = std::max(ahead->commands, before + 1);
}

void Applier::Rehearse(const Command& command, Term term, ReadAhead* ahead) {
  CommandHandler& handler = handlers_->For(command.kind);
  if (!handler.CanRehearse() || !handler.Reads(command)) return;
  Attempt rehearsal = Attempt::Rehearsal(ahead->pieces);
  auto batch = replica_.engine->NewBatch();
  Timestamp timestamp = std::max(command.timestamp, replica_.meta.clock + 1);
  (void)handler.Execute(command, {timestamp, term, *batch});
  ++ahead->commands;
  ahead->bytes += rehearsal.bytes();
}

}  // namespace kvd::shard
