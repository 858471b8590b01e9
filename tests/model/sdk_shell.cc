// Gives shell scripts access to the SDK: one command a line, with tabs between its words. The reply
// is a line of JSON, or "error" and a status. It uses only functions of the released SDK, so that
// it runs with the released library too.
#include <atomic>
#include <fstream>
#include <future>
#include <iostream>
#include <latch>
#include <map>
#include <set>
#include <thread>

#include "absl/strings/str_split.h"
#include "kvd/client.h"
#include "kvd/jobs.h"
#include "kvd/recipes.h"
#include "nlohmann/json.hpp"

namespace kvd {
namespace {

using Json = nlohmann::json;
using Words = std::vector<std::string>;
using std::chrono::milliseconds;
using std::chrono::seconds;

// Ends a command with an error reply.
void Check(const absl::Status& status) {
  if (!status.ok()) throw std::runtime_error(status.ToString());
}
template <typename T>
T Checked(absl::StatusOr<T> result) {
  Check(result.status());
  return *std::move(result);
}

// `words` has KIND KEY ARGUMENT for each operation.
std::vector<Operation> ParseOperations(const Words& words) {
  std::vector<Operation> operations;
  for (size_t i = 0; i + 2 < words.size(); i += 3) {
    const std::string &kind = words[i], &key = words[i + 1], &argument = words[i + 2];
    if (kind == "put") operations.push_back(Operation::Put(key, argument));
    if (kind == "append") operations.push_back(Operation::Append(key, argument));
    if (kind == "incr") operations.push_back(Operation::Increment(key, std::stoll(argument)));
    if (kind == "delete") operations.push_back(Operation::Delete(key));
  }
  return operations;
}

absl::Status Apply(const Operation& operation, Transaction& transaction) {
  switch (operation.type) {
    case Operation::Type::kPut: transaction.Put(operation.key, operation.value); break;
    case Operation::Type::kDelete: transaction.Delete(operation.key); break;
    case Operation::Type::kAppend: return transaction.Append(operation.key, operation.value);
    case Operation::Type::kIncrement: return transaction.Increment(operation.key, operation.delta);
    default: return absl::InvalidArgumentError("the shell has no word for this operation");
  }
  return absl::OkStatus();
}

class SdkShell {
 public:
  explicit SdkShell(const std::string& addresses)
      : options_{.addresses = absl::StrSplit(addresses, ','), .deadline = seconds(30)},
        client_(Checked(Client::Connect(options_))) {}

  Json Execute(const std::string& command, const Words& words) {
    const std::map<std::string, Json (SdkShell::*)(const Words&)> commands = {
        {"batch", &SdkShell::Batch},     {"transact", &SdkShell::Transact},
        {"burst", &SdkShell::Burst},     {"race", &SdkShell::Race},
        {"watch", &SdkShell::Watch},     {"poll", &SdkShell::Poll},
        {"unwatch", &SdkShell::Unwatch}, {"watch-put", &SdkShell::WatchThenPut},
        {"lock", &SdkShell::Lock},       {"holds", &SdkShell::Holds},
        {"release", &SdkShell::Release}, {"fenced-put", &SdkShell::FencedPut},
        {"push", &SdkShell::Push},       {"take", &SdkShell::Take},
        {"barrier", &SdkShell::Barrier}, {"job", &SdkShell::Job}};
    return (this->*commands.at(command))(words);
  }

 private:
  // OPERATIONS
  Json Batch(const Words& words) {
    return Checked(client_->Batch(ParseOperations(words))).conditions_held;
  }

  // READ OPERATIONS: if READ is "read", each key is read before it is written.
  Json Transact(const Words& words) {
    Check(client_->Transact([&](Transaction& transaction) {
      absl::Status status;
      for (const Operation& operation : ParseOperations({words.begin() + 1, words.end()})) {
        if (words[0] == "read") status.Update(transaction.Get(operation.key).status());
        status.Update(Apply(operation, transaction));
      }
      return status;
    }));
    return true;
  }

  // PREFIX COUNT VALUE: asynchronous puts. Returns the number of failures.
  Json Burst(const Words& words) {
    const int count = std::stoi(words[1]);
    std::latch done(count);
    std::atomic<int> failures = 0;
    for (int i = 0; i < count; ++i) {
      client_->AsyncPut(words[0] + std::to_string(i), words[2], {}, [&](const auto& result) {
        if (!result.ok()) ++failures;
        done.count_down();
      });
    }
    done.wait();
    return failures.load();
  }

  // The distinct values that one read of the keys returns.
  std::set<std::string> ReadTogether(const std::string& mode, const Words& keys) {
    std::set<std::string> values;
    if (mode == "transaction") {
      Check(client_->Transact([&](Transaction& transaction) {
        values.clear();
        for (const std::string& key : keys) {
          auto rows = transaction.Scan(key, key + "0");
          if (!rows.ok()) return rows.status();
          values.insert(rows->empty() ? "" : rows->front().second);
        }
        return absl::OkStatus();
      }));
      return values;
    }
    ReadOptions read;
    if (mode == "snapshot") read.consistency = Consistency::kSnapshot;
    if (mode == "stale") read.consistency = Consistency::kBoundedStale;
    for (const auto& value : Checked(client_->MultiGet(keys, read)))
      values.insert(value ? value->bytes : "");
    return values;
  }

