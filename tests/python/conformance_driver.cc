// Executes the steps of conformance.txt with the C++ client: a line of JSON in, a line of JSON out.
#include <bit>
#include <iostream>
#include <map>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "kvd/bulk.h"
#include "kvd/collection.h"
#include "kvd/jobs.h"
#include "kvd/mirror.h"
#include "kvd/queue.h"
#include "nlohmann/json.hpp"
#include "proto/foundation/encoding/hex.h"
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
milliseconds TtlOf(const Json& options) { return Millis(options.value("ttl", 0)); }
Json ToJson(const std::optional<Value>& value) { return value ? Json(value->bytes) : Json(); }

std::string ErrorName(const absl::Status& status) {
  if (IsOutcomeUnknown(status)) return "!unknown";
  switch (status.code()) {
    case absl::StatusCode::kFailedPrecondition: return "!precondition";
    case absl::StatusCode::kInvalidArgument: return "!invalid";
    case absl::StatusCode::kNotFound: return "!not found";
    case absl::StatusCode::kDeadlineExceeded: return "!wait";
    case absl::StatusCode::kAborted: return "!aborted";
    case absl::StatusCode::kAlreadyExists: return "!exists";
    default: return "!" + status.ToString();
  }
}

std::vector<Operation> OperationsOf(const Json& list) {
  std::vector<Operation> operations;
  for (const Json& s : list) {
    if (s[0] == "put") operations.push_back(Operation::Put(s[1], s[2]));
    if (s[0] == "append") operations.push_back(Operation::Append(s[1], s[2]));
    if (s[0] == "increment")
      operations.push_back(Operation::IncrementWithTtl(s[1], s[2], TtlOf(OptionsOf(s))));
    if (s[0] == "put_ordered")
      operations.push_back(Operation::PutOrdered(s[1], s[2], TtlOf(OptionsOf(s))));
    if (s[0] == "set_ttl") operations.push_back(Operation::SetTtl(s[1], Millis(s[2])));
    if (s[0] == "extend_ttl") operations.push_back(Operation::ExtendTtl(s[1], Millis(s[2])));
    if (s[0] == "remove_ttl") operations.push_back(Operation::RemoveTtl(s[1]));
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

tuple::Tuple TupleOf(const Json& list);

// Elements that JSON lacks are {TAG: TEXT}. Floating-point numbers are their bits.
tuple::Element ElementOf(const Json& json) {
  if (json.is_null()) return nullptr;
  if (json.is_boolean()) return json.get<bool>();
  if (json.is_string()) return Text(json);
  if (json.is_number_unsigned()) return json.get<uint64_t>();
  if (json.is_number_integer()) return json.get<int64_t>();
  if (json.is_number()) return json.get<double>();
  if (json.is_array()) return tuple::Nested{TupleOf(json)};
  const std::string text = json.front();
  if (json.contains("int")) return ElementOf(Json::parse(text));
  if (json.contains("double")) return std::bit_cast<double>(std::stoull(text, nullptr, 16));
  if (json.contains("float"))
    return std::bit_cast<float>(static_cast<uint32_t>(std::stoul(text, nullptr, 16)));
  const std::string bytes = FromHex(text).value();
  if (json.contains("bytes")) return tuple::Bytes{bytes};
  tuple::Uuid uuid;
  std::copy_n(bytes.begin(), uuid.size(), uuid.begin());
  return uuid;
}

tuple::Tuple TupleOf(const Json& list) {
  tuple::Tuple elements;
  for (const Json& json : list) elements.push_back(ElementOf(json));
  return elements;
}

Json JsonOf(const tuple::Element& e) {
  if (std::holds_alternative<std::nullptr_t>(e)) return nullptr;
  if (const auto* truth = std::get_if<bool>(&e)) return *truth;
  if (const auto* text = std::get_if<std::string>(&e)) return *text;
  if (const auto* raw = std::get_if<tuple::Bytes>(&e))
    return {{"bytes", absl::BytesToHexString(raw->bytes)}};
  if (const auto* uuid = std::get_if<tuple::Uuid>(&e))
    return {{"uuid", absl::BytesToHexString(std::string(uuid->begin(), uuid->end()))}};
  if (const auto* real = std::get_if<float>(&e))
    return {{"float", absl::StrCat(absl::Hex(std::bit_cast<uint32_t>(*real), absl::kZeroPad8))}};
  if (const auto* real = std::get_if<double>(&e))
    return {{"double", absl::StrCat(absl::Hex(std::bit_cast<uint64_t>(*real), absl::kZeroPad16))}};
  if (const auto* nested = std::get_if<tuple::Nested>(&e)) {
    Json list = Json::array();
    for (const tuple::Element& element : nested->elements) list.push_back(JsonOf(element));
    return list;
  }
  std::string in_parentheses = tuple::ToText({e});
  return {{"int", in_parentheses.substr(1, in_parentheses.size() - 2)}};
}

Json IdsOf(const RecordPage& page) {
  Json ids = Json::array();
  for (const auto& record : page.records) ids.push_back(record.id);
  return ids;
}

// The IDs of each page. `t` may be null.
Json FindPages(const Collection& c, Transaction* t, const Json& s) {
  const Json options = OptionsOf(s);
  IndexQuery query{.values = TupleOf(s[3])};
  if (options.contains("start")) query.start = ElementOf(options["start"]);
  if (options.contains("end")) query.end = ElementOf(options["end"]);
  PageOptions page{.limit = options.value("limit", 100U), .reverse = options.contains("reverse")};
  Json pages;
  do {
    RecordPage found =
        Ok(t ? c.FindIn(*t, Text(s[2]), query, page) : c.Find(Text(s[2]), query, page));
    pages.push_back(IdsOf(found));
    page.page_token = found.next_page_token;
  } while (!page.page_token.empty());
  return pages;
}

bool IsCollectionStep(const std::string& name) {
  return name.starts_with("record") || name.ends_with("_index") || name == "find" ||
         name == "verify";
}

// `t` may be null.
Json CollectionStep(Client* db, Transaction* t, const Json& s) {
  const Collection c(db, Text(s[1]));
  if (s[0] == "records") return IdsOf(Ok(c.Scan()));
  if (s[0] == "find") return FindPages(c, t, s);
  if (s[0] == "verify") {
    CollectionReport report = Ok(s[2] == true ? c.Repair() : c.Verify());
    return {report.records, report.missing, report.stale, report.invalid};
  }
  const std::string name = s[2];
  if (s[0] == "create_index") return Ok(c.CreateIndex(name, {.fields = s[3], .unique = s[4]}));
  if (s[0] == "drop_index") return Ok(c.DropIndex(name));
  if (s[0] == "record_put") return Ok(t ? c.PutIn(*t, name, Text(s[3])) : c.Put(name, Text(s[3])));
  if (s[0] == "record_delete") return Ok(t ? c.DeleteIn(*t, name) : c.Delete(name));
  return Json::parse(Ok(t ? c.GetIn(*t, name) : c.Get(name)).value_or("null"));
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
    if (s[0] == "increment") return Ok(db_->Increment(Text(s[1]), s[2], WriteOf(options))).counter;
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
    if (s[0] == "put_ordered")
      return Ok(db_->PutOrdered(Text(s[1]), Text(s[2]), WriteOf(options))).key;
    if (Text(s[0]).ends_with("ttl")) return TtlStep(s, Text(s[1]));
    if (s[0] == "scan_page") return ScanPage(s, options);
    if (s[0] == "values" || s[0] == "mirrored" || s[0] == "peek") return List(s, Text(s[1]));
    if (s[0] == "pack") return absl::BytesToHexString(Ok(tuple::Pack(TupleOf(s[1]))));
    if (s[0] == "unpack")
      return JsonOf(tuple::Nested{Ok(tuple::Unpack(FromHex(Text(s[1])).value()))});
    if (s[0] == "take_batch") return TakeBatch(s[1], Queue(s[2]), Millis(s[3]));
    if (IsCollectionStep(s[0])) return CollectionStep(db_.get(), nullptr, s);
    return Coordinate(s, Text(s[1]), options);
  }

 private:
  Json Coordinate(const Json& s, const std::string& name, const Json& options) {
    if (s[0] == "watch")
      return (watchers_[name] = db_->Watch({.start = "a", .after = s[2]})) != nullptr;
    if (s[0] == "mirror")
      return (mirrors_[name] = Ok(Mirror::Open(db_.get(), Text(s[2])))) != nullptr;
    if (s[0] == "lease") return (leases_[name] = Ok(db_->Grant({.ttl = kLong})))->id();
    if (s[0] == "revoke") return Ok(leases_.at(name)->Revoke());
    if (s[0] == "release") return Ok(locks_.at(name)->Release());
    if (s[0] == "leader") return Ok(AwaitLeader(db_.get(), name, 0, {})).owner;
    if (s[0] == "barrier")
      return Ok(ArriveAtBarrier(db_.get(), name, s[2], Millis(options.value("wait", 0)), kLong));
    if (s[0] == "push") return Ok(Queue(name).PushWithId(Text(s[2]), Millis(s[3])));
    if (s[0] == "cancel") return Ok(Queue(name).Cancel(Text(s[2])));
    if (s[0] == "item_id") return items_.at(name)->id();
    if (s[0] == "length") {
      QueueLength length = Ok(Queue(name).Length());
      return {length.ready, length.taken, length.delayed};
    }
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

  Json TtlStep(const Json& s, const std::string& key) {
    if (s[0] == "set_ttl") return Ok(db_->SetTtl(key, Millis(s[2]))).existed;
    if (s[0] == "extend_ttl") return Ok(db_->ExtendTtl(key, Millis(s[2]))).existed;
    if (s[0] == "remove_ttl") return Ok(db_->RemoveTtl(key)).existed;
    std::optional<milliseconds> ttl = Ok(db_->Ttl(key));
    if (!ttl) return "missing";
    return ttl == milliseconds::max() ? Json()
                                      : Json(std::chrono::round<std::chrono::hours>(*ttl).count());
  }

  Json ScanPage(const Json& s, const Json& options) {
    ScanOptions scan{.limit = s[2], .reverse = options.contains("reverse")};
    RowPage page = Ok(db_->ScanPage(scan.WithPrefix(Text(s[1])), options.value("page_token", "")));
    Json keys = Json::array();
    for (const auto& [key, value] : page.rows) keys.push_back(key);
    return Json::array({keys, page.next_page_token.empty() ? Json() : Json(page.next_page_token)});
  }

  Json List(const Json& s, const std::string& name) {
    Json list = Json::array();
    if (s[0] == "values") {
      for (const Json& row : ReadRows({"scan", "", ""}, {{"prefix", name}})) list.push_back(row[1]);
    } else if (s[0] == "peek") {
      for (const auto& [id, value] : Ok(Queue(name).Peek(s[2])))
        list.push_back(Json::array({id, value}));
    } else {
      Ok(mirrors_.at(name)->WaitFor(s[2], kLong));
      for (const auto& [key, value] : Ok(mirrors_.at(name)->Items()))
        list.push_back(Json::array({key, value.bytes}));
    }
    return list;
  }

  Json TakeBatch(const Json& names, const WorkQueue& queue, milliseconds wait) {
    Json taken;
    for (auto& item : Ok(queue.TakeBatch(names.size(), {.ttl = kLong, .wait = wait}))) {
      taken.push_back(Json::array({item->value(), item->attempt()}));
      items_[names[taken.size() - 1]] = std::move(item);
    }
    return taken;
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
    WriteOptions write{.ttl = TtlOf(options)};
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
      ScanOptions range{.start = s[1],
                        .end = s[2],
                        .limit = options.value("limit", 0U),
                        .reverse = options.contains("reverse"),
                        .read = ReadOf(options)};
      auto scan = db_->Scan(range.WithPrefix(options.value("prefix", "")));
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
    if (s[0] == "scan")
      reads->push_back(Ok(options.contains("reverse") ? t.ScanReverse(key, Text(s[2]), s[3])
                                                      : t.Scan(key, Text(s[2]), s[3])));
    if (s[0] == "increment_all") reads->push_back(IncrementAll(t, key, s[2]));
    if (s[0] == "delete") t.Delete(key);
    if (s[0] == "append") Ok(t.Append(key, Text(s[2])));
    if (s[0] == "increment")
      Ok(options.contains("ttl") ? t.IncrementWithTtl(key, s[2], TtlOf(options))
                                 : t.Increment(key, s[2]));
    if (s[0] == "set_ttl") Ok(t.SetTtl(key, Millis(s[2])));
    if (s[0] == "extend_ttl") Ok(t.ExtendTtl(key, Millis(s[2])));
    if (s[0] == "remove_ttl") Ok(t.RemoveTtl(key));
    auto created = [this](const std::string& ordered) { ordered_keys_.push_back(ordered); };
    if (s[0] == "put_ordered") Ok(t.PutOrdered(key, Text(s[2]), created, TtlOf(options)));
    Json read = IsCollectionStep(s[0]) ? CollectionStep(db_.get(), &t, s) : Json();
    if (!read.is_null()) reads->push_back(read);
    if (s[0] == "push") Ok(Queue(key).PushIn(t, Text(s[2]), Millis(s[3])));
    if (s[0] == "done") Ok(items_.at(key)->DoneIn(t));
    if (s[0] != "put") return;
    Ok(options.contains("ttl") ? t.PutWithTtl(key, Text(s[2]), Millis(options["ttl"]))
                               : t.PutWithLease(key, Text(s[2]), LeaseOf(options)));
  }

  Json Transact(const Json& steps, const Json& options) {
    Json result;
    ordered_keys_.clear();
    Ok(db_->Transact([&](Transaction& t) {
      result = Json::array();
      for (const Json& step : steps) TransactionStep(t, step, &result);
      if (!options.contains("timestamp")) return absl::OkStatus();
      return t.OnCommit([&](uint64_t timestamp) { result = timestamp; });
    }));
    return options.contains("ordered_key") ? Json(ordered_keys_.at(options["ordered_key"]))
                                           : result;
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
  std::map<std::string, std::unique_ptr<Mirror>> mirrors_;
  std::vector<std::string> ordered_keys_;  // of the last transaction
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
