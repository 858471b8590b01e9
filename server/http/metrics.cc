#include "server/http/metrics.h"

#include <prometheus/counter.h>
#include <prometheus/gauge.h>
#include <prometheus/histogram.h>
#include <prometheus/text_serializer.h>

#include <algorithm>

namespace kvd::service {
namespace {

constexpr const char* kCodes[17] = {
    "OK",        "CANCELLED",      "UNKNOWN",           "INVALID_ARGUMENT",   "DEADLINE_EXCEEDED",
    "NOT_FOUND", "ALREADY_EXISTS", "PERMISSION_DENIED", "RESOURCE_EXHAUSTED", "FAILED_PRECONDITION",
    "ABORTED",   "OUT_OF_RANGE",   "UNIMPLEMENTED",     "INTERNAL",           "UNAVAILABLE",
    "DATA_LOSS", "UNAUTHENTICATED"};

bool UsesKeys(RequestItem::RequestCase operation) {
  return operation != RequestItem::kChanges && operation != RequestItem::kLease &&
         operation != RequestItem::kLocate && operation != RequestItem::kTransactionStep;
}

}  // namespace

struct Metrics::Operation {
  prometheus::Histogram* latency = nullptr;
  std::array<prometheus::Counter*, std::size(kCodes)> codes{};  // by gRPC status code
  // Not published yet.
  RequestCounters<std::size(kCodes)> by_code;
  RequestCounters<kLatencyBounds.size() + 1> by_latency;
  RequestCounters<1> nanoseconds;
};

Metrics::Metrics() : operations_(kRequestCases) {
  auto& requests = prometheus::BuildCounter()
                       .Name("kvd_requests_total")
                       .Help("Requests ended, by operation and gRPC code")
                       .Register(registry_);
  auto& latency = prometheus::BuildHistogram()
                      .Name("kvd_request_seconds")
                      .Help("Time from arrival to answer, by operation")
                      .Register(registry_);
  const prometheus::Histogram::BucketBoundaries bounds(kLatencyBounds.begin(),
                                                       kLatencyBounds.end());
  for (size_t i = 0; i < kRequestCases; ++i) {
    // What asks for no operation is counted as a get.
    const char* known = kKvOperations[i].name;
    std::string name = known != nullptr ? known : kKvOperations[RequestItem::kGet].name;
    operations_[i].latency = &latency.Add({{"operation", name}}, bounds);
    for (size_t code = 0; code < 17; ++code) {
      operations_[i].codes[code] = &requests.Add({{"operation", name}, {"code", kCodes[code]}});
    }
  }
}

Metrics::~Metrics() = default;

void Metrics::Observe(RequestItem::RequestCase operation, int code, double seconds,
                      bool forwarded) {
  auto bucket = static_cast<size_t>(std::ranges::lower_bound(kLatencyBounds, seconds) -
                                    kLatencyBounds.begin());
  Operation& counted = operations_[operation];
  counted.by_code.Add(static_cast<size_t>(code) % std::size(kCodes));
  counted.by_latency.Add(bucket);
  counted.nanoseconds.Add(0, static_cast<uint64_t>(seconds * 1e9));
  if (!forwarded && UsesKeys(operation)) {
    client_requests_.Add(bucket);
    constexpr int kCancelled = 1;
    if (code > kCancelled) client_errors_.fetch_add(1, std::memory_order_relaxed);
  }
  KvKind kind = kKvOperations[operation].kind;
  if (kind == KvKind::kReadsRange || kind == KvKind::kWritesRange) return;
  lateness_.Add(seconds > late_after_.load(std::memory_order_relaxed) ? 1 : 0);
}

Metrics::Lateness Metrics::TakeLateness() {
  uint64_t late = lateness_.Take(1);
  return {lateness_.Take(0) + late, late};
}

void Metrics::PublishRequests() {
  MutexLock lock(&publishing_);
  std::vector<double> buckets(kLatencyBounds.size() + 1);
  for (Operation& counted : operations_) {
    for (size_t code = 0; code < counted.codes.size(); ++code)
      counted.codes[code]->Increment(static_cast<double>(counted.by_code.Take(code)));
    for (size_t i = 0; i < buckets.size(); ++i)
      buckets[i] = static_cast<double>(counted.by_latency.Take(i));
    counted.latency->ObserveMultiple(buckets,
                                     static_cast<double>(counted.nanoseconds.Take(0)) / 1e9);
  }
}

Metrics::Totals Metrics::RequestTotals() const {
  Totals totals;
  for (size_t i = 0; i < totals.requests.size(); ++i)
    totals.requests[i] = static_cast<double>(client_requests_.Sum(i));
  totals.errors = static_cast<double>(client_errors_);
  return totals;
}

void Metrics::Set(const std::string& name, const std::string& help, double value,
                  const std::map<std::string, std::string>& labels) {
  Value& known = values_[{name, labels}];
  if (known.gauge == nullptr) {
    known.family = &prometheus::BuildGauge().Name(name).Help(help).Register(registry_);
    known.gauge = &known.family->Add(labels);
  }
  known.round = round_;
  known.gauge->Set(value);
}

void Metrics::EndRound() {
  std::erase_if(values_, [this](const auto& item) {
    const auto& [key, value] = item;
    if (key.second.empty() || value.round == round_) return false;
    value.family->Remove(value.gauge);
    return true;
  });
}

void Metrics::SetTotal(const std::string& name, const std::string& help, double total,
                       const std::map<std::string, std::string>& labels) {
  auto& counter = prometheus::BuildCounter().Name(name).Help(help).Register(registry_).Add(labels);
  double grown = total - counter.Value();
  if (grown > 0) counter.Increment(grown);
}

void Metrics::SetHistogram(const std::string& name, const std::string& help,
                           const std::vector<double>& bounds, const std::vector<double>& counts,
                           double sum) {
  auto& histogram =
      prometheus::BuildHistogram().Name(name).Help(help).Register(registry_).Add({}, bounds);
  Counted& last = histograms_[name];
  last.counts.resize(counts.size());
  std::vector<double> grown(counts.size());
  for (size_t i = 0; i < counts.size(); ++i) grown[i] = counts[i] - last.counts[i];
  histogram.ObserveMultiple(grown, sum - last.sum);
  last = {counts, sum};
}

std::string Metrics::Render() {
  PublishRequests();
  return prometheus::TextSerializer().Serialize(registry_.Collect());
}

}  // namespace kvd::service