  // MODE KEYS: reads the keys while batches set all of them to one number, and at last delete
  // them. Returns the number of reads that saw part of a batch.
  Json Race(const Words& words) {
    const Words keys(words.begin() + 1, words.end());
    std::jthread writer([&](const std::stop_token& stop) {
      for (bool last = false; !last;) {
        last = stop.stop_requested();
        std::vector<Operation> batch;
        for (const std::string& key : keys)
          batch.push_back(last ? Operation::Delete(key)
                               : Operation::Put(key, std::to_string(raced_)));
        ++raced_;
        client_->Batch(batch).IgnoreError();  // the model detects keys that remain
      }
    });
    int torn = 0;
    for (int i = 0; i < 30; ++i) torn += ReadTogether(words[0], keys).size() > 1 ? 1 : 0;
    return torn;
  }

  // [AFTER]: watches all keys after a timestamp, or else resumes the previous watch.
  Json Watch(const Words& words) {
    WatchOptions options;
    if (words.empty()) {
      options.resume = resume_;
    } else {
      options.after = std::stoull(words[0]);
      changes_ = std::ofstream("sdk-watch.out");
    }
    watcher_ = client_->Watch(options);
    return true;
  }

  // WAIT_MS: appends the watch's changes to sdk-watch.out, and saves its resume token.
  Json Poll(const Words& words) {
    for (bool more = true; more;) {
      Changes next = Checked(watcher_->Next(milliseconds(std::stoi(words[0]))));
      resume_ = next.resume;
      for (const Change& change : next.changes) {
        Json line = {{"key", change.key},
                     {"deleted", change.deleted},
                     {"value", change.value},
                     {"version", change.version}};
        changes_ << line.dump(-1, ' ', false, Json::error_handler_t::replace) << std::endl;
      }
      more = !next.changes.empty();
    }
    return resume_.size();
  }

  Json Unwatch(const Words& /*words*/) {
    watcher_.reset();
    return true;
  }

  // KEY VALUE: returns whether a watch from now reports the put that follows it.
  Json WatchThenPut(const Words& words) {
    auto watcher = client_->Watch({.start = words[0], .end = words[0] + '\0'});
    const uint64_t version = Checked(client_->Put(words[0], words[1])).version;
    while (true) {
      Changes next = Checked(watcher->Next(seconds(1)));
      for (const Change& change : next.changes)
        if (change.version == version) return true;
      if (next.resolved >= version) return false;
    }
  }

  // NAME RECIPE: returns the fencing number, or null if the lock is taken.
  Json Lock(const Words& words) {
    const HoldOptions options = {.ttl = seconds(30), .wait = milliseconds(0), .owner = "sdk"};
    auto held = words[1] == "lead"     ? Lead(client_.get(), words[0], options)
                : words[1] == "permit" ? AcquirePermit(client_.get(), words[0], 1, options)
                                       : AcquireLock(client_.get(), words[0], options);
    if (absl::IsDeadlineExceeded(held.status())) return nullptr;
    return (locks_[words[0]] = Checked(std::move(held)))->number();
  }

  // NAME
  Json Holds(const Words& words) { return locks_.at(words[0])->Holds(); }

  // NAME
  Json Release(const Words& words) {
    Check(locks_.at(words[0])->Release());
    locks_.erase(words[0]);
    return true;
  }

  // NAME KEY VALUE: returns whether the put was applied.
  Json FencedPut(const Words& words) {
    const WriteOptions options = {.conditions = {locks_.at(words[0])->StillHeld()}};
    return Checked(client_->Put(words[1], words[2], options)).applied;
  }

  // QUEUE VALUE
  Json Push(const Words& words) {
    Check(PushWork(client_.get(), words[0], words[1]));
    return true;
  }

  // QUEUE done|release: returns the value and the fencing number, or null if the queue is empty.
  Json Take(const Words& words) {
    auto taken = TakeWork(client_.get(), words[0], {.ttl = seconds(30), .wait = milliseconds(0)});
    if (absl::IsDeadlineExceeded(taken.status())) return nullptr;
    std::unique_ptr<Work> work = Checked(std::move(taken));
    Check(words[1] == "done" ? work->Done() : work->Release());
    return {work->value(), work->number()};
  }

  // NAME: two parties pass a barrier.
  Json Barrier(const Words& words) {
    auto arrive = [&] {
      return ArriveAtBarrier(client_.get(), words[0], 2, seconds(60), seconds(30));
    };
    auto other = std::async(std::launch::async, arrive);
    Check(arrive());
    Check(other.get());
    return true;
  }

  // RECIPE PREFIX: returns the rows of the job's result.
  Json Job(const Words& words) {
    auto jobs = Checked(Jobs::Connect(options_));
    JobSpec spec;
    spec.recipe = words[0];
    spec.inputs = {JobInput::Prefix(words[1])};
    const uint64_t job = Checked(jobs->Submit(spec));
    Check(jobs->Wait(job).status());
    Json result = Json::object();
    auto rows = jobs->Result(job);
    while (rows->Next()) result[rows->key()] = rows->value();
    Check(rows->status());
    return result;
  }

  const ClientOptions options_;
  const std::unique_ptr<Client> client_;
  std::map<std::string, std::unique_ptr<Held>> locks_;
  std::unique_ptr<Watcher> watcher_;
  std::string resume_;
  std::ofstream changes_;
  uint64_t raced_ = 0;
};

}  // namespace
}  // namespace kvd

int main(int argc, char** argv) {
  if (argc != 2) {
    std::cerr << "usage: sdk_shell HOST:PORT,...\n";
    return 2;
  }
  kvd::SdkShell shell(argv[1]);
  for (std::string line; std::getline(std::cin, line);) {
    const kvd::Words words = absl::StrSplit(line, '\t');
    try {
      std::cout << shell.Execute(words[0], {words.begin() + 1, words.end()}) << std::endl;
    } catch (const std::exception& error) {
      std::cout << "error " << error.what() << std::endl;
    }
  }
}
