#include "mapreduce/runner/passing_map.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "mapreduce/runner/faults.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::jobs {
namespace {

using mapreduce::Emitter;
using mapreduce::Record;

// Of what is kept back; a batch of records is 256 KiB.
constexpr size_t kKeptBytesMax = 32 << 20;
// They are told in one message, and logged in one entry.
constexpr size_t kSkippedKeyBytesMax = 4 << 20;

}  // namespace

PassingMap::Kept::Kept(const std::optional<mapreduce::AggregatorSpec>& aggregator) {
  if (aggregator) aggregator_.emplace(*aggregator);
}

void PassingMap::Kept::Begin(Emitter* out) {
  out_ = out;
  gave_ = false;
  bytes_.clear();
  pairs_.clear();
  counts_.clear();
}

absl::Status PassingMap::Kept::Add(std::string_view key, std::string_view value, const Pair& pair) {
  bytes_.append(key).append(value);
  pairs_.push_back(pair);
  if (bytes_.size() <= kKeptBytesMax) return absl::OkStatus();
  gave_ = true;
  return Give();
}

// The output would keep an error for ever.
absl::Status PassingMap::Kept::Emit(std::string_view key, std::string_view value) {
  if (aggregator_) {
    mapreduce::AggregateState state;
    aggregator_->Init(&state);
    absl::Status fits = aggregator_->Add(&state, value);
    aggregator_->Destroy(&state);
    if (!fits.ok()) return fits;
  }
  return Add(key, value, {key.size(), value.size(), 0, false});
}

absl::Status PassingMap::Kept::EmitNumber(std::string_view key, int64_t value) {
  return Add(key, "", {key.size(), 0, value, true});
}

void PassingMap::Kept::Count(std::string_view counter, int64_t delta) {
  counts_.emplace_back(counter, delta);
}

absl::Status PassingMap::Kept::Give() {
  absl::Status status;
  std::string_view rest = bytes_;
  for (const Pair& pair : pairs_) {
    std::string_view key = rest.substr(0, pair.key_bytes);
    std::string_view value = rest.substr(pair.key_bytes, pair.value_bytes);
    rest.remove_prefix(pair.key_bytes + pair.value_bytes);
    status = pair.is_number ? out_->EmitNumber(key, pair.number) : out_->Emit(key, value);
    if (!status.ok()) break;
  }
  for (const auto& [counter, delta] : counts_) out_->Count(counter, delta);
  bytes_.clear();
  pairs_.clear();
  counts_.clear();
  return status;
}

bool PassingMap::Suits(const JobCode& code) {
  const Code& map = code.spec().map;
  bool forgets = map.kind == CodeKind::kBuiltin ||
                 (map.IsScript() && map.text.find("map_finish") == std::string::npos);
  return forgets && code.spec().version_2 && code.limits().bad_records > 0;
}

absl::StatusOr<std::unique_ptr<PassingMap>> PassingMap::Create(const JobCode* code) {
  auto function = code->Map();
  if (!function.ok()) return function.status();
  return std::unique_ptr<PassingMap>(new PassingMap(code, *std::move(function)));
}

absl::StatusOr<std::unique_ptr<mapreduce::MapFunction>> PassingMap::Make(const JobCode* code) {
  auto made = Create(code);
  if (!made.ok()) return made.status();
  return *std::move(made);
}

PassingMap::PassingMap(const JobCode* code, std::unique_ptr<mapreduce::MapFunction> function)
    : code_(code), function_(std::move(function)), kept_(code->aggregator()) {}

absl::Status PassingMap::Map(std::span<const Record> batch, Emitter* out) {
  // Where a batch ends may matter to a script: it gets what a task that knows the bad records gets.
  if (code_->map_is_guest()) return MapAll({batch.begin(), batch.end()}, out);
  for (const Record& record : batch) {
    absl::Status status = MapOne(record, out);
    if (!status.ok()) return status;
  }
  return absl::OkStatus();
}

absl::Status PassingMap::MapOne(const Record& record, Emitter* out) {
  kept_.Begin(out);
  absl::Status status = function_->Map({&record, 1}, &kept_);
  if (status.ok()) return kept_.Give();
  auto bad = mapreduce::BadRecordOf(status);
  return bad && !kept_.gave() ? Skip(*std::move(bad)) : status;
}

absl::Status PassingMap::MapAll(std::vector<Record> records, Emitter* out) {
  while (!records.empty()) {
    kept_.Begin(out);
    absl::Status status = function_->Map(records, &kept_);
    if (status.ok()) return kept_.Give();
    if (BlamesNobody(status)) status = FindFault(*code_, status, records);
    auto bad = mapreduce::BadRecordOf(status);
    auto at = std::find_if(records.begin(), records.end(),
                           [&bad](const Record& record) { return bad && record.key == bad->key; });
    if (at == records.end() || kept_.gave()) return status;
    // A record that is not bad again, alone, is for the coordinator to decide on.
    absl::Status restarted = Restart();
    if (!restarted.ok()) return restarted;
    kept_.Begin(out);
    absl::Status again = function_->Map({&*at, 1}, &kept_);
    if (again.ok()) return status;
    if (!mapreduce::BadRecordOf(again) && !BlamesNobody(again)) return again;
    restarted = Restart();
    if (!restarted.ok()) return restarted;
    status = Skip(*std::move(bad));
    if (!status.ok()) return status;
    records.erase(at);
  }
  return absl::OkStatus();
}

absl::Status PassingMap::Restart() {
  function_.reset();
  auto function = code_->Map();
  if (!function.ok()) return function.status();
  function_ = *std::move(function);
  return absl::OkStatus();
}

absl::Status PassingMap::Skip(mapreduce::BadRecordPayload bad) {
  uint64_t most = code_->limits().bad_records;
  if (skipped_.size() >= most) {
    return absl::ResourceExhaustedError(
        absl::StrCat(skipped_.size() + 1, " bad records, the limit is ", most,
                     "; the last of them: ", Printable(bad.key), ": ", bad.reason));
  }
  key_bytes_ += bad.key.size();
  if (key_bytes_ > kSkippedKeyBytesMax) {
    return absl::ResourceExhaustedError(
        absl::StrCat("the keys of ", skipped_.size() + 1, " bad records have more than ",
                     kSkippedKeyBytesMax, " B, the limit per task"));
  }
  if (skipped_.size() >= kBadRecordsListed) bad.reason.clear();
  skipped_.push_back({std::move(bad.key), std::move(bad.reason)});
  return absl::OkStatus();
}

}  // namespace kvd::jobs
