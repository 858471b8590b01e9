#include "tests/sim/backup/backup_auditor.h"

#include <algorithm>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "proto/archive/frame_reader.h"
#include "proto/foundation/base/check.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::sim {
namespace {

using History = VersionLedger::History;

// The chain that an object belongs to; 0: none.
uint64_t ChainOfObject(const std::string& name) {
  return backup::TimestampIn(name.substr(0, name.find('/') + 1), backup::kChainSuffix);
}

// The version that a read at `at` returns, or none.
History LiveAt(const History& history, Timestamp at) {
  auto above = history.upper_bound(at);
  if (above == history.begin() || !std::prev(above)->second) return {};
  return {std::prev(above), above};
}

// The versions in (after, upto] that a read can observe: without deletes of a missing key.
History VisibleChanges(const History& history, bool live, Timestamp after, Timestamp upto) {
  History changes;
  for (auto it = history.upper_bound(after); it != history.end() && it->first <= upto; ++it) {
    if (std::exchange(live, it->second.has_value()) || it->second) changes.insert(*it);
  }
  return changes;
}

std::string HistoryText(const History& history) {
  std::string text = "[";
  for (const auto& [at, value] : history)
    absl::StrAppend(&text, " ", at.value(), "=", value ? Printable(*value) : "(deleted)");
  return text + " ]";
}

absl::Status ReadChainTo(const backup::Archive& archive, uint64_t at) {
  auto links = backup::ListLinks(archive);
  auto chain = links.ok() ? backup::ChainTo(*links, at) : links;
  if (!chain.ok()) return chain.status();
  absl::Status status;
  for (const backup::Link& link : *chain) status.Update(backup::VerifyRows(link));
  return status;
}

}  // namespace

BackupAuditor::BackupAuditor(World* world) : world_(*world) {
  world_.on_applied = [this](GroupId group, const raft::Entry& entry,
                             const shard::CommandResult& result) {
    newest_entry_ = std::max(newest_entry_, result.applied_at);
    if (group == shardctrler::kControllerGroup) OnApplied(entry, result);
  };
  world_.after_turn = [this](NodeStore& store) {
    ledger_.Follow(store);
    NoteControllerTime(store);
  };
}

void BackupAuditor::NoteControllerTime(NodeStore& store) {
  node::LocalGroup* local = store.node().groups().Find(shardctrler::kControllerGroup);
  if (local != nullptr && local->group->ready())
    time_ = std::max(time_, local->group->timestamps().Now());
}

std::vector<backup::Link> BackupAuditor::LinksOf(const std::string& url, uint64_t chain) {
  return *backup::ListChain(world_.targets().Inspect(url), chain);
}

std::vector<uint64_t> BackupAuditor::Chains(const std::string& target) {
  std::vector<uint64_t> chains;
  auto links = backup::ListLinks(world_.targets().Inspect(target));
  for (const backup::Link& link : *links) {
    if (link.full()) chains.push_back(link.chain);
  }
  return chains;
}

void BackupAuditor::OnApplied(const raft::Entry& entry, const shard::CommandResult& result) {
  if (entry.index <= applied_) return;
  applied_ = entry.index;
  if (entry.type != raft::EntryType::kCommand || !result.status.ok()) return;
  auto command = shard::DecodeCommand(entry.data);
  if (!command.ok() || command->kind != shard::CommandKind::kMachine ||
      !command->payload.starts_with(node::ScheduleMachine::kByte))
    return;
  node::ScheduleRecord record;
  KVD_CHECK(record.ParseFromString(std::string(command->payload.substr(1))));
  if (!record.schedule().target().empty()) OnRecord(record);
}

void BackupAuditor::OnRecord(const node::ScheduleRecord& record) {
  const std::string& url = record.schedule().target();
  SimBucket& bucket = world_.targets().bucket(url);
  if (!bucket.on_put) {
    bucket.on_put = [this, url](const std::string& name) { OnPut(url, name); };
    bucket.on_deleted = [this, url](const std::string& name) { OnDeleted(url, name); };
  }
  Target& target = targets_[url];
  if (record.removed()) {
    // A deletion can still be in flight, and is checked against the last schedule.
    v1::BackupSchedule schedule = target.record.schedule();
    target.record.Clear();
    *target.record.mutable_schedule() = schedule;
    return;
  }
  const node::ScheduleRecord before = std::exchange(target.record, record);
  CheckVerification(before, &target);
  CheckChainEnd(before, target);
  if (record.restorable() != before.restorable()) CheckRestorable(target);
}

