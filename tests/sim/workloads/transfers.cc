#include "tests/sim/workloads/transfers.h"

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "proto/foundation/base/check.h"
#include "proto/types/error.h"
#include "tests/sim/harness/sim_session.h"

namespace kvd::sim {
namespace {

constexpr int kAccounts = 5;
constexpr int64_t kAtFirst = 100;

// Among the other clients' keys, so that they are in several shards.
std::string AccountName(uint64_t number) { return absl::StrCat("k", 2 * number, "t"); }

std::vector<std::string> Accounts() {
  std::vector<std::string> names;
  names.reserve(kAccounts);
  for (uint64_t i = 0; i < kAccounts; ++i) names.push_back(AccountName(i));
  return names;
}

void AddPut(v1::BatchRequest* batch, const std::string& key, int64_t balance) {
  v1::BatchOperation* op = batch->add_operations();
  op->set_key(key);
  op->mutable_put()->set_value(std::to_string(balance));
}

void AddIncrement(v1::BatchRequest* batch, const std::string& key, int64_t delta) {
  v1::BatchOperation* op = batch->add_operations();
  op->set_key(key);
  op->mutable_increment()->set_delta(delta);
}

}  // namespace

Transfers::Transfers(Scheduler* scheduler, SimNetwork* network, Node node, int stores)
    : node_(node),
      loop_(scheduler, 1.0, 0),
      caller_(network, &loop_, node),
      session_(&loop_, &caller_, SessionOptionsFor(stores)) {}

void Transfers::Start() {
  timer_ = loop_.After(Duration(1), [this] { Next(); });
}

void Transfers::Pause() {
  busy_ = false;
  timer_ = loop_.After(milliseconds(loop_.random().Between(1, 60)), [this] { Next(); });
}

void Transfers::Ask(client::RequestItem item, Done done) {
  session_.Submit(std::move(item), loop_.Now() + kCallDeadline,
                  [done = std::move(done)](auto answer) {
                    ErrorInfo info = InfoOf(answer.status());
                    bool promised = answer.ok() || absl::IsDeadlineExceeded(answer.status()) ||
                                    info.reason == ErrorReason::kDiskFull ||
                                    info.reason == ErrorReason::kOutcomeUnknown;
                    KVD_CHECK_MSG(promised, std::string(answer.status().ToString()));
                    done(std::move(answer));
                  });
}

void Transfers::Next() {
  if (stopped_) return;
  busy_ = true;
  if (node_ >= kFirstHolder) return Hold();
  Random& random = loop_.random();
  uint64_t from = random.Below(kAccounts);
  uint64_t to = (from + random.Between(1, kAccounts - 1)) % kAccounts;
  auto pick = random.Below(100);
  if (pick < 35) return MoveIfUnchanged(AccountName(from), AccountName(to));
  if (pick < 60) return MoveByAdding(AccountName(from), AccountName(to));
  if (pick < 80) return Count();
  Audit();
}

void Transfers::Read(const std::vector<std::string>& keys,
                     std::function<void(std::vector<Account>)> done) {
  client::RequestItem item;
  for (const std::string& key : keys) item.mutable_multi_get()->add_keys(key);
  Ask(std::move(item), [this, keys, done = std::move(done)](auto answer) {
    if (!answer.ok()) return Pause();
    std::vector<Account> accounts;
    int found = 0;
    for (const auto& row : answer->multi_get().items()) {
      Account& account = accounts.emplace_back();
      if (!row.found()) continue;
      ++found;
      account.version = row.version().version();
      KVD_CHECK(absl::SimpleAtoi(row.version().value(), &account.balance));
    }
    KVD_CHECK_MSG(
        found == 0 || static_cast<size_t>(found) == keys.size(),
        absl::StrCat("a part of a write shows at ", answer->multi_get().read_timestamp()));
    done(std::move(accounts));
  });
}

void Transfers::Open() {
  client::RequestItem item;
  v1::BatchRequest* batch = item.mutable_batch();
  v1::Condition* condition = batch->add_conditions();
  condition->set_key(AccountName(kAccounts - 1));
  condition->set_absent(true);
  for (const std::string& account : Accounts()) AddPut(batch, account, kAtFirst);
  Ask(std::move(item), [this](const auto&) { Pause(); });
}

void Transfers::MoveIfUnchanged(const std::string& from, const std::string& to) {
  Read({from, to}, [this, from, to](const std::vector<Account>& accounts) {
    if (accounts[0].version == 0) return Open();
    client::RequestItem item;
    v1::BatchRequest* batch = item.mutable_batch();
    for (size_t i = 0; i < 2; ++i) {
      v1::Condition* condition = batch->add_conditions();
      condition->set_key(i == 0 ? from : to);
      condition->set_version_equals(accounts[i].version);
    }
    auto amount = static_cast<int64_t>(loop_.random().Between(1, 20));
    AddPut(batch, from, accounts[0].balance - amount);
    AddPut(batch, to, accounts[1].balance + amount);
    Ask(std::move(item), [this](const auto& answer) {
      if (answer.ok()) ++(answer->batch().conditions_held() ? moved_ : refused_);
      Pause();
    });
  });
}

void Transfers::MoveByAdding(const std::string& from, const std::string& to) {
  client::RequestItem item;
  v1::BatchRequest* batch = item.mutable_batch();
  v1::Condition* condition = batch->add_conditions();
  condition->set_key(to);
  condition->set_absent(false);
  auto amount = static_cast<int64_t>(loop_.random().Between(1, 20));
  AddIncrement(batch, from, -amount);
  AddIncrement(batch, to, amount);
  Ask(std::move(item), [this](const auto& answer) {
    if (answer.ok()) ++(answer->batch().conditions_held() ? moved_ : refused_);
    Pause();
  });
}

std::vector<std::string> Transfers::Counters() const {
  return {absl::StrCat("k1n", node_), absl::StrCat("k7n", node_)};
}

void Transfers::CheckCounters(int64_t one, int64_t other) {
  KVD_CHECK_MSG(one == other && one >= counted_ && one <= tried_,
                absl::StrCat("counters of ", node_, ": ", one, " and ", other, ", counted ",
                             counted_, " to ", tried_));
}

void Transfers::Hold() {
  client::RequestItem item;
  std::vector<std::string> names;
  for (Node node = kFirstHolder; node < kFirstHolder + kHolders; ++node) {
    for (int i = 0; i < 6; ++i) names.push_back(absl::StrCat("n", i, "h", node));
  }
  for (const std::string& name : names) item.mutable_multi_get()->add_keys(name);
  Ask(std::move(item), [this, names](const auto& answer) {
    if (!answer.ok()) return Pause();
    std::string there;
    for (size_t i = 0; i < names.size(); ++i) {
      if (!answer->multi_get().items(static_cast<int>(i)).found()) continue;
      KVD_CHECK_MSG(there.empty(), absl::StrCat("two clients hold a key: ", there, ", ", names[i],
                                                " at ", answer->multi_get().read_timestamp()));
      there = names[i];
    }
    bool ours = there.ends_with(absl::StrCat("h", node_));
    if (!there.empty() && !ours) return Pause();
    client::RequestItem next;
    v1::BatchOperation* op = next.mutable_batch()->add_operations();
    if (ours) {
      op->set_key(there);
      op->mutable_delete_();
    } else {
      v1::Condition* condition = next.mutable_batch()->add_conditions();
      condition->set_key("n");
      condition->mutable_unchanged()->set_end("o");
      condition->mutable_unchanged()->set_since(answer->multi_get().read_timestamp());
      op->set_key(absl::StrCat("n", loop_.random().Below(6), "h", node_));
      op->mutable_put()->set_value("held");
    }
    Ask(std::move(next), [this, ours](const auto& done) {
      if (done.ok() && !ours) ++(done->batch().conditions_held() ? held_ : refused_);
      Pause();
    });
  });
}

void Transfers::Count() {
  client::RequestItem item;
  for (const std::string& key : Counters()) AddIncrement(item.mutable_batch(), key, 1);
  ++tried_;
  Ask(std::move(item), [this](const auto& answer) {
    if (answer.ok()) {
      ++counted_;
      const v1::BatchResponse& batch = answer->batch();
      KVD_CHECK(batch.items_size() == 2);
      CheckCounters(batch.items(0).counter(), batch.items(1).counter());
    }
    Pause();
  });
}

void Transfers::Audit() {
  busy_ = true;
  if (node_ >= kFirstHolder) return Hold();
  Read(Accounts(), [this](const std::vector<Account>& accounts) {
    int64_t sum = 0;
    for (const Account& account : accounts) sum += account.balance;
    bool open = accounts[0].version != 0;
    KVD_CHECK_MSG(sum == (open ? kAccounts * kAtFirst : 0), absl::StrCat("the sum is ", sum));
    if (open) ++audits_;
    Read(Counters(), [this](const std::vector<Account>& counters) {
      CheckCounters(counters[0].balance, counters[1].balance);
      Pause();
    });
  });
}

}  // namespace kvd::sim
