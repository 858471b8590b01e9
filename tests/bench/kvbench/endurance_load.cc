// The client of the endurance benchmark. Reads one JSON command per line, and prints one JSON line
// for each:
//
//   {"in_flight": 64, "rate": 0, "reads": 0.2, "read_slots": 0}   changes the load
//   {"report": true}    the statistics since the last report
//   {"check": true}     stops the load, and compares all keys with the acknowledged writes
//   {}                  only the number of writes so far
#include <CLI/CLI.hpp>
#include <condition_variable>
#include <iostream>
#include <mutex>
#include <nlohmann/json.hpp>
#include <random>
#include <set>
#include <thread>

#include "kvd/client.h"
#include "tests/bench/kvbench/histogram.h"
#include "tests/bench/kvbench/ledger.h"
#include "tests/bench/kvbench/subcommands.h"

namespace kvd::bench::endurance {
namespace {

using Json = nlohmann::json;
using Clock = std::chrono::steady_clock;

struct Shape {
  uint64_t in_flight = 0;
  double rate = 0;          // requests per second; 0: as many as possible
  double reads = 0;         // their share of the requests
  uint64_t read_slots = 0;  // reads use only the first slots; 0: all
};

struct Statistics {
  Clock::time_point begin = Clock::now();
  Histogram latency;  // at a fixed rate, from the time at which a request was due
  std::vector<uint64_t> per_second;
  std::vector<int64_t> longest_ms;  // in each second
  uint64_t failed = 0;
  uint64_t wrong = 0;
  std::string error;
};

class Load {
 public:
  Load(Client* client, Ledger* ledger) : client_(client), ledger_(ledger) {}
  ~Load() { Stop(); }

  void Start(const Shape& shape) {
    Stop();
    stopping_ = false;
    thread_ = std::thread([this, shape] { Run(shape); });
  }

  void Stop() {
    stopping_ = true;
    if (thread_.joinable()) thread_.join();
    std::unique_lock lock(mutex_);
    finished_.wait(lock, [this] { return in_flight_ == 0; });
  }

  Json Report() {
    std::lock_guard lock(mutex_);
    Statistics s = std::exchange(statistics_, {});
    double seconds = std::chrono::duration<double>(Clock::now() - s.begin).count();
    s.per_second.resize(static_cast<size_t>(seconds));
    return {{"seconds", seconds},
            {"requests", s.latency.count()},
            {"per_second", s.per_second},
            {"longest_ms", s.longest_ms},
            {"p50_ms", static_cast<double>(s.latency.At(0.5)) / 1e6},
            {"p99_ms", static_cast<double>(s.latency.At(0.99)) / 1e6},
            {"failed", s.failed},
            {"wrong", s.wrong},
            {"error", s.error}};
  }

  uint64_t writes() const { return writes_; }

 private:
  void Run(const Shape& shape) {
    Clock::time_point due = Clock::now();
    std::bernoulli_distribution reads(shape.reads);
    while (!stopping_ && shape.in_flight > 0) {
      if (shape.rate > 0) {
        due += std::chrono::nanoseconds(static_cast<int64_t>(1e9 / shape.rate));
        std::this_thread::sleep_until(due);
      }
      {
        std::unique_lock lock(mutex_);
        finished_.wait(lock, [&] { return in_flight_ < shape.in_flight; });
        ++in_flight_;
      }
      if (shape.rate == 0) due = Clock::now();
      uint64_t slots = shape.read_slots != 0 ? shape.read_slots : ledger_->slots();
      reads(random_) ? Get(random_() % slots, due) : Put(++writes_, due);
    }
  }

  void Put(uint64_t write, Clock::time_point due) {
    uint64_t slot = write % ledger_->slots();
    {
      // Concurrent writes of one key would have no defined order.
      std::unique_lock lock(mutex_);
      finished_.wait(lock, [&] { return writing_.insert(slot).second; });
    }
    client_->AsyncPut(Ledger::KeyOf(slot), Ledger::ValueOf(write), {},
                      [=, this](const absl::StatusOr<WriteResult>& result) {
                        if (result.ok()) ledger_->Acknowledge(write);
                        std::lock_guard lock(mutex_);
                        writing_.erase(slot);
                        Finish(due, result.status());
                      });
  }

