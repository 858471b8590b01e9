// kvbench quiet: a light application, whose latencies show the effect of other users. It makes 200
// gets and 200 puts a second on a fixed schedule, watches its keys, holds a lock, and runs a query
// each second. The query needs the table quiet/t.
#include <atomic>
#include <iostream>
#include <latch>
#include <mutex>
#include <nlohmann/json.hpp>
#include <thread>

#include "kvd/recipes.h"
#include "kvd/sql.h"
#include "tests/bench/kvbench/histogram.h"
#include "tests/bench/kvbench/servers_flags.h"
#include "tests/bench/kvbench/subcommands.h"

namespace kvd::bench::quiet {
namespace {

using Clock = std::chrono::steady_clock;
constexpr int kPerSecond = 200;

class QuietUser {
 public:
  explicit QuietUser(const ServersFlags& flags)
      : seconds_(static_cast<int>(flags.seconds)),
        client_(Client::Connect({.addresses = flags.addresses}).value()),
        sql_(Sql::Connect({.addresses = flags.addresses}).value()) {}

  nlohmann::json Run() {
    auto lock = AcquireLock(client_.get(), "quiet/lock", {.ttl = std::chrono::seconds(3)}).value();
    uint64_t version = client_->Put("quiet/start", "").value().version;
    auto watcher = client_->Watch({.start = "quiet/k/", .end = "quiet/k0", .after = version});
    {
      std::jthread watches([&] { Watch(watcher.get()); }), queries([this] { Query(); });
      GetAndPut();
    }
    if (!lock->Holds()) Note(absl::AbortedError("the lock was lost"));
    auto ms = [](uint64_t nanos) { return static_cast<double>(nanos) / 1e6; };
    return {{"get_p99_ms", ms(gets_.At(0.99))},
            {"put_p99_ms", ms(puts_.At(0.99))},
            {"put_p50_ms", ms(puts_.At(0.5))},
            {"query_max_ms", ms(queries_.max())},
            {"errors", errors_}};
  }

 private:
  void Note(const absl::Status& status, Histogram* latencies = nullptr,
            Clock::time_point due = {}) {
    std::lock_guard guard(mutex_);
    if (latencies != nullptr) latencies->Add(static_cast<uint64_t>((Clock::now() - due).count()));
    if (!status.ok() && errors_++ == 0)
      std::cerr << "the quiet user's first error: " << status << "\n";
  }

  void GetAndPut() {
    std::latch pending(std::ptrdiff_t{2} * kPerSecond * seconds_);
    auto due = Clock::now();
    auto next = [&](Histogram* latencies) {
      std::this_thread::sleep_until(due += std::chrono::microseconds(500'000 / kPerSecond));
      return [this, &pending, latencies, due](const auto& result) {
        Note(result.status(), latencies, due);
        pending.count_down();
      };
    };
    for (int i = 0; i < kPerSecond * seconds_; ++i) {
      std::string key = "quiet/k/" + std::to_string(i % 1000);
      client_->AsyncPut(key, std::string(256, 'v'), {}, next(&puts_));
      client_->AsyncGet(key, {}, next(&gets_));
    }
    pending.wait();
  }

  void Watch(Watcher* watcher) {
    auto end = Clock::now() + std::chrono::seconds(seconds_ + 10);
    for (int left = kPerSecond * seconds_; left > 0;) {
      auto seen = watcher->Next(std::chrono::seconds(10));
      if (!seen.ok()) return Note(seen.status());
      if (Clock::now() > end) return Note(absl::DataLossError("the watch has missed puts"));
      left -= static_cast<int>(seen->changes.size());
    }
  }

  void Query() {
    for (auto end = Clock::now() + std::chrono::seconds(seconds_); Clock::now() < end;) {
      auto began = Clock::now();
      auto job = sql_->Submit(R"(SELECT count(*) FROM "quiet/t" WHERE id <= 10)");
      auto rows = job.ok() ? sql_->Wait(*job, std::chrono::seconds(10)) : job.status();
      bool wrong = rows.ok() && !((*rows)->Next() && (*rows)->row()[0] == "10");
      Note(wrong ? absl::DataLossError("the query has a wrong result") : rows.status(), &queries_,
           began);
      std::this_thread::sleep_until(began + std::chrono::seconds(1));
    }
  }

  const int seconds_;
  std::mutex mutex_;
  Histogram gets_, puts_, queries_;
  uint64_t errors_ = 0;
  const std::unique_ptr<Client> client_;
  const std::unique_ptr<Sql> sql_;
};

}  // namespace

int Main(int argc, char** argv) {
  ServersFlags flags;
  CLI::App app("Runs a light application, and prints its latencies and errors as JSON.");
  AddFlags(app, &flags);
  CLI11_PARSE(app, argc, argv);
  std::cout << QuietUser(flags).Run() << "\n";
  return 0;
}

}  // namespace kvd::bench::quiet
