// kvbench neighbours: what a client that asks for one thing at a time notices of another one that
// asks for very much at once. See docs/internals/testing/benchmarks.md.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <atomic>
#include <condition_variable>
#include <cstdio>
#include <map>
#include <mutex>
#include <random>
#include <thread>

#include "kvd/client.h"
#include "tests/bench/kvbench/histogram.h"
#include "tests/bench/kvbench/subcommands.h"

namespace kvd::bench::neighbours {
namespace {

using Clock = std::chrono::steady_clock;

struct Options {
  std::vector<std::string> addresses;
  uint64_t burst = 60'000;
  uint64_t in_flight = 0;
  std::string kind = "put";
  size_t value_bytes = 256;
  uint64_t deadline_ms = 10'000;
  int clients = 1;
  double alone_s = 3;
};

// Puts and gets in turn, one at a time, from its own connection.
class Neighbour {
 public:
  explicit Neighbour(const std::vector<std::string>& addresses) {
    client_ = *kvd::Client::Connect({.addresses = addresses});
    for (int i = 0; i < 50; ++i) (void)client_->Put("neighbour/" + std::to_string(i), "value");
    thread_ = std::thread([this] { Run(); });
  }
  ~Neighbour() { End(); }
  void End() {
    stop_ = true;
    if (thread_.joinable()) thread_.join();
  }
  // What was measured since the last call, as a line.
  std::string Report() {
    std::lock_guard lock(mutex_);
    char line[200];
    std::snprintf(line, sizeof line,
                  "%6zu calls  put p50 %7.2f p99 %8.2f  get p50 %7.2f p99 %8.2f  max %8.2f ms  "
                  "failed %llu",
                  static_cast<size_t>(puts_.count() + gets_.count()), Ms(puts_.At(0.5)),
                  Ms(puts_.At(0.99)), Ms(gets_.At(0.5)), Ms(gets_.At(0.99)),
                  Ms(std::max(puts_.max(), gets_.max())), static_cast<unsigned long long>(failed_));
    puts_ = gets_ = kvd::bench::Histogram();
    failed_ = 0;
    return line;
  }

 private:
  static double Ms(uint64_t nanos) { return static_cast<double>(nanos) / 1e6; }
  void Run() {
    for (int i = 0; !stop_; ++i) {
      std::string key = "neighbour/" + std::to_string(i / 2 % 50);
      bool puts = i % 2 == 0;
      auto began = Clock::now();
      bool ok = puts ? client_->Put(key, "value").ok() : client_->Get(key).ok();
      auto took = static_cast<uint64_t>((Clock::now() - began).count());
      std::lock_guard lock(mutex_);
      (puts ? puts_ : gets_).Add(took);
      if (!ok) ++failed_;
    }
  }

  std::unique_ptr<kvd::Client> client_;
  std::atomic<bool> stop_{false};
  std::mutex mutex_;
  kvd::bench::Histogram puts_;
  kvd::bench::Histogram gets_;
  uint64_t failed_ = 0;
  std::thread thread_;
};

// All asked for at once, or `in_flight` at a time.
class Burst {
 public:
  explicit Burst(const Options& options) : options_(options), value_(options.value_bytes, 'v') {
    for (int i = 0; i < options.clients; ++i) {
      clients_.push_back(
          *kvd::Client::Connect({.addresses = options.addresses,
                                 .deadline = std::chrono::milliseconds(options.deadline_ms)}));
      (void)clients_.back()->Get("burst");  // connects
    }
  }

  void Run() {
    auto began = Clock::now();
    for (uint64_t i = 0; i < options_.burst; ++i) {
      std::unique_lock lock(mutex_);
      if (options_.in_flight > 0)
        changed_.wait(lock, [&] { return i - ended_ < options_.in_flight; });
      lock.unlock();
      Issue(i);
    }
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [&] { return ended_ == options_.burst; });
    double seconds = std::chrono::duration<double>(Clock::now() - began).count();
    uint64_t ok = outcomes_["OK"];
    std::printf("burst of %llu %ss: %llu succeeded, %.2f s, %.0f a second\n",
                static_cast<unsigned long long>(options_.burst), options_.kind.c_str(),
                static_cast<unsigned long long>(ok), seconds, static_cast<double>(ok) / seconds);
    outcomes_.erase("OK");
    for (const auto& [why, count] : outcomes_)
      std::printf("  %llu: %s\n", static_cast<unsigned long long>(count), why.c_str());
  }

 private:
  void Issue(uint64_t i) {
    kvd::Client& client = *clients_[i % clients_.size()];
    std::string key = "burst/" + std::to_string(i * 7919 % 1'000'000);
    auto ended = [this](const auto& result) { Ended(result.status()); };
    if (options_.kind == "get") return client.AsyncGet(key, {}, ended);
    if (options_.kind == "multi-get") {
      constexpr int kKeys = 4000;
      std::vector<std::string> keys;
      keys.reserve(kKeys);
      for (int k = 0; k < kKeys; ++k)
        keys.push_back("burst/" + std::to_string(k * 7919 % 1'000'000));
      return client.AsyncMultiGet(keys, {}, ended);
    }
    client.AsyncPut(key, value_, {}, ended);
  }
  void Ended(const absl::Status& status) {
    std::lock_guard lock(mutex_);
    // Without numbers, so that alike ones are counted together.
    std::string why = status.ok() ? "OK" : std::string(status.ToString());
    if (!status.ok()) {
      why.erase(std::remove_if(why.begin(), why.end(), [](char c) { return c >= '0' && c <= '9'; }),
                why.end());
    }
    ++outcomes_[why.substr(0, 200)];
    ++ended_;
    changed_.notify_one();
  }

  const Options options_;
  const std::string value_;
  std::vector<std::unique_ptr<kvd::Client>> clients_;
  std::mutex mutex_;
  std::condition_variable changed_;
  std::map<std::string, uint64_t> outcomes_;
  uint64_t ended_ = 0;
};

}  // namespace

int Main(int argc, char** argv) {
  Options options;
  CLI::App app("Measures a client that asks for one thing at a time, alone and beside a burst.");
  app.add_option("--connect", options.addresses, "stores, HOST:PORT,...")
      ->delimiter(',')
      ->required();
  app.add_option("--burst", options.burst, "calls of the burst; 0: the neighbour alone");
  app.add_option("--in-flight", options.in_flight, "of the burst at a time; 0: all at once");
  app.add_option("--kind", options.kind, "of the burst")
      ->check(CLI::IsMember({"put", "get", "multi-get"}));
  app.add_option("--value-bytes", options.value_bytes, "of a put");
  app.add_option("--deadline-ms", options.deadline_ms, "of a call of the burst");
  app.add_option("--clients", options.clients, "that the burst comes from, a connection each");
  app.add_option("--alone-s", options.alone_s, "measured before the burst");
  CLI11_PARSE(app, argc, argv);
  Neighbour neighbour(options.addresses);
  (void)neighbour.Report();
  std::this_thread::sleep_for(std::chrono::duration<double>(options.alone_s));
  std::printf("alone:  %s\n", neighbour.Report().c_str());
  if (options.burst == 0) return 0;
  Burst burst(options);
  (void)neighbour.Report();
  burst.Run();
  std::printf("beside: %s\n", neighbour.Report().c_str());
  return 0;
}

}  // namespace kvd::bench::neighbours
