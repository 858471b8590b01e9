#include "server/group/range_reader.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/budget.h"
#include "proto/foundation/base/limits.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/types/error.h"
#include "proto/types/etcd_keyspace.h"
#include "server/group/apply/range_changes.h"
#include "server/group/etcd/range_listing.h"

namespace kvd::shard {
namespace {

// A page is read again after each fetch from the disk, so its cost grows faster than its size.
uint64_t RangePageBytes() { return Budget(uint64_t{4} << 20, uint64_t{16} << 10); }
constexpr uint64_t kRangePageUnitBytes = 256;
constexpr size_t kRangeFetchBytes = size_t{32} << 10;
// The change log can overflow during a search. Each further pass reads only the newest files.
constexpr int kSearchPassesMax = 3;
// The versions since a younger token were written a moment ago, and are searched while applying.
uint64_t OldTokenMillis() { return Budget<uint64_t>(1'000, 20); }

}  // namespace

struct RangeReader::RangeRead {
  Command command;
  CommandCallback callback;
  Term term;
  std::shared_ptr<Pieces> pieces;  // of the current page

  bool searches_attempt = false;
  Timestamp attempt_upto;     // where the search continues downwards; 0: it has not begun
  Timestamp attempt_settled;  // when it began

  std::optional<etcd::RangeLister> lister;

  size_t condition = 0;  // being searched
  int passes = 0;        // completed over its range
  std::string resume;    // where the current pass continues; empty: it has not begun
  Timestamp settled;     // when the current pass began

  void NextCondition() {
    ++condition;
    passes = 0;
    resume.clear();
  }
};

// The highest timestamp up to which the range has all versions that it will ever have.
Timestamp RangeReader::SettledIn(const KeyRange& range) const {
  return std::min({replica_.meta.clock, replica_.meta.outputs.SettledUpto(range),
                   replica_.meta.transactions.SettledUpto(range)});
}

// Whether applying the condition would read its range from the engine.
bool RangeReader::NeedsSearch(const Condition& condition) const {
  return condition.test == Condition::Test::kUnchanged &&
         condition.version >= replica_.meta.floor &&
         condition.version < replica_.recent.changes().since() &&
         replica_.meta.shards.ServesRange(condition.range());
}

// Whether applying the command may search long history for an earlier attempt.
bool RangeReader::HasOldToken(const Command& command) const {
  return MillisOf(command.token) + OldTokenMillis() < MillisOf(replica_.meta.clock) &&
         CanSearchAttempt(command);
}

bool RangeReader::MayBeDuplicate(const Command& command) const {
  return command.attempt > 1 && !command.ranges_read && CanSearchAttempt(command) &&
         !replica_.writers.IsNew(command.writer, command.token);
}

bool RangeReader::CanSearchAttempt(const Command& command) const {
  if (!command.writer) return false;
  bool searches = command.kind == CommandKind::kWrite ||
                  command.kind == CommandKind::kDeleteRange ||
                  (command.kind == CommandKind::kTransaction &&
                   command.transaction->kind == TransactionStepKind::kDecide);
  return searches && command.token >= replica_.meta.floor &&
         replica_.meta.shards.Serving(command.PrimaryKey()) != nullptr;
}

void RangeReader::AdvanceToken(Command* command) const {
  if (!HasOldToken(*command) || !replica_.writers.IsNew(command->writer, command->token)) return;
  const std::string& key = command->PrimaryKey();
  command->token = std::max(command->token, SettledIn({key, key + '\0'}));
}

bool RangeReader::NeedsRangeRead(const Command& command) const {
  if (command.ranges_read) return false;
  if (HasOldToken(command)) return true;
  if (command.kind == CommandKind::kEtcd)
    return replica_.meta.etcd.open() && etcd::ReadsRanges(*command.etcd);
  if (command.kind == CommandKind::kDeleteRange)
    return replica_.cluster_version >= kBoundedRangeClusterVersion;
  return std::any_of(command.conditions.begin(), command.conditions.end(),
                     [this](const Condition& condition) { return NeedsSearch(condition); });
}

void RangeReader::ReadRanges(Command&& command, CommandCallback callback) {
  auto read = std::make_shared<RangeRead>();
  read->searches_attempt = HasOldToken(command) || MayBeDuplicate(command);
  read->command = std::move(command);
  read->callback = std::move(callback);
  read->term = replica_.term;
  ContinueRangeRead(read);
}

void RangeReader::ContinueRangeRead(const std::shared_ptr<RangeRead>& read) {
  if (!replica_.ready() || replica_.term != read->term) return read->callback(replica_.NotLeader());
  Task again = [this, read, alive = replica_.lifetime.Observe()] {
    if (alive.expired() || !replica_.attached)
      return read->callback(absl::UnavailableError("the replica is stopping"));
    ContinueRangeRead(read);
  };
  // The engine lacks the entries that are being applied.
  if (replica_.unwritten) return replica_.loop->Post(std::move(again));
  absl::StatusOr<bool> done = false;
  bool whole = true;
  {
    std::optional<MayWaitForDisk> may_wait;
    if (replica_.loop_disk.waits()) may_wait.emplace();
    Attempt attempt(&read->pieces, kRangeFetchBytes);
    done = ReadRangePage(read.get());
    whole = attempt.whole();
  }
  if (!whole) return replica_.loop_disk.Fetch(read->pieces, std::move(again));
  read->pieces = nullptr;
  if (!done.ok()) return read->callback(replica_.Unreadable(done.status()));
  if (!*done) return replica_.loop->Post(std::move(again));
  read->command.ranges_read = true;
  log_->Propose(std::move(read->command), std::move(read->callback));
}

// Returns whether the command is ready to be proposed.
absl::StatusOr<bool> RangeReader::ReadRangePage(RangeRead* read) const {
  if (read->searches_attempt) {
    absl::Status searched = SearchAttempt(read);
    if (!searched.ok()) return searched;
    if (read->searches_attempt) return false;
  }
  if (read->command.kind == CommandKind::kEtcd) return ListEtcdRanges(read);
  if (read->command.kind != CommandKind::kDeleteRange) return SearchPage(read);
  if (replica_.cluster_version < kBoundedRangeClusterVersion) return true;
  return ListKeys(&read->command);
}

// Searches one page of the first key's versions for an earlier attempt. At the end the token is
// raised to just below that attempt, or else over all versions searched.
absl::Status RangeReader::SearchAttempt(RangeRead* read) const {
  Command& command = read->command;
  // Versions may have been removed meanwhile, by compactions or with their shard.
  if (!CanSearchAttempt(command)) {
    read->searches_attempt = false;
    return absl::OkStatus();
  }
  const std::string& key = command.PrimaryKey();
  if (!read->attempt_upto)
    read->attempt_upto = read->attempt_settled = SettledIn({key, key + '\0'});
  auto search = [&](Timestamp after, Timestamp upto) {
    return storage::MvccReader(replica_.engine, replica_.group)
        .SearchWriter(key, after, upto, command.writer, RangePageBytes());
  };
  absl::StatusOr<storage::MvccReader::WriterPage> page = storage::MvccReader::WriterPage();
  if (Timestamp applied = replica_.writers.AppliedAt(command.writer, command.token))
    page = search(applied - 1, applied);
  if (page.ok() && !page->found) page = search(command.token, read->attempt_upto);
  if (Attempt::HasMissed()) return absl::OkStatus();
  if (!page.ok()) return page.status();
  read->attempt_upto = page->resume;
  if (page->resume) return absl::OkStatus();
  read->searches_attempt = false;
  command.is_duplicate = static_cast<bool>(page->found);
  Timestamp searched = page->found ? Timestamp(page->found.value() - 1) : read->attempt_settled;
  command.token = std::max(command.token, searched);
  return absl::OkStatus();
}

// Lists one page of the ranges of an etcd command. Returns whether all ranges are done.
absl::StatusOr<bool> RangeReader::ListEtcdRanges(RangeRead* read) const {
  Command& command = read->command;
  if (!read->lister) {
    read->lister.emplace(*command.etcd, (kRequestBytesMax - command.payload.size()) / 2);
  }
  if (!read->lister->done()) {
    etcd::KeyspaceReader reader(replica_.engine, replica_.group, &replica_.meta.etcd, nullptr,
                                SettledIn(EtcdRegion()));
    absl::Status listed = read->lister->ReadPage(reader);
    if (!listed.ok()) return listed;
  }
  if (!read->lister->done()) return false;
  // Protobuf merges concatenated messages.
  command.payload += read->lister->Serialize();
  return true;
}

// Sets the listing of a range delete from one page. Always returns true, or an error.
absl::StatusOr<bool> RangeReader::ListKeys(Command* command) const {
  storage::ScanOptions scan;
  scan.range = replica_.meta.shards.ServedStart(command->range);
  if (scan.range.Empty()) {
    return ShardMovedError(absl::StrCat("group ", replica_.group.value(), " does not serve key ",
                                        Printable(command->range.start)));
  }
  scan.at = SettledIn(scan.range);
  scan.examined_unit_bytes = kRangePageUnitBytes;
  scan.examined_max = RangePageBytes() / kRangePageUnitBytes;
  size_t limit = command->limit != 0 ? command->limit : Budget(kDeleteRangeKeysDefault, 16);
  KeyListing listing{scan.at, scan.range.end, {}};
  auto list = [&](const std::string& key, Timestamp, const storage::Version&) {
    if (listing.keys.size() == limit) {
      listing.end = key;
      return false;
    }
    listing.keys.push_back(key);
    return true;
  };
  auto resume = storage::MvccReader(replica_.engine, replica_.group).Scan(scan, list);
  if (!resume.ok()) return resume.status();
  if (resume->has_value()) listing.end = **resume;
  *command->listing = std::move(listing);
  return true;
}

// Searches one page for changes that violate a range condition. If a whole pass finds none, the
// condition's timestamp is raised to that of the pass. Returns whether all conditions are done.
absl::StatusOr<bool> RangeReader::SearchPage(RangeRead* read) const {
  std::vector<Condition>& conditions = read->command.conditions;
  while (read->condition < conditions.size() && !NeedsSearch(conditions[read->condition]))
    read->NextCondition();
  if (read->condition == conditions.size()) return true;
  Condition& condition = conditions[read->condition];
  if (read->resume.empty()) {
    read->resume = condition.key;
    read->settled = std::max(condition.version, SettledIn(condition.range()));
  }
  bool found = false;
  auto resume = ScanChanges(*replica_.engine, replica_.group, {read->resume, condition.end},
                            condition.version, RangePageBytes(), [&found](const std::string&) {
                              found = true;
                              return false;
                            });
  if (!resume.ok()) return resume.status();
  if (Attempt::HasMissed()) return false;
  read->resume = resume->value_or("");
  if (found) {
    if (replica_.cluster_version >= kBoundedRangeClusterVersion)
      condition.test = Condition::Test::kChanged;
    read->NextCondition();
  } else if (!resume->has_value()) {
    condition.version = read->settled;
    if (++read->passes == kSearchPassesMax) read->NextCondition();
  }
  return false;
}

}  // namespace kvd::shard
