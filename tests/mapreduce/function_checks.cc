#include "tests/mapreduce/function_checks.h"

#include <algorithm>
#include <map>

#include "absl/strings/str_cat.h"
#include "mapreduce/dataflow/aggregate/aggregator.h"
#include "mapreduce/dataflow/emitters.h"
#include "mapreduce/interface/bad_record.h"
#include "proto/foundation/base/check.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::mapreduce {
namespace {

using Pairs = std::vector<std::pair<std::string, std::string>>;

// Keeps what is emitted, within the limits of a task.
class Kept final : public TaskEmitter {
 public:
  Kept() : TaskEmitter(64 << 20) {}
  absl::Status Emit(std::string_view key, std::string_view value) override {
    absl::Status status = Admit(key.size(), value.size());
    if (status.ok()) pairs.emplace_back(key, value);
    return status;
  }

  Pairs pairs;
};

struct Outcome {
  absl::Status status;
  Pairs pairs;
  Counters counters;

  bool operator==(const Outcome&) const = default;
};

class ListedValues final : public Values {
 public:
  explicit ListedValues(const std::vector<std::string>& values) : values_(values) {}
  bool Next(std::string_view* value) override {
    if (next_ == values_.size()) return false;
    *value = values_[next_++];
    return true;
  }
  absl::Status status() const override { return absl::OkStatus(); }

 private:
  const std::vector<std::string>& values_;
  size_t next_ = 0;
};

std::string Describe(const std::string& name, const Parameters& parameters, const Pairs& records) {
  std::string text = name;
  for (const auto& [parameter, value] : parameters) {
    absl::StrAppend(&text, " ", parameter, "=", Printable(value));
  }
  for (const auto& [key, value] : records) {
    absl::StrAppend(&text, "\n", Printable(key), ": ", Printable(value, 4'096));
  }
  return text;
}

// In batches of `size` records.
Outcome RunMap(const std::string& name, const Parameters& parameters, const Pairs& records,
               size_t size) {
  auto map = MakeMap(name, parameters);
  KVD_CHECK(map.ok());
  Kept out;
  absl::Status status;
  std::vector<Record> batch;
  for (size_t i = 0; i < records.size() && status.ok(); ++i) {
    batch.push_back({records[i].first, records[i].second});
    if (batch.size() < size && i + 1 < records.size()) continue;
    status = (*map)->Map(batch, &out);
    batch.clear();
  }
  if (status.ok()) status = (*map)->Finish(&out);
  return {status, std::move(out.pairs), out.counters()};
}

// A record that is blamed is left out, as a job does, until the function takes the others.
void CheckMap(const std::string& name, const Parameters& parameters, Pairs records) {
  while (true) {
    std::string call = Describe(name, parameters, records);
    Outcome outcome = RunMap(name, parameters, records, records.size());
    KVD_CHECK_MSG(RunMap(name, parameters, records, records.size()) == outcome, call);
    Outcome single = RunMap(name, parameters, records, 1);
    KVD_CHECK_MSG(single.status == outcome.status && single.pairs == outcome.pairs, call);
    if (outcome.status.ok()) {
      KVD_CHECK_MSG(single.counters == outcome.counters, call);
      return;
    }
    auto bad = BadRecordOf(outcome.status);
    KVD_CHECK_MSG(bad.has_value() && !bad->reason.empty(), call);
    size_t before = records.size();
    std::erase_if(records, [&bad](const auto& record) { return record.first == bad->key; });
    KVD_CHECK_MSG(records.size() < before, call);
  }
}

Outcome RunReduce(const std::string& name, const Parameters& parameters,
                  const std::map<std::string, std::vector<std::string>>& groups) {
  auto reduce = MakeReduce(name, parameters);
  KVD_CHECK(reduce.ok());
  Kept out;
  absl::Status status;
  for (const auto& [key, listed] : groups) {
    ListedValues values(listed);
    if (status.ok()) status = (*reduce)->Reduce(key, &values, &out);
  }
  if (status.ok()) status = (*reduce)->Finish(&out);
  return {status, std::move(out.pairs), out.counters()};
}

void CheckAggregator(const AggregatorSpec& spec, const std::vector<std::string>& values) {
  Aggregator aggregator(spec);
  AggregateState whole;
  AggregateState parts;
  aggregator.Init(&whole);
  aggregator.Init(&parts);
  std::string stored;
  std::string again;
  for (const std::string& value : values) {
    AggregateState one;
    aggregator.Init(&one);
    absl::Status added = aggregator.Add(&one, value);
    KVD_CHECK_MSG(added.ok() || added.code() == absl::StatusCode::kInvalidArgument,
                  Printable(value));
    if (added.ok() && aggregator.Add(&whole, value).ok()) {
      aggregator.Encode(one, &stored);
      KVD_CHECK_MSG(aggregator.Merge(&parts, stored).ok(), Printable(value));
    }
    aggregator.Destroy(&one);
  }
  aggregator.Encode(whole, &stored);
  aggregator.Encode(parts, &again);
  KVD_CHECK(stored == again);
  aggregator.Render(whole, &stored);
  aggregator.Destroy(&whole);
  aggregator.Destroy(&parts);
}

}  // namespace

void CheckFunction(Role role, const std::string& name, const Parameters& parameters,
                   const Pairs& records) {
  absl::Status made = role == Role::kMap ? MakeMap(name, parameters).status()
                                         : MakeReduce(name, parameters).status();
  if (!made.ok()) {
    KVD_CHECK_MSG(made.code() == absl::StatusCode::kInvalidArgument,
                  Describe(name, parameters, {}));
    return;
  }
  if (role == Role::kMap) return CheckMap(name, parameters, records);
  std::map<std::string, std::vector<std::string>> groups;
  for (const auto& [key, value] : records) groups[key].push_back(value);
  Outcome outcome = RunReduce(name, parameters, groups);
  KVD_CHECK_MSG(RunReduce(name, parameters, groups) == outcome,
                Describe(name, parameters, records));
  bool refused = outcome.status.code() == absl::StatusCode::kInvalidArgument;
  KVD_CHECK_MSG(outcome.status.ok() || refused, Describe(name, parameters, records));
}

void CheckAggregators(const std::vector<std::string>& values) {
  using Kind = AggregatorKind;
  for (Kind kind : {Kind::kSum, Kind::kCount, Kind::kMin, Kind::kMax, Kind::kTopK, Kind::kHll}) {
    CheckAggregator({kind, kind == Kind::kTopK ? 3U : 0U}, values);
  }
  for (Kind kind : {Kind::kMin, Kind::kMax}) CheckAggregator({kind, 0, true}, values);
}

}  // namespace kvd::mapreduce