  void Get(uint64_t slot, Clock::time_point due) {
    uint64_t least = ledger_->LastAcknowledged(slot);
    client_->AsyncGet(Ledger::KeyOf(slot), {}, [=, this](const auto& value) {
      uint64_t write = value.ok() && *value ? Ledger::WriteOf((*value)->bytes) : 0;
      bool right = write >= least && (write == 0 || write % ledger_->slots() == slot);
      std::lock_guard lock(mutex_);
      if (value.ok() && !right) ++statistics_.wrong;
      Finish(due, value.status());
    });
  }

  // Requires: mutex_ is held.
  void Finish(Clock::time_point due, const absl::Status& status) {
    --in_flight_;
    finished_.notify_all();
    if (!status.ok()) {
      ++statistics_.failed;
      statistics_.error = status.ToString(absl::StatusToStringMode::kWithNoExtraData);
      return;
    }
    Clock::time_point now = Clock::now();
    statistics_.latency.Add(static_cast<uint64_t>((now - due).count()));
    auto second = static_cast<size_t>((now - statistics_.begin) / std::chrono::seconds(1));
    statistics_.per_second.resize(second + 1);
    ++statistics_.per_second[second];
    statistics_.longest_ms.resize(second + 1);
    int64_t& longest = statistics_.longest_ms[second];
    longest = std::max<int64_t>(longest, (now - due) / std::chrono::milliseconds(1));
  }

  Client* const client_;
  Ledger* const ledger_;
  std::mt19937_64 random_;
  std::atomic<uint64_t> writes_ = 0;
  std::atomic<bool> stopping_ = false;
  std::thread thread_;
  std::mutex mutex_;  // guards the members below
  std::condition_variable finished_;
  uint64_t in_flight_ = 0;
  std::set<uint64_t> writing_;  // slots
  Statistics statistics_;
};

Json Check(Client& client, const Ledger& ledger) {
  std::vector<uint64_t> found(ledger.slots());
  uint64_t keys = 0, wrong = 0;
  auto scan = client.Scan({.start = "endurance/", .end = "endurance0"});
  for (; scan->Next(); ++keys) {
    uint64_t write = Ledger::WriteOf(scan->value().bytes), slot = write % ledger.slots();
    if (write == 0 || Ledger::KeyOf(slot) != scan->key()) ++wrong;
    found[slot] = write;
  }
  for (uint64_t slot = 0; slot < ledger.slots(); ++slot)
    wrong += found[slot] < ledger.LastAcknowledged(slot) ? 1 : 0;
  return {{"keys", keys}, {"wrong", wrong}, {"error", std::string(scan->status().message())}};
}

void Serve(Client& client, uint64_t slots) {
  Ledger ledger(slots);
  Load load(&client, &ledger);
  for (std::string line; std::getline(std::cin, line);) {
    Json command = Json::parse(line), response;
    if (command.contains("in_flight")) {
      load.Start({command["in_flight"], command.value("rate", 0.0), command.value("reads", 0.0),
                  command.value("read_slots", uint64_t{0})});
    } else if (command.contains("report")) {
      response = load.Report();
    } else if (command.contains("check")) {
      load.Stop();
      response = Check(client, ledger);
    }
    response["writes"] = load.writes();
    std::cout << response << std::endl;
  }
}

}  // namespace

int Main(int argc, char** argv) try {
  CLI::App app("The client of the endurance benchmark");
  kvd::ClientOptions options;
  uint64_t slots = 0;
  app.add_option("--connect", options.addresses, "Addresses of stores")->delimiter(',');
  app.add_option("--keys", slots, "Number of keys")->required()->check(CLI::PositiveNumber);
  CLI11_PARSE(app, argc, argv);
  auto client = kvd::Client::Connect(options);
  if (!client.ok()) throw std::runtime_error(client.status().ToString());
  Serve(**client, slots);
  return 0;
} catch (const std::exception& error) {
  std::cerr << "kvbench endurance: " << error.what() << "\n";
  return 1;
}

}  // namespace kvd::bench::endurance
