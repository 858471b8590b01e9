// Executes the steps of conformance.txt with the C++ client: a line of JSON in, a line of JSON out.
#include <iostream>
#include <map>

#include "absl/strings/str_split.h"
#include "kvd/bulk.h"
#include "kvd/jobs.h"
#include "kvd/queue.h"
#include "nlohmann/json.hpp"
#include "tests/check/dependency_cycles.h"

namespace kvd {
namespace {

using Json = nlohmann::json;
using std::chrono::milliseconds;
constexpr std::chrono::seconds kLong{60};

Json Ok(const absl::Status& status) {
  if (!status.ok()) throw absl::Status(status);
  return nullptr;
}
template <class T>
T Ok(absl::StatusOr<T> result) {
  Ok(result.status());
  return *std::move(result);
}

std::string Text(const Json& json) { return json; }
milliseconds Millis(const Json& json) { return milliseconds(json.get<int64_t>()); }
Json OptionsOf(const Json& step) { return step.back().is_object() ? step.back() : Json::object(); }
Json ToJson(const std::optional<Value>& value) { return value ? Json(value->bytes) : Json(); }

std::string ErrorName(const absl::Status& status) {
  switch (status.code()) {
    case absl::StatusCode::kFailedPrecondition: return "!precondition";
    case absl::StatusCode::kInvalidArgument: return "!invalid";
    case absl::StatusCode::kNotFound: return "!not found";
    case absl::StatusCode::kDeadlineExceeded: return "!wait";
    case absl::StatusCode::kAborted: return "!aborted";
    default: return "!" + status.ToString();
  }
}

std::vector<Operation> OperationsOf(const Json& list) {
  std::vector<Operation> operations;
  for (const Json& s : list) {
    if (s[0] == "put") operations.push_back(Operation::Put(s[1], s[2]));
    if (s[0] == "append") operations.push_back(Operation::Append(s[1], s[2]));
    if (s[0] == "increment") operations.push_back(Operation::Increment(s[1], s[2]));
    if (s[0] == "delete") operations.push_back(Operation::Delete(s[1]));
  }
  return operations;
}

ReadOptions ReadOf(const Json& options) {
  if (options.contains("at"))
    return {.consistency = Consistency::kSnapshot, .timestamp = options["at"]};
  if (!options.contains("stale")) return {};
  return {.consistency = Consistency::kBoundedStale, .staleness_max = Millis(options["stale"])};
}

// The anomaly of a list-append history, or null.
Json CheckHistory(const Json& history) {
  using Outcome = check::ListTransaction::Outcome;
  std::vector<check::ListTransaction> transactions;
  for (const Json& one : history) {
    check::ListTransaction& t = transactions.emplace_back();
    t.began = one["began"];
    t.ended = one.value("ended", t.ended);
    if (one["outcome"] != "committed")
      t.outcome = one["outcome"] == "aborted" ? Outcome::kAborted : Outcome::kUnknown;
    for (const Json& read : one["reads"]) t.operations.push_back({read[0], false, 0, read[1]});
    for (const Json& key : one["appends"]) t.operations.push_back({key, true, one["element"], {}});
  }
  check::Finding found = check::FindAnomaly(transactions);
  return found.anomaly == check::Anomaly::kNone ? Json() : Json(found.why);
}

// Reads and then writes `count` keys. Returns the sum of their old values.
int IncrementAll(Transaction& t, const std::string& prefix, size_t count) {
  std::vector<std::string> keys(count);
  for (size_t i = 0; i < count; ++i) keys[i] = prefix + std::to_string(i);
  int sum = 0;
  auto key = keys.begin();
  for (const auto& value : Ok(t.MultiGet(keys))) {
    int old = std::stoi(value.value_or("0"));
    sum += old;
    t.Put(*key++, std::to_string(old + 1));
  }
  return sum;
}

class Driver {
 public:
  explicit Driver(const std::string& address)
      : options_{.addresses = absl::StrSplit(address, ','), .deadline = kLong},
        db_(Ok(Client::Connect(options_))) {}

