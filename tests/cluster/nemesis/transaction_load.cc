#include "tests/cluster/nemesis/transaction_load.h"

#include <chrono>
#include <nlohmann/json.hpp>
#include <set>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "proto/types/error.h"
#include "tests/cluster/harness/process.h"

namespace kvd {
namespace {

constexpr int kAccounts = 8;
constexpr int64_t kAtFirst = 100;
constexpr int kLists = 5;

// Between them, so that every shard has some of both.
std::string Account(uint64_t number) { return absl::StrCat("t", number % kAccounts, "a"); }
std::string List(uint64_t number) { return absl::StrCat("t", number % kLists, "l"); }

std::vector<std::string> Accounts() {
  std::vector<std::string> accounts;
  accounts.reserve(kAccounts);
  for (uint64_t i = 0; i < kAccounts; ++i) accounts.push_back(Account(i));
  return accounts;
}

int64_t AmountOf(const std::optional<std::string>& value) {
  int64_t amount = 0;
  (void)absl::SimpleAtoi(value.value_or("0"), &amount);
  return amount;
}

uint64_t Now() {
  return static_cast<uint64_t>(std::chrono::steady_clock::now().time_since_epoch().count());
}

void Pause(Random& random, uint64_t ms_max) {
  std::this_thread::sleep_for(std::chrono::milliseconds(random.Below(ms_max)));
}

}  // namespace

TransactionLoad::TransactionLoad(std::vector<std::string> addresses, int clients, uint64_t seed)
    : addresses_(std::move(addresses)) {
  ClientOptions options;
  options.addresses = addresses_;
  options.deadline = std::chrono::seconds(5);
  std::vector<Operation> open;
  for (const std::string& account : Accounts())
    open.push_back(Operation::Put(account, std::to_string(kAtFirst)));
  auto opened = (*Client::Connect(options))->Batch(open);
  if (!opened.ok()) AddProblem(absl::StrCat("accounts: ", opened.status().ToString()));
  threads_.emplace_back([this, seed] {
    Random random(seed);
    Run([&] { MoveShards(random); });
  });
  for (int i = 0; i < clients; ++i) {
    threads_.emplace_back([this, options, i, seed] {
      auto client = *Client::Connect(options);
      auto number = static_cast<uint64_t>(i) + 1;
      Random random(seed * 1'000 + number);
      uint64_t element = number * 1'000'000;
      Run([&] {
        if (i % 2 == 0) return UseLists(*client, random, ++element);
        random.Chance(0.8) ? Transfer(*client, random) : CheckSum(*client);
        Pause(random, 20);
      });
    });
  }
}

void TransactionLoad::Run(const std::function<void()>& once) {
  while (!stop_) once();
}

void TransactionLoad::Stop() {
  stop_ = true;
  for (std::thread& thread : threads_) thread.join();
  threads_.clear();
}

void TransactionLoad::AddProblem(std::string problem) {
  std::lock_guard lock(mutex_);
  problems_.push_back(std::move(problem));
}

// During a fault a transaction may end without an answer, or find no leader; nothing else.
void TransactionLoad::Note(const absl::Status& ended) {
  if (ended.ok()) ++committed_;
  ErrorReason reason = ReasonOf(ended);
  bool allowed = ended.ok() || absl::IsDeadlineExceeded(ended) || absl::IsUnavailable(ended) ||
                 reason == ErrorReason::kOutcomeUnknown || reason == ErrorReason::kBusy;
  if (!allowed) AddProblem(absl::StrCat("a transaction ended with ", ended.ToString()));
}

std::string TransactionLoad::Kvctl(std::vector<std::string> words) {
  words.insert(words.begin(), {KvctlPath(), "--connect", absl::StrJoin(addresses_, ","), "-o",
                               "json", "--timeout-ms", "5000"});
  Finished done = RunProgram(words, 10);
  return done.exit_code == 0 ? done.output : "";
}

void TransactionLoad::MoveShards(Random& random) {
  Pause(random, 300);
  auto config =
      nlohmann::json::parse(Kvctl({"config", "show"}), nullptr, /*allow_exceptions=*/false);
  if (config.is_discarded() || config["shards"].empty()) return;
  const auto& shards = config["shards"];
  const auto& shard = shards[random.Below(shards.size())];
  std::string id = shard["shard_id"];
  std::vector<std::string> words = {"shard", "move", id, shard["group_id"] == "2" ? "3" : "2"};
  if (shards.size() < 3 || random.Chance(0.2)) {
    words = {"shard", "split", absl::StrCat("t", random.Below(kAccounts))};
  } else if (random.Chance(0.15)) {
    words = {"shard", "merge", id};
  }
  if (!Kvctl(words).empty()) ++moved_;
}

void TransactionLoad::Transfer(Client& client, Random& random) {
  std::string from = Account(random.Next());
  std::string to = Account(random.Next());
  auto amount = static_cast<int64_t>(random.Between(1, 20));
  bool blind = random.Chance(0.3);
  Note(client.Transact([&](Transaction& t) -> absl::Status {
    if (blind) {
      absl::Status taken = t.Increment(from, -amount);
      return taken.ok() ? t.Increment(to, amount) : taken;
    }
    auto held = t.MultiGet({from, to});
    if (!held.ok()) return held.status();
    if (from == to) return absl::OkStatus();
    t.Put(from, std::to_string(AmountOf((*held)[0]) - amount));
    t.Put(to, std::to_string(AmountOf((*held)[1]) + amount));
    return absl::OkStatus();
  }));
}

void TransactionLoad::CheckSum(Client& client) {
  int64_t sum = 0;
  absl::Status read = client.Transact([&](Transaction& t) -> absl::Status {
    auto held = t.MultiGet(Accounts());
    if (!held.ok()) return held.status();
    sum = 0;
    for (const auto& value : *held) sum += AmountOf(value);
    return absl::OkStatus();
  });
  Note(read);
  if (read.ok() && sum != kAccounts * kAtFirst)
    AddProblem(absl::StrCat("the sum of the accounts is ", sum));
}

void TransactionLoad::UseLists(Client& client, Random& random, uint64_t element) {
  std::set<std::string> reads, appends;
  for (uint64_t i = random.Between(1, 3); i > 0; --i) reads.insert(List(random.Next()));
  for (uint64_t i = random.Below(3); i > 0; --i) appends.insert(List(random.Next()));
  check::ListTransaction seen;
  const uint64_t called = Now();
  absl::Status ended = client.Transact([&](Transaction& t) -> absl::Status {
    seen = check::ListTransaction();
    // A read-only transaction may take effect at the commit of an earlier attempt.
    seen.began = appends.empty() ? called : Now();
    for (const std::string& list : reads) {
      auto value = t.Get(list);
      if (!value.ok()) return value.status();
      check::ListOperation read{list, false, 0, {}};
      for (absl::string_view text : absl::StrSplit(value->value_or(""), ',', absl::SkipEmpty()))
        (void)absl::SimpleAtoi(text, &read.found.emplace_back());
      seen.operations.push_back(std::move(read));
    }
    for (const std::string& list : appends) {
      absl::Status appended = t.Append(list, absl::StrCat(element, ","));
      if (!appended.ok()) return appended;
      seen.operations.push_back({list, true, element, {}});
    }
    return absl::OkStatus();
  });
  Note(ended);
  if (ended.ok()) {
    seen.ended = Now();
  } else {
    seen.outcome = check::ListTransaction::Outcome::kUnknown;
    // What was read then need not be of one instant.
    std::erase_if(seen.operations, [](const check::ListOperation& op) { return !op.append; });
  }
  std::lock_guard lock(mutex_);
  lists_.push_back(std::move(seen));
}

std::vector<std::string> TransactionLoad::Problems() {
  ClientOptions options;
  options.addresses = addresses_;
  options.deadline = std::chrono::seconds(20);
  auto client = *Client::Connect(options);
  uint64_t before = committed_;
  CheckSum(*client);
  if (committed_ == before) AddProblem("the accounts can't be read at the end");
  std::lock_guard lock(mutex_);
  check::Finding found = check::FindAnomaly(lists_);
  if (found.anomaly != check::Anomaly::kNone) {
    problems_.push_back(absl::StrCat("transactions have no order: ", check::ToString(found.anomaly),
                                     ", ", found.why));
  }
  return problems_;
}

}  // namespace kvd
