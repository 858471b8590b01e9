#include "server/recipes/queue/queue_writer.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/limits.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/types/cluster_identity.h"
#include "proto/types/error.h"
#include "proto/types/history_error.h"
#include "server/request/protocol/translate.h"

namespace kvd::served {
namespace {

constexpr char kMarkValue[] = "queue";
constexpr uint64_t kBlockSizeMax = 1'024;

absl::Status CheckNumber(uint64_t number) {
  if (number < recipes::kNumberMax) return absl::OkStatus();
  return LimitError("the number of a work item", recipes::kNumberMax - 1, number, "");
}

}  // namespace

absl::Status QueueWriter::Mark(Transaction& t) const {
  auto mark = t.Get(keys_.mark, Validation::kNone);
  if (!mark.ok() || *mark != nullptr) return mark.status();
  auto first = ReadEntries(t, {.prefix = keys_.items, .limit = 1});
  if (!first.ok()) return first.status();
  if (!first->empty() && first->front().version->leased()) {
    return absl::FailedPreconditionError(
        absl::StrCat(Printable(keys_.name),
                     " is the name of a lock that is held: choose another name for the queue"));
  }
  t.Put(keys_.mark, kMarkValue);
  return absl::OkStatus();
}

// If the retained history shows a deleted counter, an undo may bring back the items that it has
// numbered.
absl::StatusOr<uint64_t> QueueWriter::InitialCount(Transaction& t) const {
  if (runner_.context().cluster_version < kRangeConditionClusterVersion) return 0;
  // Each refusal names the beginning of the history, which may advance before the next attempt.
  for (uint64_t since = 1;;) {
    RequestItem test, read;
    v1::Condition* unchanged = test.mutable_batch()->add_conditions();
    unchanged->set_key(keys_.counter);
    unchanged->mutable_unchanged()->set_end(keys_.counter + '\0');
    unchanged->mutable_unchanged()->set_since(since);
    auto tested = t.Execute(std::move(test));
    if (!tested.ok()) return tested.status();
    if ((*tested)->batch().conditions_held()) return 0;
    absl::Status error = service::ErrorOf(**tested);
    if (!error.ok() && !absl::IsOutOfRange(error)) return error;
    read.mutable_get()->set_key(keys_.counter);
    read.mutable_get()->mutable_read()->set_consistency(v1::ReadOptions::SNAPSHOT);
    read.mutable_get()->mutable_read()->set_timestamp(since);
    auto then = t.Execute(std::move(read));
    if (!then.ok()) return then.status();
    error = service::ErrorOf(**then);
    if (!error.ok() && !absl::IsOutOfRange(error)) return error;
    const std::optional<Timestamp> oldest = OldestRetained(error);
    if (!oldest || oldest->value() <= since) return NowMicros();
    since = oldest->value();
  }
}

absl::StatusOr<uint64_t> QueueWriter::NextNumber(Transaction& t) {
  if (next_ == end_) return ReserveBlock(t);
  t.Require(keys_.counter, counter_version_);
  t.OnFailure([this, version = counter_version_] {
    if (counter_version_ == version) next_ = end_;
  });
  return next_++;
}

absl::StatusOr<uint64_t> QueueWriter::ReserveBlock(Transaction& t) {
  if (absl::Status turn = t.Serialize(keys_.counter); !turn.ok()) return turn;
  if (absl::Status marked = Mark(t); !marked.ok()) return marked;
  auto counter = t.Get(keys_.counter);
  if (!counter.ok()) return counter.status();
  auto last = *counter != nullptr ? ParseCounter(keys_.counter, *counter) : InitialCount(t);
  if (!last.ok()) return last;
  // A delete or a restore may have lowered the counter: continue behind the last item.
  if (*counter == nullptr || (*counter)->version() != counter_version_) {
    auto behind =
        ReadEntries(t, {.prefix = keys_.items, .first = *last + 1, .limit = 1, .reverse = true});
    if (!behind.ok()) return behind.status();
    if (!behind->empty()) last = behind->front().number;
  }
  // A queue with one producer has consecutive numbers.
  const uint64_t first = *last + 1, end = first + block_size_;
  if (absl::Status valid = CheckNumber(end - 1); !valid.ok()) return valid;
  t.Put(keys_.counter, std::to_string(end - 1));
  t.OnCommit([this, first, end](uint64_t version) {
    next_ = first + 1;
    end_ = end;
    counter_version_ = version;
    const uint64_t waiting = runner_.Waiting(keys_.counter);
    block_size_ = waiting == 0 ? (block_size_ + 1) / 2
                               : std::min(std::max(2 * block_size_, waiting), kBlockSizeMax);
  });
  t.OnFailure([this] { counter_version_ = 0; });
  return first;
}

absl::StatusOr<std::string> QueueWriter::DelayedPosition(Transaction& t, uint64_t delay_ms) {
  // The wall clock has only milliseconds, and no item may be due early.
  const uint64_t earliest = NowMicros() + 1'000;
  constexpr uint64_t kAheadMicrosMax = 100'000;
  last_micros_ =
      last_micros_ < earliest + kAheadMicrosMax ? std::max(last_micros_ + 1, earliest) : earliest;
  const uint64_t number = last_micros_ + delay_ms * 1'000;
  if (absl::Status valid = CheckNumber(number); !valid.ok()) return valid;
  // Another store may have chosen the same number.
  t.OnFailure([this] { last_micros_ += runner_.context().loop->random().Next() % 500; });
  return recipes::NumberedKey(kDelayedMark, number);
}

void QueueWriter::PutAt(Transaction& t, const std::string& position, std::string_view value,
                        uint64_t attempts) const {
  if (position.starts_with(kDelayedMark)) {
    t.Put(keys_.items + position, absl::StrCat(attempts, ":", ToAbsl(value)));
    return;
  }
  t.Put(keys_.items + position, std::string(value));
  if (attempts != 0) t.Put(keys_.attempts + position, std::to_string(attempts));
}

absl::StatusOr<std::string> QueueWriter::Add(Transaction& t, std::string_view value,
                                             uint64_t attempts, uint64_t delay_ms) {
  // A delayed item begins with its attempts. A retry without space for them would block the queue.
  constexpr size_t kAttemptsBytesMax = 21;
  if (attempts > 0 && value.size() > kValueBytesMax - kAttemptsBytesMax) delay_ms = 0;
  auto position = NextPosition(t, delay_ms);
  if (!position.ok()) return position;
  t.Require(keys_.items + *position, 0);
  PutAt(t, *position, value, attempts);
  return position;
}

absl::StatusOr<std::string> QueueWriter::NextPosition(Transaction& t, uint64_t delay_ms) {
  if (delay_ms != 0) {
    absl::Status marked = Mark(t);
    return marked.ok() ? DelayedPosition(t, delay_ms) : marked;
  }
  auto number = NextNumber(t);
  if (!number.ok()) return number.status();
  return recipes::NumberedKey("", *number);
}

absl::StatusOr<std::string> QueueWriter::ReservePosition(Transaction& t, uint64_t delay_ms) {
  // Without writes there is no commit that would check the counter's version.
  if (delay_ms == 0 && next_ != end_) {
    auto counter = t.Get(keys_.counter, Validation::kNone);
    if (!counter.ok()) return counter.status();
    const bool reserved_since = t.ReadTimestamp(keys_.counter) < counter_version_;
    if (!reserved_since && (*counter == nullptr || (*counter)->version() != counter_version_))
      next_ = end_;
  }
  return NextPosition(t, delay_ms);
}

void QueueWriter::Remove(Transaction& t, const std::string& position,
                         const std::string& origin) const {
  for (const std::string& key : keys_.KeysOf(position, origin)) t.Delete(key);
}

absl::Status QueueWriter::Move(Transaction& t, const StoredItem& item, uint64_t delay_ms) {
  Remove(t, item.position, item.origin);
  auto position = Add(t, item.value, item.attempts, delay_ms);
  if (!position.ok() || *position == item.origin) return position.status();
  t.Put(keys_.origins + *position, item.origin);
  t.Put(keys_.positions + item.origin, *position);
  return absl::OkStatus();
}

Idempotence QueueWriter::IdempotenceOf(const Call& call, Body recover) const {
  return {OutcomeKey(keys_.mark, call.header().writer()), keys_.mark, std::move(recover)};
}

void QueueWriter::Witness(Transaction& t) const {
  if (runner_.context().cluster_version < kServedRecipesClusterVersion)
    t.Put(keys_.mark, kMarkValue);
}

}  // namespace kvd::served