  Json Execute(const Json& s) {
    const Json options = OptionsOf(s);
    if (s[0] == "get") return ToJson(Ok(db_->Get(Text(s[1]), ReadOf(options))));
    if (s[0] == "expires") return Ok(db_->Get(Text(s[1])))->expires_at != 0;
    if (s[0] == "append") return Ok(db_->Append(Text(s[1]), Text(s[2]))).length;
    if (s[0] == "increment") return Ok(db_->Increment(Text(s[1]), s[2])).counter;
    if (s[0] == "delete") return Ok(db_->Delete(Text(s[1]))).existed;
    if (s[0] == "delete_range") return Ok(db_->DeleteRange(Text(s[1]), Text(s[2]))).deleted;
    if (s[0] == "batch")
      return Ok(db_->Batch(OperationsOf(s[1]), WriteOf(options), OperationsOf(s[2])))
          .conditions_held;
    if (s[0] == "put") return Put(s, options);
    if (s[0] == "get_many" || s[0] == "scan" || s[0] == "next") return ReadRows(s, options);
    if (s[0] == "transact") return Transact(s[1], options);
    if (s[0] == "bulk") return BulkWrite(s[1], s[2]);
    if (s[0] == "job") return RunJob(s[1]);
    if (s[0] == "check") return CheckHistory(s[1]);
    return Coordinate(s, Text(s[1]), options);
  }

 private:
  Json Coordinate(const Json& s, const std::string& name, const Json& options) {
    if (s[0] == "watch")
      return (watchers_[name] = db_->Watch({.start = "a", .after = s[2]})) != nullptr;
    if (s[0] == "lease") return (leases_[name] = Ok(db_->Grant({.ttl = kLong})))->id();
    if (s[0] == "revoke") return Ok(leases_.at(name)->Revoke());
    if (s[0] == "release") return Ok(locks_.at(name)->Release());
    if (s[0] == "leader") return Ok(AwaitLeader(db_.get(), name, 0, {})).owner;
    if (s[0] == "barrier")
      return Ok(ArriveAtBarrier(db_.get(), name, s[2], Millis(options.value("wait", 0)), kLong));
    if (s[0] == "push") return Ok(Queue(name).Push(Text(s[2]), Millis(s[3])));
    if (s[0] == "done") return Ok(items_.at(name)->Done());
    if (s[0] == "retry") return Ok(items_.at(name)->Retry(Millis(s[2])));
    if (s[0] == "take") {
      const auto& item = items_[name] = Ok(Queue(s[2]).Take({.ttl = kLong, .wait = Millis(s[3])}));
      return {item->value(), item->attempt()};
    }
    if (s[0] != "lock") return Ok(absl::UnimplementedError(s.dump()));
    HoldOptions hold{.ttl = kLong, .wait = Millis(options.value("wait", 0)), .owner = name};
    locks_[name] = Ok(options.contains("shared") ? AcquireSharedLock(db_.get(), Text(s[2]), hold)
                      : options.contains("permits")
                          ? AcquirePermit(db_.get(), Text(s[2]), options["permits"], hold)
                          : Lead(db_.get(), Text(s[2]), hold));
    return locks_[name]->Holds();
  }

  WorkQueue Queue(const std::string& name) { return {db_.get(), name, {.max_attempts = 3}}; }

  Condition ConditionOf(const Json& c) {
    if (c[0] == "held") return locks_.at(c[1])->StillHeld();
    if (c[0] == "value_equals") return Condition::ValueEquals(c[1], c[2]);
    if (c[0] == "version_equals") return Condition::VersionEquals(c[1], c[2]);
    if (c[0] == "unchanged") return Condition::Unchanged(c[1], c[2], c[3]);
    return c[0] == "absent" ? Condition::Absent(c[1]) : Condition::Present(c[1]);
  }

  WriteOptions WriteOf(const Json& options) {
    WriteOptions write;
    for (const Json& c : options.value("when", Json())) write.conditions.push_back(ConditionOf(c));
    return write;
  }

  uint64_t LeaseOf(const Json& options) {
    return options.contains("lease") ? leases_.at(options["lease"])->id() : 0;
  }

  Json Put(const Json& s, const Json& options) {
    auto put = Ok(db_->PutWithLease(Text(s[1]), Text(s[2]), LeaseOf(options), WriteOf(options)));
    return put.applied ? Json(put.version) : Json("!precondition");
  }

