// The attempts of a transaction: each reads one snapshot, and commits if nothing of it has changed.
#include <algorithm>
#include <thread>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "client/lib/kv/check_options.h"
#include "client/lib/kv/client_impl.h"
#include "client/lib/kv/convert.h"
#include "client/lib/kv/transaction_keys.h"
#include "client/lib/session/steady_reads.h"
#include "proto/foundation/base/limits.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/runtime/backoff.h"
#include "proto/items/reservation.h"
#include "proto/types/error.h"
#include "proto/types/timestamp.h"

namespace kvd::client {
namespace {

using std::chrono::milliseconds;
using Clock = std::chrono::steady_clock;

constexpr Backoff kConflictBackoff{milliseconds(1), milliseconds(100)};
constexpr uint64_t kScannedRowsMax = 10'000;
// A transaction reserves its keys after so many failed attempts and so much time.
constexpr int kStarvingAttempts = 5;
constexpr milliseconds kStarvingTime{200};

// The key that this thread's previous transaction wrote in its turn. If the next one reads the key
// too, it waits for its turn at once, instead of after a failed commit.
std::string& ContendedKey() {
  thread_local std::string key;
  return key;
}

// The attempt whose function runs on this thread, for ClientImpl::Of.
struct RunningAttempt {
  ClientImpl* client = nullptr;
  const TransactionKeys* keys = nullptr;
};
thread_local RunningAttempt running_attempt;

// A key that is updated without being read is probably contended. As the first key of a write it
// needs no lock, so concurrent commits share a sync.
void LeadWithBlindUpdate(std::vector<Operation>* operations) {
  auto blind = std::ranges::find_if(*operations, [](const Operation& op) {
    return op.type == Operation::Type::kIncrement || op.type == Operation::Type::kAppend ||
           op.type == Operation::Type::kIncrementWithTtl;
  });
  if (blind == operations->end()) return;
  std::stable_partition(operations->begin(), operations->end(),
                        [key = blind->key](const Operation& op) {
                          return op.key == key && op.type != Operation::Type::kPutOrdered;
                        });
}

// Conditions precede operations, so in a transaction with reads a condition that always holds must
// name the counter first. Returns whether it has added one.
bool LeadWithCounter(const std::vector<Operation>& operations, std::vector<Condition>* conditions) {
  constexpr size_t kLedConditionsMax = 32;
  auto counter = std::ranges::find(operations, Operation::Type::kIncrement, &Operation::type);
  if (counter == operations.end() || conditions->empty() ||
      conditions->size() > kLedConditionsMax || conditions->front().key == counter->key)
    return false;
  conditions->insert(conditions->begin(), Condition::Unchanged(counter->key, counter->key + '\0',
                                                               kTimestampMax.value() - 1));
  return true;
}

RequestItem CommitItem(const TransactionKeys& keys, const std::vector<Operation>& operations,
                       const WriteOptions& commit, const v1::Reservation& reservation) {
  // A single put costs less than a batch of one.
  if (operations.size() == 1 && operations[0].type == Operation::Type::kPut &&
      !keys.KeepsLifetime(operations[0].key) && reservation.id() == 0) {
    RequestItem item = PutItem(operations[0].key, operations[0].value, commit);
    item.mutable_put()->set_lease_id(keys.LeaseOf(operations[0].key));
    item.mutable_put()->set_ttl_ms(keys.TtlOf(operations[0].key));
    return item;
  }
  RequestItem item = BatchItem(operations, commit, {});
  if (reservation.id() != 0 && !operations.empty())
    *item.mutable_batch()->mutable_reservation() = reservation;
  for (v1::BatchOperation& op : *item.mutable_batch()->mutable_operations()) {
    if (!op.has_put()) continue;
    op.mutable_put()->set_lease_id(keys.LeaseOf(op.key()));
    op.mutable_put()->set_ttl_ms(keys.TtlOf(op.key()));
    op.mutable_put()->set_keep_lifetime(keys.KeepsLifetime(op.key()));
  }
  return item;
}

uint64_t CommitTimestamp(const ResponseItem& response) {
  if (response.has_write()) return response.write().version();
  const v1::BatchResponse& batch = response.batch();
  return batch.version() != 0 ? batch.version() : batch.header().token();
}

}  // namespace

absl::Status ClientImpl::Transact(const std::function<absl::Status(Transaction&)>& body,
                                  const TransactOptions& options) {
  auto time = TimeFor(options.deadline, options_);
  if (!time.ok()) return time.status();
  Attempts attempts;
  attempts.began = Clock::now();
  attempts.end = attempts.began + *time;
  attempts.changed = std::exchange(ContendedKey(), "");
  for (int attempt = 1;; ++attempt) {
    Clock::time_point attempt_began = Clock::now();
    attempts.forced_moves = thread_->forced_moves();
    absl::Status done = TryToTransact(body, &attempts);
    if (attempts.forced_moves != thread_->forced_moves() && !done.ok() && !IsOutcomeUnknown(done) &&
        Clock::now() < attempts.end) {
      attempts.locked = {};
      continue;
    }
    // The violation of a unique index has this reason too, but another attempt would not help.
    if (ReasonOf(done) != ErrorReason::kConflict || absl::IsAlreadyExists(done)) return done;
    // Longer each time, and each client for another time; where the store has them take turns, it
    // is for the store to say when.
    auto longest =
        std::chrono::ceil<milliseconds>(kConflictBackoff.Delay(static_cast<uint32_t>(attempt)));
    // Other writers are waiting if the failed commit has reserved its keys.
    if (attempts.reservation.id() != 0) longest = milliseconds(10);
    if (attempt >= kStarvingAttempts && Clock::now() - attempts.began >= kStarvingTime &&
        attempts.first_snapshot != 0) {
      int64_t needed = 50 + 3 * (Clock::now() - attempt_began) / milliseconds(1);
      // Many transactions can have the same snapshot.
      attempts.reservation.set_id(
          attempts.first_snapshot +
          static_cast<uint64_t>(attempts.began.time_since_epoch().count() % 4093));
      attempts.reservation.set_duration_ms(
          static_cast<uint32_t>(std::min<int64_t>(needed, kReservationMillisMax)));
    }
    milliseconds pause = attempts.in_turn ? milliseconds(0) : RandomPause(longest);
    if (Clock::now() + pause >= attempts.end) {
      return absl::DeadlineExceededError(
          absl::StrCat("not committed after ", attempt, " attempts; last: ", done.message()));
    }
    std::this_thread::sleep_for(pause);
  }
}

absl::StatusOr<ClientImpl*> ClientImpl::Of(Client* client) {
  if (auto* impl = dynamic_cast<ClientImpl*>(client)) return impl;
  const absl::Cleanup restore = [outer = std::exchange(running_attempt, {})] {
    running_attempt = outer;
  };
  ClientImpl* found = nullptr;
  absl::Status status = client->Transact([&found](Transaction& t) {
    const RunningAttempt attempt = running_attempt;
    if (attempt.client == nullptr) return absl::OkStatus();
    if (&t == attempt.keys) {
      found = attempt.client;
      return absl::OkStatus();
    }
    // The requests would bypass a class that adds a prefix to all keys, and use the wrong ones.
    const std::string probe = "kvd-probe-that-is-never-committed";
    t.Delete(probe);
    if (attempt.keys->Writes(probe)) found = attempt.client;
    return absl::CancelledError("the transaction was only a probe");
  });
  if (found != nullptr) return found;
  if (!status.ok() && !absl::IsCancelled(status) && !absl::IsUnimplemented(status)) return status;
  return absl::UnimplementedError(
      "locks, queues and collections need a client from Client::Connect, or a class that forwards "
      "Transact to one without changing the keys");
}

milliseconds ClientImpl::RandomPause(milliseconds longest) {
  int64_t pause = 0;
  (void)thread_->Run([&] {
    pause = static_cast<int64_t>(
        thread_->loop()->random().Between(0, static_cast<uint64_t>(longest.count())));
  });
  return milliseconds(pause);
}

// A conflict if what was read has changed since.
absl::Status ClientImpl::TryToTransact(const std::function<absl::Status(Transaction&)>& body,
                                       Attempts* attempts) {
  auto left = [attempts] {
    return std::max(milliseconds(0),
                    std::chrono::duration_cast<milliseconds>(attempts->end - Clock::now()));
  };
  std::string turn = std::exchange(attempts->changed, "");
  const std::string turn_key = turn;
  attempts->in_turn = false;
  uint64_t snapshot = attempts->locked.timestamp();
  SteadyReads steady;
  auto as_of = [&] {
    return ReadOptions{
        .consistency = Consistency::kSnapshot, .timestamp = snapshot, .deadline = left()};
  };
  auto read = [&](const std::vector<std::string>& keys) {
    RequestItem item = MultiGetItem(keys, as_of());
    v1::MultiGetRequest* get = item.mutable_multi_get();
    get->set_tell_unchanged(true);
    if (!turn.empty() && std::find(keys.begin(), keys.end(), turn) != keys.end()) {
      get->set_turn_key(std::exchange(turn, ""));
      auto tried = std::chrono::duration_cast<milliseconds>(Clock::now() - attempts->began);
      get->set_tried_ms(static_cast<uint64_t>(tried.count()));
    }
    MonotonicTime sent = thread_->loop()->Now();
    auto answer = Call({"Transact", absl::OkStatus(), left()}, std::move(item));
    if (answer.ok()) steady.Note(sent, thread_->loop()->Now(), answer->multi_get());
    if (answer.ok() && answer->multi_get().in_turn()) attempts->in_turn = true;
    if (answer.ok() && snapshot == 0) snapshot = answer->multi_get().read_timestamp();
    return MultiGetAnswer(keys, std::move(answer));
  };
  uint64_t rows_left = kScannedRowsMax;
  auto read_range = [&](ScanOptions scan) -> absl::StatusOr<TransactionKeys::StoredRows> {
    scan.limit = std::min(scan.limit == 0 ? rows_left + 1 : scan.limit, rows_left + 1);
    scan.read = as_of();
    TransactionKeys::StoredRows out;
    auto scanner = Scan(scan);
    while (scanner->Next()) out.rows.emplace_back(scanner->key(), scanner->value().bytes);
    if (!scanner->status().ok()) return scanner->status();
    if (out.rows.size() > rows_left)
      return LimitError("transaction: rows of its scans", kScannedRowsMax, kScannedRowsMax + 1,
                        "rows");
    rows_left -= out.rows.size();
    out.timestamp = snapshot = scanner->timestamp();
    return out;
  };
  TransactionKeys keys(read, read_range,
                       [&](const std::string& key) { return ReadLifetime(key, as_of()); });
  const absl::Cleanup restore = [outer = std::exchange(running_attempt, {this, &keys})] {
    running_attempt = outer;
  };
  absl::Status told = body(keys);
  if (!keys.failure().ok()) return keys.failure();
  if (!told.ok()) return told;
  if (attempts->forced_moves != thread_->forced_moves()) return ForcedMoveError();
  if (attempts->first_snapshot == 0) attempts->first_snapshot = snapshot;
  auto committed = Commit(keys, steady.AtOneInstant(), left(), attempts);
  if (!committed.ok()) return committed.status();
  // A turn without a write delays the next one.
  if (attempts->in_turn && keys.Writes(turn_key)) ContendedKey() = turn_key;
  keys.NoteCommitted(*committed != 0 ? *committed : snapshot, attempts->ordered_keys);
  return absl::OkStatus();
}

absl::StatusOr<uint64_t> ClientImpl::Commit(const TransactionKeys& keys, bool read_at_one_instant,
                                            milliseconds deadline, Attempts* attempts) {
  WriteOptions commit;
  commit.deadline = deadline;
  commit.conditions = keys.Conditions();
  if (commit.conditions.size() > kConditionsMax)
    return LimitError("transaction: keys and ranges read", kConditionsMax, commit.conditions.size(),
                      "items");
  std::vector<Operation> operations = keys.Operations();
  // Of several keys one could be newer, and another one older, than a write that was acknowledged
  // before. Where the reads don't tell, the commit does.
  bool scanned =
      !commit.conditions.empty() && commit.conditions.back().test == Condition::Test::kUnchanged;
  LockedReads locked = std::exchange(attempts->locked, {});
  // A single key is current only if it was read at the present.
  size_t current_max = locked.timestamp() == 0 ? 1 : 0;
  bool steady = !scanned && (commit.conditions.size() <= current_max || read_at_one_instant);
  bool prefixes = false;
  const bool read_only = operations.empty() && keys.required().empty();
  if (read_only) {
    if (steady || locked.Cover(commit.conditions)) return 0;
    prefixes = attempts->may_lock_prefixes && locked.WidenToPrefixes(&commit.conditions);
    locked.Widen(keys.scanned(), &commit.conditions);
  }
  // After a conflict, a key that was read is the contended one.
  bool led = std::exchange(attempts->first_commit, false) &&
             LeadWithCounter(operations, &commit.conditions);
  const size_t reads = commit.conditions.size();
  commit.conditions.insert(commit.conditions.end(), keys.required().begin(), keys.required().end());
  if (commit.conditions.empty()) LeadWithBlindUpdate(&operations);
  RequestItem item = CommitItem(keys, operations, commit, attempts->reservation);
  const bool put = item.has_put();
  auto answer = Call({"Transact", absl::OkStatus(), commit.deadline}, std::move(item));
  // A prefix may exceed the user's permissions, or span too many groups.
  if (!answer.ok() && prefixes) {
    attempts->may_lock_prefixes = false;
    return ConflictError("", std::string(answer.status().message()));
  }
  // The first release refuses conditions on ranges.
  if (led &&
      (absl::IsInvalidArgument(answer.status()) || absl::IsFailedPrecondition(answer.status())))
    return ConflictError("", std::string(answer.status().message()));
  if (!answer.ok()) return ExplainWriteError(answer.status());
  attempts->ordered_keys = OrderedKeysOf(answer->batch());
  if (put ? answer->write().applied() : answer->batch().conditions_held())
    return CommitTimestamp(*answer);
  uint32_t failed = put ? answer->write().failed_condition() : answer->batch().failed_condition();
  if (failed >= reads && failed < commit.conditions.size()) {
    return absl::FailedPreconditionError(absl::StrCat("the required condition on key ",
                                                      Printable(commit.conditions[failed].key),
                                                      " does not hold; nothing was written"));
  }
  bool known = failed < commit.conditions.size() &&
               commit.conditions[failed].test != Condition::Test::kUnchanged;
  if (read_only) {
    attempts->locked.NoteFailure(std::move(commit.conditions), answer->batch().header().token());
  } else if (known) {
    attempts->changed = commit.conditions[failed].key;
  }
  return ConflictError("", "a key that was read has changed");
}

}  // namespace kvd::client
