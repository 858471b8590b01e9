// A queue whose work is taken with a lease: `queue/number` has the work, `queue!number` says that
// it is taken.
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "client/src/recipes/place.h"
#include "proto/bytes.h"

namespace kvd {
namespace {

std::string ClaimOf(std::string_view queue, uint64_t number) {
  return recipes::NumberedKey(absl::StrCat(ToAbsl(queue), "!"), number);
}
std::string WorkKey(std::string_view queue, uint64_t number) {
  return recipes::NumberedKey(absl::StrCat(ToAbsl(queue), "/"), number);
}

class TakenWork : public Work {
 public:
  TakenWork(Client* client, std::string_view queue, uint64_t number, std::string value,
            uint64_t claimed, std::unique_ptr<Lease> lease)
      : client_(client),
        key_(WorkKey(queue, number)),
        claim_(ClaimOf(queue, number)),
        claimed_(claimed),
        number_(number),
        value_(std::move(value)),
        lease_(std::move(lease)) {}

  uint64_t number() const override { return number_; }
  // The next client that takes the work writes the claim anew.
  Condition StillHeld() const override { return Condition::VersionEquals(claim_, claimed_); }
  bool Holds() const override { return lease_->Holds(); }
  absl::Status Release() override { return lease_->Revoke(); }
  const std::string& value() const override { return value_; }
  absl::Status Done() override {
    WriteOptions mine;
    mine.conditions = {StillHeld()};
    auto gone = client_->Batch({Operation::Delete(key_), Operation::Delete(claim_)}, mine);
    if (!gone.ok()) return gone.status();
    if (gone->conditions_held) return absl::OkStatus();
    return absl::AbortedError("this program's lease has ended: others may have taken the work");
  }

 private:
  Client* const client_;
  const std::string key_;
  const std::string claim_;
  const uint64_t claimed_;
  const uint64_t number_;
  const std::string value_;
  const std::unique_ptr<Lease> lease_;
};

// The first work that is not taken; null if there is none.
absl::StatusOr<std::unique_ptr<Work>> TryToTake(Client* client, std::string_view queue,
                                                const HoldOptions& options,
                                                std::unique_ptr<Lease>* lease,
                                                uint64_t* timestamp) {
  constexpr uint64_t kMoreThanTaken = 8;
  ScanOptions claims;
  claims.start = absl::StrCat(ToAbsl(queue), "!");
  claims.end = absl::StrCat(ToAbsl(queue), "\"");  // the character after '!'
  claims.keys_only = true;
  auto taken = recipes::Read(client, claims);
  if (!taken.ok()) return taken.status();
  // A change of either after this is waited for.
  *timestamp = taken->timestamp;
  ScanOptions all;
  all.start = absl::StrCat(ToAbsl(queue), "/");
  all.end = absl::StrCat(ToAbsl(queue), "0");
  all.limit = taken->rows.size() + kMoreThanTaken;
  auto there = recipes::Read(client, all);
  if (!there.ok()) return there.status();
  for (auto& [key, value] : there->rows) {
    auto number = recipes::NumberIn(key);
    if (!number) continue;
    std::string claim = ClaimOf(queue, *number);
    bool is_taken = std::any_of(taken->rows.begin(), taken->rows.end(),
                                [&](const auto& row) { return row.first == claim; });
    if (is_taken) continue;
    WriteOptions free;
    free.conditions = {Condition::Absent(claim), Condition::Present(key)};
    auto mine = client->PutWithLease(claim, options.owner, (*lease)->id(), free);
    if (!mine.ok()) return mine.status();
    if (!mine->applied) continue;
    return std::make_unique<TakenWork>(client, queue, *number, std::move(value), mine->version,
                                       std::move(*lease));
  }
  return nullptr;
}

}  // namespace

absl::Status PushWork(Client* client, std::string_view queue, std::string_view value) {
  auto number = client->Increment(recipes::CounterOf(queue), 1);
  if (!number.ok()) return number.status();
  return client->Put(WorkKey(queue, static_cast<uint64_t>(number->counter)), value).status();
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
    if (!work.ok() || *work != nullptr) return work;
    if (recipes::Clock::now() >= until)
      return absl::DeadlineExceededError(
          absl::StrCat("queue ", Printable(queue), " has no work that is free"));
    recipes::AwaitChange(client, absl::StrCat(ToAbsl(queue), "!"), absl::StrCat(ToAbsl(queue), "0"),
                         timestamp, until);
  }
}

}  // namespace kvd