  Json ReadRows(const Json& s, const Json& options) {
    Json rows = Json::array();
    if (s[0] == "get_many") {
      for (const auto& value : Ok(db_->MultiGet(s[1]))) rows.push_back(ToJson(value));
    } else if (s[0] == "scan") {
      auto scan = db_->Scan({.start = s[1],
                             .end = s[2],
                             .limit = options.value("limit", 0U),
                             .reverse = options.contains("reverse"),
                             .read = ReadOf(options)});
      while (scan->Next()) rows.push_back(Json::array({scan->key(), scan->value().bytes}));
      Ok(scan->status());
    }
    while (s[0] == "next" && rows.size() < s[2].get<size_t>()) {
      for (const Change& change : Ok(watchers_.at(s[1])->Next()).changes)
        rows.push_back(Json::array({change.key, change.deleted ? Json() : Json(change.value)}));
    }
    return rows;
  }

  void TransactionStep(Transaction& t, const Json& s, Json* reads) {
    if (s[0] == "require") return (void)Ok(t.Require(ConditionOf(s[1])));
    const Json options = OptionsOf(s);
    const std::string key = s[1];
    if (s[0] == "get") reads->push_back(Ok(t.Get(key)).value());
    if (s[0] == "scan") reads->push_back(Ok(t.Scan(key, Text(s[2]), s[3])));
    if (s[0] == "increment_all") reads->push_back(IncrementAll(t, key, s[2]));
    if (s[0] == "delete") t.Delete(key);
    if (s[0] == "append") Ok(t.Append(key, Text(s[2])));
    if (s[0] == "increment") Ok(t.Increment(key, s[2]));
    if (s[0] == "push") Ok(Queue(key).PushIn(t, Text(s[2]), Millis(s[3])));
    if (s[0] == "done") Ok(items_.at(key)->DoneIn(t));
    if (s[0] != "put") return;
    Ok(options.contains("ttl") ? t.PutWithTtl(key, Text(s[2]), Millis(options["ttl"]))
                               : t.PutWithLease(key, Text(s[2]), LeaseOf(options)));
  }

  Json Transact(const Json& steps, const Json& options) {
    Json result;
    Ok(db_->Transact([&](Transaction& t) {
      result = Json::array();
      for (const Json& step : steps) TransactionStep(t, step, &result);
      if (!options.contains("timestamp")) return absl::OkStatus();
      return t.OnCommit([&](uint64_t timestamp) { result = timestamp; });
    }));
    return result;
  }

  Json BulkWrite(const Json& rows, bool replace) {
    auto writer = Ok(Ok(Bulk::Connect(options_))->NewWriter({.ranges = {{"a", "z", replace}}}));
    for (const Json& row : rows) Ok(writer->Put(Text(row[0]), Text(row[1])));
    return Ok(writer->Commit()).rows;
  }

  Json RunJob(const std::string& source) {
    auto jobs = Ok(Jobs::Connect(options_));
    JobSpec spec;
    spec.name = "python";
    spec.map = spec.reduce = JobCode::Python(source);
    spec.inputs = {JobInput::Range("a", "z")};
    const uint64_t job = Ok(jobs->Submit(spec));
    Ok(jobs->Wait(job));
    Json result;
    auto rows = jobs->Result(job);
    while (rows->Next()) result[rows->key()] = rows->value();
    Ok(rows->status());
    return result;
  }

  const ClientOptions options_;
  const std::unique_ptr<Client> db_;
  std::map<std::string, std::unique_ptr<Watcher>> watchers_;
  std::map<std::string, std::unique_ptr<Lease>> leases_;
  std::map<std::string, std::unique_ptr<Held>> locks_;
  std::map<std::string, std::unique_ptr<QueueItem>> items_;
};

}  // namespace
}  // namespace kvd

// NOLINTNEXTLINE(bugprone-exception-escape): a malformed step aborts the test
int main(int argc, char** argv) {
  if (argc != 2) return 2;
  kvd::Driver driver(argv[1]);
  for (std::string line; std::getline(std::cin, line);) {
    kvd::Json result;
    try {
      result = driver.Execute(kvd::Json::parse(line));
    } catch (const absl::Status& status) {
      std::cerr << status << "\n";
      result = kvd::ErrorName(status);
    }
    std::cout << result << std::endl;
  }
}
