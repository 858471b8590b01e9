#include "server/recipes/collection/index_builder.h"

#include <algorithm>
#include <utility>

#include "proto/collection/record.h"
#include "proto/types/error_rules.h"
#include "server/recipes/collection/collection.h"

namespace kvd::served {
namespace {

using collections::IndexState;

// Resume takes a build over if its cursor has not changed for this long.
constexpr Duration kStalledBuild = std::chrono::seconds(1);
constexpr Duration kStepRetryDelay = milliseconds(200);
constexpr Duration kRejectionKept = std::chrono::minutes(5);

}  // namespace

void SetIndexState(Transaction& t, const collections::Keys& keys, collections::Indexes indexes,
                   const std::string& name, IndexState state) {
  indexes.at(name).state = state;
  t.Put(keys.definition(), EncodeDefinition(indexes));
  t.Delete(keys.BuildCursor(name));
}

void IndexBuilder::Start(uint64_t owner) {
  const bool pauses = !running_ || defers_;
  owner_ = owner;
  running_ = started_again_ = true;
  defers_ = false;
  if (pauses && !stepping_) Schedule(Duration::zero());
}

void IndexBuilder::Resume() {
  if (running_) return;
  owner_ = 0;
  running_ = defers_ = true;
  watched_cursor_.reset();
  // The delay limits the work that operations cause while every step fails.
  Schedule(kStepRetryDelay);
}

absl::Status IndexBuilder::RejectionOf(const std::string& index) const {
  auto found = rejections_.find(index);
  return found != rejections_.end() ? found->second : absl::OkStatus();
}

bool IndexBuilder::idle() const {
  return !running_ && (rejections_.empty() || runner_.context().loop->Now() >= kept_until_);
}

void IndexBuilder::Schedule(Duration delay) {
  timer_ = runner_.context().loop->After(delay, [this] {
    started_again_ = false;
    stepping_ = true;
    runner_.Run(
        owner_, [this](Transaction& t) { return Step(t); },
        lifetime_.Bind([this](const Outcome& outcome) { OnStepped(outcome.status); }));
  });
}

void IndexBuilder::OnStepped(const absl::Status& status) {
  stepping_ = false;
  // The snapshot of a long build leaves the history.
  const bool outdated = absl::IsOutOfRange(status) && std::exchange(progress_.snapshot, 0) != 0;
  const bool failed = !status.ok() && !outdated && !IsRetryable(status);
  if (!status.ok()) next_step_ = failed ? std::nullopt : std::optional(kStepRetryDelay);
  if (status.ok() && started_again_) next_step_ = Duration::zero();
  running_ = next_step_.has_value();
  if (running_) Schedule(*next_step_);
  for (const Observer& observer : std::exchange(observers_, {}))
    observer(failed ? status : absl::OkStatus());
}

absl::Status IndexBuilder::Step(Transaction& t) {
  next_step_.reset();
  auto stored = t.Get(keys_.definition());
  if (!stored.ok() || *stored == nullptr) return stored.status();
  auto indexes = DecodeDefinition(keys_, (*stored)->value());
  if (!indexes.ok()) return indexes.status();
  if (progress_.definition_version != (*stored)->version()) progress_ = {(*stored)->version()};
  // Drops come first, because they free space.
  for (IndexState state : {IndexState::kDropping, IndexState::kBuilding}) {
    for (const collections::NamedIndex& index : *indexes) {
      if (index.second.state != state) continue;
      next_step_ = Duration::zero();
      if (t.failed_tries() > 0) t.Reserve();
      return state == IndexState::kDropping ? DropStep(t, *indexes, index.first)
                                            : BuildStep(t, *indexes, index);
    }
  }
  return absl::OkStatus();
}

absl::Status IndexBuilder::BuildStep(Transaction& t, const collections::Indexes& indexes,
                                     const collections::NamedIndex& index) {
  const std::string cursor_key = keys_.BuildCursor(index.first);
  auto stored = t.Get(cursor_key, defers_ ? Validation::kNone : Validation::kValidated);
  if (!stored.ok()) return stored.status();
  const v1::Version& cursor = *stored != nullptr ? **stored : v1::Version::default_instance();
  if (defers_) {
    defers_ = std::exchange(watched_cursor_, cursor.version()) != cursor.version();
    if (defers_) next_step_ = kStalledBuild;
    return absl::OkStatus();
  }
  rejections_.erase(index.first);
  // Records that are inserted after the snapshot get their entries from their writers. An undo may
  // bring back others, but it then changes the definition or marks the collection.
  if (progress_.snapshot == 0 || cursor.value() < progress_.cursor) {
    // The clock of a group with records may be ahead of the definition's.
    const KeyRange records = keys_.records();
    auto groups =
        t.Scan({.start = records.start, .end = records.end, .probe = true}, Validation::kNone);
    if (!groups.ok()) return groups.status();
    progress_.snapshot = std::max(t.ReadTimestamp(keys_.definition()), t.ReadTimestamp(cursor_key));
    for (const auto& [range, at] : (*groups)->parts)
      progress_.snapshot = std::max(progress_.snapshot, at);
  }
  progress_.cursor = cursor.value();
  const ScanSpec spec{.start = keys_.Record(*stored != nullptr ? cursor.value() + '\0' : ""),
                      .end = keys_.records().end,
                      .limit = StepRecords(runner_.context(), t, 1),
                      .keys_only = true,
                      .timestamp = progress_.snapshot};
  auto scan = t.Scan(spec, Validation::kNone);
  if (!scan.ok()) return scan.status();
  std::vector<std::string> record_keys;
  for (const v1::ScanResponse::Row& row : (*scan)->rows) record_keys.push_back(row.key());
  absl::Status rejection;
  auto indexed = IndexRecords(t, index, record_keys, &rejection);
  if (!indexed.ok()) return indexed.status();
  if (!rejection.ok()) {
    rejections_[index.first] = rejection;
    kept_until_ = runner_.context().loop->Now() + kRejectionKept;
    SetIndexState(t, keys_, indexes, index.first, IndexState::kDropping);
  } else if (*indexed == record_keys.size() && *indexed < spec.limit) {
    SetIndexState(t, keys_, indexes, index.first, IndexState::kReady);
  } else {
    const std::string last(keys_.SuffixOf(record_keys[*indexed - 1]));
    t.Put(cursor_key, last);
    t.OnCommit([this, last](uint64_t) { progress_.cursor = last; });
  }
  return absl::OkStatus();
}

absl::StatusOr<size_t> IndexBuilder::IndexRecords(Transaction& t,
                                                  const collections::NamedIndex& index,
                                                  const std::vector<std::string>& record_keys,
                                                  absl::Status* rejection) const {
  auto values = t.MultiGetSome(record_keys, 1);
  if (!values.ok()) return values.status();
  std::vector<collections::Record> records;
  std::vector<std::string> entries;
  for (size_t i = 0; i < values->size(); ++i) {
    if ((*values)[i] == nullptr) continue;
    records.emplace_back(keys_.SuffixOf(record_keys[i]), (*values)[i]->value());
    auto entry = records.back().EntryIn(keys_, index);
    *rejection = entry.status();
    if (!entry.ok()) return 0;
    entries.push_back(*std::move(entry));
  }
  auto stored =
      index.second.unique ? t.MultiGet(entries) : std::vector<Transaction::Value>(entries.size());
  if (!stored.ok()) return stored.status();
  std::map<std::string_view, std::string> owners;  // the value of each entry
  for (size_t i = 0; i < entries.size(); ++i) {
    const std::string own = collections::EntryValue(records[i].id());
    const std::string& owner =
        owners.try_emplace(entries[i], (*stored)[i] != nullptr ? (*stored)[i]->value() : own)
            .first->second;
    if (owner == own) continue;
    *rejection = records[i].UniqueViolation(index, collections::IdInEntry(owner));
    return 0;
  }
  for (auto& [entry, value] : owners) t.Put(std::string(entry), std::move(value));
  return values->size();
}

absl::Status IndexBuilder::DropStep(Transaction& t, collections::Indexes indexes,
                                    const std::string& name) {
  const KeyRange all = keys_.EntriesOf(name);
  const ScanSpec spec{.start = std::max(all.start, progress_.next),
                      .end = all.end,
                      .limit = StepKeysMax(runner_.context()),
                      .keys_only = true};
  auto scan = t.Scan(spec, Validation::kNone);
  if (!scan.ok()) return scan.status();
  for (const v1::ScanResponse::Row& row : (*scan)->rows) t.Delete(row.key());
  if ((*scan)->rows.size() == spec.limit) {
    // The next step does not scan these tombstones.
    t.OnCommit([this, last = (*scan)->rows.back().key()](uint64_t) { progress_.next = last; });
    return absl::OkStatus();
  }
  // The last step covers the whole index, because an undo may have brought entries back.
  if (!std::exchange(progress_.next, "").empty()) return absl::OkStatus();
  indexes.erase(name);
  t.Put(keys_.definition(), EncodeDefinition(indexes));
  t.Delete(keys_.BuildCursor(name));
  return t.Scan(spec).status();
}

}  // namespace kvd::served