void BackupAuditor::CheckVerification(const node::ScheduleRecord& before, Target* target) {
  const v1::BackupVerification& verified = target->record.verified();
  if (verified.finished() == before.verified().finished()) return;
  std::optional<Corruption>& corruption = target->corruption;
  bool corrupt = corruption && corruption->chain == verified.chain() &&
                 corruption->timestamp <= verified.timestamp();
  if (verified.error().empty()) {
    KVD_CHECK_MSG(!corrupt || corruption->unaware == before.verification().began(),
                  "a corrupt chain passed its verification: " + verified.ShortDebugString());
    target->verified_chain = std::max(target->verified_chain, verified.chain());
    ++world_.report().chains_verified;
    return;
  }
  KVD_CHECK_MSG(corrupt, "an intact chain failed its verification: " + verified.ShortDebugString());
  corruption->detected = true;
  ++world_.report().corrupt_chains_detected;
}

void BackupAuditor::CheckChainEnd(const node::ScheduleRecord& before, const Target& target) {
  const node::ScheduleRecord& record = target.record;
  const bool scheduled = record.schedule().every_s() != 0 && before.schedule().every_s() != 0;
  if (record.abandoned_at() != before.abandoned_at()) {
    const std::string& reason = record.abandoned_reason();
    bool caused =
        (absl::StrContains(reason, "failed its verification") && target.corruption &&
         target.corruption->detected) ||
        (absl::StrContains(reason, "disk space") && world_.report().disks_filled != 0) ||
        (absl::StrContains(reason, "the history grew") && history_limit_allowed_) ||
        // Without a schedule nothing pins the history, and a grant can overtake a request.
        (absl::StrContains(reason, "the history of group") && !scheduled);
    KVD_CHECK_MSG(caused, "a chain was abandoned without a cause: " + record.ShortDebugString());
    return;
  }
  const uint64_t old_chain = before.chain().handle().id();
  const uint64_t new_chain = record.chain().handle().id();
  if (!scheduled || old_chain == 0 || old_chain == new_chain) return;
  std::vector<backup::Link> links = LinksOf(record.schedule().target(), old_chain);
  KVD_CHECK_MSG(new_chain != 0 && !links.empty() && links.back().timestamp >= new_chain,
                absl::StrCat("there is a gap after the chain of ", before.ShortDebugString(),
                             ", now ", record.ShortDebugString()));
  ++world_.report().chains_switched;
}

void BackupAuditor::CheckRestorable(const Target& target) {
  const uint64_t at = target.record.restorable();
  if (at == 0) return;
  absl::Status read = ReadChainTo(world_.targets().Inspect(target.record.schedule().target()), at);
  bool unnoticed = target.corruption && !target.corruption->detected && absl::IsDataLoss(read) &&
                   absl::StrContains(read.message(), backup::DataFolder(target.corruption->chain));
  KVD_CHECK_MSG(read.ok() || unnoticed,
                absl::StrCat("the restorable timestamp cannot be restored: ", read.ToString(), "; ",
                             target.record.ShortDebugString()));
}

void BackupAuditor::OnPut(const std::string& url, const std::string& name) {
  const uint64_t chain = ChainOfObject(name);
  const Target& target = targets_.at(url);
  // A delayed task can write into an expired chain, which is then deleted again.
  if (!name.starts_with(backup::ManifestFolder(chain)) || target.pruned.contains(chain)) return;
  std::vector<backup::Link> links = LinksOf(url, chain);
  auto written = std::find_if(links.begin(), links.end(),
                              [&name](const auto& link) { return link.manifest_name() == name; });
  KVD_CHECK_MSG(written != links.end(), name);
  const uint64_t timestamp = written->timestamp;
  auto loaded = backup::ChainTo(links, timestamp);
  KVD_CHECK_MSG(loaded.ok(), absl::StrCat(name, ": ", loaded.status().ToString()));
  KVD_CHECK(backup::IsEncrypted(loaded->back().manifest) == world_.targets().encrypted);
  // A duplicate of the commit can arrive after the corruption.
  if (target.corruption && target.corruption->chain == chain &&
      target.corruption->timestamp == timestamp)
    return;
  Remember(loaded->back());
}

