// What the process tells Prometheus. Counters are fed on the loop; the scrape runs on a thread of
// the HTTP server and reads atomics and thread-safe properties only.
#pragma once

#include <prometheus/registry.h>

#include <array>
#include <atomic>
#include <map>
#include <string>
#include <vector>

#include "proto/foundation/runtime/mutex.h"
#include "proto/items/kv_operations.h"
#include "server/http/request_counters.h"

namespace prometheus {
class Counter;
class Gauge;
class Histogram;
}  // namespace prometheus

namespace kvd::service {

class Metrics {
 public:
  Metrics();
  ~Metrics();

  // A request has ended after `seconds` with a gRPC status code. One without an operation counts as
  // a get. Thread-safe.
  void Observe(RequestItem::RequestCase operation, int code, double seconds,
               bool forwarded = false);
  // Since the last call: how many requests ended, and how many of them took longer than
  // SetLateAfter says. Without those that read or delete a range, which may take long by
  // themselves.
  struct Lateness {
    uint64_t requests = 0;
    uint64_t late = 0;
  };
  Lateness TakeLateness();
  void SetLateAfter(double seconds) { late_after_ = seconds; }

  static constexpr std::array<double, 15> kLatencyBounds = {
      0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 10};
  // Clients' reads and writes since the process began, without forwarded copies. Thread-safe.
  struct Totals {
    std::array<double, kLatencyBounds.size() + 1> requests{};  // by latency
    double errors = 0;
  };
  Totals RequestTotals() const;

  // Sets a gauge, which is made at the first call. `labels` are name-value pairs. EndRound removes
  // gauges with labels that were not set since BeginRound: their subject is gone. One thread.
  void BeginRound() { ++round_; }
  void EndRound();
  void Set(const std::string& name, const std::string& help, double value,
           const std::map<std::string, std::string>& labels = {});

  // Returns a function of a name, a help text and any number that calls Set with these labels.
  auto GaugeSetter(std::map<std::string, std::string> labels = {}) {
    return [this, labels = std::move(labels)](const char* name, const char* help, auto value) {
      Set(name, help, static_cast<double>(value), labels);
    };
  }

  // Sets a counter to `total`, which never falls. Thread-safe.
  void SetTotal(const std::string& name, const std::string& help, double total,
                const std::map<std::string, std::string>& labels = {});

  // Sets a histogram to all that was counted since the process began. There is one count for each
  // bound, and one for what is above the last. One thread.
  void SetHistogram(const std::string& name, const std::string& help,
                    const std::vector<double>& bounds, const std::vector<double>& counts,
                    double sum);

  // All metrics in Prometheus' text format.
  std::string Render();

 private:
  // Moves the counts of requests into the registry.
  void PublishRequests();

  prometheus::Registry registry_;
  struct Operation;
  std::vector<Operation> operations_;  // by RequestItem::request_case()
  Mutex publishing_;  // a concurrent scrape must not miss the counts that another one has taken
  RequestCounters<kLatencyBounds.size() + 1> client_requests_;
  std::atomic<uint64_t> client_errors_{0};
  RequestCounters<2> lateness_;  // on time, late
  std::atomic<double> late_after_{1e9};
  struct Counted {
    std::vector<double> counts;
    double sum = 0;
  };
  std::map<std::string, Counted> histograms_;  // as last set
  using Labels = std::map<std::string, std::string>;
  struct Value {
    prometheus::Family<prometheus::Gauge>* family = nullptr;
    prometheus::Gauge* gauge = nullptr;
    uint64_t round = 0;
  };
  std::map<std::pair<std::string, Labels>, Value> values_;
  uint64_t round_ = 0;
};

}  // namespace kvd::service
