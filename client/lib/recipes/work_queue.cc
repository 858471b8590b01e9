// A queue whose work is taken with a lease: `queue/number` has the work, `queue!number` says that
// it is taken.
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "client/lib/kv/kept_lease.h"
#include "client/lib/recipes/place.h"
#include "proto/util/bytes.h"

namespace kvd {
namespace {

std::string ClaimsOf(std::string_view queue) { return std::string(queue) + '!'; }

class TakenWork : public Work {
 public:
  TakenWork(Client* client, recipes::Entry item, std::string claim, uint64_t claimed,
            std::unique_ptr<Lease> lease)
      : client_(client),
        key_(std::move(item.key)),
        claim_(std::move(claim)),
        claimed_(claimed),
        value_(std::move(item.value.bytes)),
        lease_(std::move(lease)) {
    client::DependOn(lease_.get(), {claim_, claimed_});
  }

  // Each holder writes the claim, and versions of a key only rise.
  uint64_t number() const override { return claimed_; }
  Condition StillHeld() const override { return Condition::VersionEquals(claim_, claimed_); }
  bool Holds() const override { return lease_->Holds(); }
  absl::Status Release() override { return lease_->Revoke(); }
  const std::string& value() const override { return value_; }
  absl::Status Done() override {
    WriteOptions mine;
    mine.conditions = {StillHeld()};
    // This deletion of the claim is not a loss.
    client::DependOn(lease_.get(), {});
    auto gone = client_->Batch({Operation::Delete(key_), Operation::Delete(claim_)}, mine);
    if (gone.ok() && gone->conditions_held) return absl::OkStatus();
    client::DependOn(lease_.get(), {claim_, claimed_});
    if (!gone.ok()) return gone.status();
    return absl::AbortedError(
        "this client's claim has expired or was deleted: another client may have taken the work");
  }

 private:
  Client* const client_;
  const std::string key_;
  const std::string claim_;
  const uint64_t claimed_;  // the version of the claim
  const std::string value_;
  const std::unique_ptr<Lease> lease_;
};

// The first work that is not taken; null if there is none.
absl::StatusOr<std::unique_ptr<Work>> TryToTake(Client* client, std::string_view queue,
                                                const HoldOptions& options,
                                                std::unique_ptr<Lease>* lease,
                                                uint64_t* timestamp) {
  constexpr uint64_t kMoreThanTaken = 8;
  auto taken = recipes::ReadEntries(client, {.prefix = ClaimsOf(queue), .keys_only = true});
  if (!taken.ok()) return taken.status();
  // A change of either after this is waited for.
  *timestamp = taken->timestamp;
  auto there = recipes::ReadEntries(
      client, {.prefix = recipes::LineOf(queue), .limit = taken->rows.size() + kMoreThanTaken});
  if (!there.ok()) return there.status();
  for (recipes::Entry& item : there->rows) {
    bool is_taken = std::any_of(taken->rows.begin(), taken->rows.end(),
                                [&](const auto& claim) { return claim.number == item.number; });
    if (is_taken) continue;
    std::string claim = recipes::NumberedKey(ClaimsOf(queue), item.number);
    WriteOptions free;
    // After a restore the same key may have another item.
    free.conditions = {Condition::Absent(claim),
                       Condition::VersionEquals(item.key, item.value.version)};
    auto mine = client->PutWithLease(claim, options.owner, (*lease)->id(), free);
    if (!mine.ok()) return mine.status();
    if (!mine->applied) continue;
    return std::make_unique<TakenWork>(client, std::move(item), std::move(claim), mine->version,
                                       std::move(*lease));
  }
  return nullptr;
}

}  // namespace

absl::Status PushWork(Client* client, std::string_view queue, std::string_view value) {
  std::string counter = recipes::CounterOf(queue);
  std::string line = recipes::LineOf(queue);
  for (int64_t step = 1;;) {
    auto counted = client->Increment(counter, step);
    if (!counted.ok()) return counted.status();
    auto number = static_cast<uint64_t>(counted->counter);
    if (number > recipes::kNumberMax) {
      return absl::FailedPreconditionError(absl::StrCat("key ", Printable(counter),
                                                        " has the value ", counted->counter,
                                                        ", outside of 0 to ", recipes::kNumberMax));
    }
    std::string key = recipes::NumberedKey(line, number);
    auto put = client->Put(key, value, {.conditions = {Condition::Absent(key)}});
    // The condition needs the read permission on items, which a producer need not have.
    if (absl::IsPermissionDenied(put.status())) return client->Put(key, value).status();
    if (!put.ok() || put->applied) return put.status();
    // A delete or a restore has lowered the counter: continue behind the last item.
    auto last = recipes::ReadEntries(
        client, {.prefix = line, .first = number, .limit = 1, .reverse = true, .keys_only = true});
    if (!last.ok()) return last.status();
    step = last->rows.empty() ? 1 : static_cast<int64_t>(last->rows[0].number - number) + 1;
  }
}

absl::StatusOr<std::unique_ptr<Work>> TakeWork(Client* client, std::string_view queue,
                                               const HoldOptions& options) {
  auto until = recipes::EndOf(options.wait);
  LeaseOptions terms;
  terms.ttl = options.ttl;
  terms.on_lost = options.on_lost;
  auto lease = client->Grant(terms);
  if (!lease.ok()) return lease.status();
  while (true) {
    uint64_t timestamp = 0;
    auto work = TryToTake(client, queue, options, &*lease, &timestamp);
    // The lease has expired during the wait. It held no claim, so a new one serves as well.
    if (absl::IsNotFound(work.status())) {
      lease = client->Grant(terms);
      if (!lease.ok()) return lease.status();
      work = TryToTake(client, queue, options, &*lease, &timestamp);
    }
    if (!work.ok() || *work != nullptr) return work;
    if (recipes::Clock::now() >= until)
      return absl::DeadlineExceededError(
          absl::StrCat("queue ", Printable(queue), " has no unclaimed work"));
    recipes::AwaitChange(client, {{.prefix = ClaimsOf(queue)}, {.prefix = recipes::LineOf(queue)}},
                         timestamp, until);
  }
}

}  // namespace kvd