void BackupAuditor::Remember(const backup::Link& link) {
  Backup saved{link.path, Timestamp(link.manifest.after()), Timestamp(link.timestamp), {}};
  uint64_t rows = 0;
  absl::Status read = backup::ReadRows(link, [&](const backup::Row& row) {
    History& history = saved.rows[row.key()];
    const Timestamp at(row.version().version());
    // A restore applies the rows in this order.
    KVD_CHECK_MSG(
        at > (history.empty() ? saved.after : history.rbegin()->first) && at <= saved.timestamp,
        absl::StrCat(link.path, " has ", Printable(row.key()), " at ", at.value(),
                     " out of order, after ", HistoryText(history)));
    history[at] = row.deleted() ? std::nullopt : std::optional(row.version().value());
    ++rows;
    return absl::OkStatus();
  });
  KVD_CHECK_MSG(read.ok(), read.ToString());
  KVD_CHECK_MSG(rows == link.manifest.rows(), link.path + " has a wrong number of rows");
  WorldReport& report = world_.report();
  ++(link.full() ? report.full_backups_by_stores : report.incremental_backups_by_stores);
  report.backup_rows += rows;
  backups_.push_back(std::move(saved));
}

void BackupAuditor::OnDeleted(const std::string& url, const std::string& name) {
  const uint64_t chain = ChainOfObject(name);
  Target& target = targets_.at(url);
  KVD_CHECK_MSG(chain != 0 && chain < target.verified_chain,
                name + " was deleted, and no newer chain has passed a verification");
  const std::string manifests = backup::ManifestFolder(chain);
  if (name.starts_with(manifests)) {
    for (auto& [id, store] : world_.stores()) {
      if (store->running()) NoteControllerTime(*store);
    }
    const uint64_t keep_ms = target.record.schedule().keep_s() * 1000;
    const Timestamp at(backup::TimestampIn(name.substr(manifests.size()), ""));
    KVD_CHECK_MSG(keep_ms != 0 && MillisOf(at) + keep_ms <= MillisOf(time_),
                  absl::StrCat(name, " was deleted at ", time_.value(), ", before it had expired"));
  }
  if (target.pruned.insert(chain).second) ++world_.report().chains_pruned;
  if (name.starts_with(manifests)) CheckRestorable(target);
}

bool BackupAuditor::Corrupt(const std::string& url, Random& random) {
  Target& target = targets_[url];
  const internal::v1::ChainRecord& chain = target.record.chain();
  if (target.corruption || chain.last() == 0) return false;
  auto links = backup::ChainTo(LinksOf(url, chain.handle().id()), chain.last());
  KVD_CHECK_MSG(links.ok(), links.status().ToString());
  const backup::Link& link = (*links)[random.Below(links->size())];
  const auto& segments = link.manifest.segments();
  if (segments.empty()) return false;
  const auto& segment = segments[static_cast<int>(random.Below(segments.size()))];
  const std::string name = absl::StrCat(backup::DataFolder(link.chain), segment.name(), "-",
                                        random.Below(segment.bytes_size()));
  auto& objects = world_.targets().bucket(url).objects();
  std::string& bytes = objects.at(name);
  bytes[random.Below(bytes.size())] ^= 1;
  if (random.Chance(0.3)) objects.erase(name);
  target.corruption = {link.chain, link.timestamp, target.record.verification().began()};
  return true;
}

void BackupAuditor::CheckRows() {
  for (auto& [id, store] : world_.stores()) {
    if (store->running()) ledger_.CopyAll(*store);
  }
  for (const Backup& saved : backups_) CheckBackup(saved);
}

// Equal changes in each link imply an equal state at every timestamp of the chain.
void BackupAuditor::CheckBackup(const Backup& saved) const {
  for (const auto& [key, history] : saved.rows) {
    KVD_CHECK_MSG(ledger_.versions().contains(key),
                  absl::StrCat(saved.path, " has the unknown key ", Printable(key)));
  }
  for (const auto& [key, stored] : ledger_.versions()) {
    auto found = saved.rows.find(key);
    History actual = found == saved.rows.end() ? History() : found->second;
    History expected = LiveAt(stored, saved.timestamp);
    if (saved.after) {
      const bool live = !LiveAt(stored, saved.after).empty();
      actual = VisibleChanges(actual, live, saved.after, saved.timestamp);
      expected = VisibleChanges(stored, live, saved.after, saved.timestamp);
    }
    KVD_CHECK_MSG(actual == expected,
                  absl::StrCat(saved.path, " after ", saved.after.value(), " has ", Printable(key),
                               " ", HistoryText(actual), ", not ", HistoryText(expected)));
  }
}

}  // namespace kvd::sim
