// What each step of an output does to the table.
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/types/error.h"
#include "server/group/state/output_table.h"

namespace kvd::shard {
namespace {

// Asked again so much later, for as long as another output is being published.
constexpr uint64_t kAgainMillis = 50;

absl::Status Refused(const OutputStep& step, std::string_view why) {
  return absl::FailedPreconditionError(absl::StrCat(
      "output of ", NameOf(step.owner), ", ", ToAbsl(ToString(step.kind)), ": ", ToAbsl(why)));
}

}  // namespace

absl::Status OutputTable::Gone(const OutputStep& step) {
  return absl::NotFoundError(absl::StrCat("output of ", NameOf(step.owner), ", ",
                                          ToAbsl(ToString(step.kind)),
                                          ": the staged rows are gone: open the output again"));
}

bool OutputTable::IsOver(const OutputOwner& owner) const {
  return IsClosed(owner) || over_.contains(owner);
}

void OutputTable::Remove(OutputOwner owner, OutputEffect* effect) {
  auto it = records_.find(owner);
  const OutputRecord& record = it->second;
  if (!owner.bulk()) effect->erased.push_back(record.range);
  if (record.rows != 0 && !record.at) effect->dropped.push_back(record.token);
  effect->changed.push_back(owner);
  effect->unlocked = effect->unlocked || record.phase != OutputPhase::kStaging || record.exclusive;
  records_.erase(it);
  Note();
}

void OutputTable::End(const OutputOwner& owner, Timestamp at, OutputEffect* effect) {
  if (records_.contains(owner)) Remove(owner, effect);
  effect->answer.done = true;
  if (IsOver(owner)) return;
  over_[owner] = at;
  effect->told.push_back(owner);
}

// What is committed is there until it is resolved, whatever is said.
void OutputTable::Close(Timestamp below, bool bulk, OutputEffect* effect) {
  if (below <= closed_below(bulk)) return;
  RestoreClosedBelow(below, bulk);
  effect->closed = true;
  for (auto it = over_.begin(); it != over_.end() && it->first.submitted < below;) {
    bool forgotten = IsClosed(it->first);
    if (forgotten) effect->told.push_back(it->first);
    it = forgotten ? over_.erase(it) : std::next(it);
  }
  std::vector<OutputOwner> left;
  for (const auto& [owner, record] : records_) {
    bool over = IsClosed(owner) && record.phase != OutputPhase::kCommitted;
    if (over) left.push_back(owner);
  }
  for (const OutputOwner& owner : left) Remove(owner, effect);
}

OutputEffect OutputTable::Apply(const OutputStep& step, Timestamp now, const ShardTable& shards,
                                uint64_t expiring_ms) {
  OutputEffect effect;
  Close(std::min(step.closed_below, step.owner.submitted), step.owner.bulk(), &effect);
  switch (step.kind) {
    case OutputStepKind::kOpen: effect.status = Open(step, now, shards, &effect); break;
    case OutputStepKind::kStage:
      effect.status =
          step.owner.bulk() ? StageBlocks(step, now, expiring_ms, &effect) : Stage(step, &effect);
      break;
    case OutputStepKind::kPrepare: effect.status = Prepare(step, now, &effect); break;
    case OutputStepKind::kCommit: effect.status = Commit(step, now, &effect); break;
    case OutputStepKind::kResolve: effect.status = Resolve(step, &effect); break;
    case OutputStepKind::kDiscard: effect.status = Discard(step, &effect); break;
  }
  return effect;
}

// Of outputs on overlapping ranges the newest job's goes on, unless an older one is being
// published: that one comes to its end first.
absl::Status OutputTable::CheckFree(const OutputStep& step) const {
  for (const auto& [owner, record] : records_) {
    if (owner == step.owner || !record.range.Overlaps(step.range)) continue;
    if (owner > step.owner) {
      return ConflictError(record.range.start,
                           absl::StrCat(NameOf(owner), " was submitted after ", NameOf(step.owner),
                                        " and has started an output in that range"));
    }
    if (record.phase != OutputPhase::kStaging)
      return BusyError(absl::StrCat("the output of ", NameOf(owner), " is being published there"),
                       kAgainMillis);
  }
  if (records_.size() >= kOutputsMax && !records_.contains(step.owner))
    return BusyError("too many outputs at once", kAgainMillis);
  return absl::OkStatus();
}

// One that comes late, of an earlier round, must not undo what is there.
absl::Status OutputTable::CheckReopen(const OutputRecord& record, const OutputStep& step) const {
  if (record.at) return Refused(step, "it is committed");
  if (step.round < record.round)
    return Refused(step, absl::StrCat("round ", record.round, " has superseded it"));
  bool same = step.range == record.range && step.merge == record.merge;
  if (step.round == record.round && !same)
    return Refused(step, "the round was started with a different range");
  return absl::OkStatus();
}

// 0: it is not, as far as is known here.
Timestamp OutputTable::DecidedAt(const OutputOwner& owner) const {
  const OutputRecord* record = Find(owner);
  if (record != nullptr) return record->at;
  auto over = over_.find(owner);
  return over != over_.end() ? over->second : Timestamp();
}

absl::Status OutputTable::Open(const OutputStep& step, Timestamp now, const ShardTable& shards,
                               OutputEffect* effect) {
  if (step.range.Empty()) return Refused(step, "its range is empty");
  if (IsOver(step.owner)) return Refused(step, "it has already finished in this group");
  const OutputRecord* known = Find(step.owner);
  absl::Status status = known != nullptr ? CheckReopen(*known, step) : absl::OkStatus();
  if (status.ok() && known != nullptr && step.round == known->round) {
    effect->answer.token = known->token;
    effect->answer.ranges = known->ranges;
    effect->answer.rows = known->rows;
    return status;
  }
  if (status.ok()) status = CheckFree(step);
  if (!status.ok()) return status;
  std::vector<OutputOwner> older;
  for (const auto& [owner, record] : records_) {
    if (owner == step.owner || record.range.Overlaps(step.range)) older.push_back(owner);
  }
  for (const OutputOwner& owner : older) Remove(owner, effect);
  OutputRecord record;
  record.owner = step.owner;
  record.round = step.round;
  record.range = step.range;
  record.merge = step.merge;
  record.exclusive = step.exclusive;
  record.allows_expiry = step.allows_expiry;
  record.writer = step.writer;
  record.ranges = shards.ServedParts(step.range);
  if (record.ranges.empty()) return absl::OkStatus();
  record.token = now;
  record.since = step.at ? std::min(step.at, now) : now;
  effect->answer.token = now;
  effect->answer.ranges = record.ranges;
  effect->changed.push_back(step.owner);
  records_[step.owner] = std::move(record);
  Note();
  return absl::OkStatus();
}

absl::Status OutputTable::StageBlocks(const OutputStep& step, Timestamp now, uint64_t expiring_ms,
                                      OutputEffect* effect) {
  auto it = records_.find(step.owner);
  if (it == records_.end() || it->second.token != step.token) return Gone(step);
  OutputRecord& record = it->second;
  if (record.phase == OutputPhase::kStaging && record.last_key < step.range.start)
    return BusyError("the preceding blocks are not staged yet", kAgainMillis);
  for (const CheckedBlock& block : step.blocks) {
    auto holds = [&block](const KeyRange& range) {
      return range.Contains(block.first_key) && range.Contains(block.last_key);
    };
    if (std::none_of(record.ranges.begin(), record.ranges.end(), holds)) {
      return absl::InvalidArgumentError(
          absl::StrCat("blocks: the keys from ", Printable(block.first_key), " to ",
                       Printable(block.last_key), " are not in a range that was opened here"));
    }
  }
  for (const CheckedBlock& block : step.blocks) {
    if (record.phase != OutputPhase::kStaging || block.first_key <= record.last_key) continue;
    record.rows += block.rows;
    record.last_key = block.last_key;
    if (block.expiring && !record.expiry_offset_ms)
      record.expiry_offset_ms = static_cast<int64_t>(expiring_ms - MillisOf(now));
    effect->blocks.push_back(&block);
  }
  if (!effect->blocks.empty()) effect->changed.push_back(step.owner);
  effect->answer.token = record.token;
  effect->answer.rows = record.rows;
  return absl::OkStatus();
}

absl::Status OutputTable::Prepare(const OutputStep& step, Timestamp now, OutputEffect* effect) {
  auto it = records_.find(step.owner);
  if (it == records_.end() || it->second.token != step.token) return Gone(step);
  OutputRecord& record = it->second;
  if (record.phase == OutputPhase::kStaging) {
    record.phase = OutputPhase::kPrepared;
    record.prepared = now;
    effect->changed.push_back(step.owner);
    Note();
  }
  effect->answer.token = record.token;
  effect->answer.prepared = record.prepared;
  effect->answer.rows = record.rows;
  return absl::OkStatus();
}

// Whoever asks cannot know which groups prepared something: after a change of the controller's
// leader it asks all that the range's shards are in, or on their way to. A shard stays where its
// output is prepared, so a group that has no record of it had no part in it, or has done it.
absl::Status OutputTable::Commit(const OutputStep& step, Timestamp now, OutputEffect* effect) {
  auto it = records_.find(step.owner);
  if (it == records_.end()) {
    auto over = over_.find(step.owner);
    if (over != over_.end() && !over->second)
      return Refused(step, "it was discarded in this group");
    effect->answer.done = true;
    return absl::OkStatus();
  }
  OutputRecord& record = it->second;
  if (record.at == step.at && step.at) return absl::OkStatus();
  // A later read must not miss what was read here before: the group's clock is above.
  bool fits = record.phase == OutputPhase::kPrepared && step.at >= record.prepared && now > step.at;
  if (!fits) {
    return Refused(step, absl::StrCat("it is prepared at ", record.prepared.value(),
                                      ", committed at ", record.at.value(), ": cannot commit at ",
                                      step.at.value(), " at time ", now.value()));
  }
  record.phase = OutputPhase::kCommitted;
  record.at = step.at;
  effect->changed.push_back(step.owner);
  effect->unlocked = true;
  if (step.owner.bulk()) {
    effect->published = record;
    End(step.owner, step.at, effect);
  }
  Note();
  return absl::OkStatus();
}

absl::Status OutputTable::Resolve(const OutputStep& step, OutputEffect* effect) const {
  const OutputRecord* record = Find(step.owner);
  effect->answer.prepared = DecidedAt(step.owner);
  if (record == nullptr) {
    effect->answer.done = true;
    return absl::OkStatus();
  }
  if (!record->at) return Refused(step, "it is not committed");
  effect->resolves = true;
  return absl::OkStatus();
}

absl::Status OutputTable::Discard(const OutputStep& step, OutputEffect* effect) {
  if (DecidedAt(step.owner)) return Refused(step, "it is committed");
  End(step.owner, Timestamp(), effect);
  return absl::OkStatus();
}

OutputEffect OutputTable::Moved(const KeyRange& range) {
  OutputEffect effect;
  std::vector<OutputOwner> staging;
  for (const auto& [owner, record] : records_) {
    if (record.phase == OutputPhase::kStaging && record.range.Overlaps(range))
      staging.push_back(owner);
  }
  for (const OutputOwner& owner : staging) Remove(owner, &effect);
  return effect;
}

}  // namespace kvd::shard
