#include "server/recipes/base/transaction.h"

#include <algorithm>
#include <limits>

#include "absl/container/flat_hash_set.h"

namespace kvd::served {
namespace {

void SetVersion(const std::string& key, uint64_t version, v1::Condition* condition) {
  condition->set_key(key);
  version == 0 ? condition->set_absent(true) : condition->set_version_equals(version);
}

// Removes all but the first occurrence of each key.
void RemoveRepeated(std::vector<const ReadCache::Key*>* keys) {
  absl::flat_hash_set<const ReadCache::Key*> seen(keys->size());
  std::erase_if(*keys, [&seen](const ReadCache::Key* key) { return !seen.insert(key).second; });
}

}  // namespace

Transaction::Value Transaction::ValueOf(const std::string& key, Validation validation) {
  if (auto written = writes_.find(key); written != writes_.end()) {
    auto& [operation, version] = written->second;
    version.set_value(operation.put().value());
    return operation.has_put() ? &version : nullptr;
  }
  const ReadCache::Key& stored = reads_.Find(key);
  if (validation == Validation::kValidated) keys_.push_back(&stored);
  return stored.second.version ? &*stored.second.version : nullptr;
}

absl::StatusOr<Transaction::Value> Transaction::Get(const std::string& key, Validation validation) {
  auto fetched = writes_.contains(key) ? size_t{1} : reads_.Fetch({&key, 1}, 1, 0);
  if (!fetched.ok()) return fetched.status();
  return ValueOf(key, validation);
}

absl::StatusOr<std::vector<Transaction::Value>> Transaction::MultiGet(
    absl::Span<const std::string> keys, Validation validation) {
  return MultiGetSome(keys, keys.size(), validation);
}

absl::StatusOr<std::vector<Transaction::Value>> Transaction::MultiGetSome(
    absl::Span<const std::string> keys, size_t keys_min, Validation validation) {
  auto count = reads_.Fetch(keys, keys_min, kResponseBytesTarget);
  if (!count.ok()) return count.status();
  std::vector<Value> values;
  values.reserve(*count);
  for (size_t bytes = 0; values.size() < *count;) {
    const std::string& key = keys[values.size()];
    const std::optional<v1::Version>& stored = reads_.Find(key).second.version;
    bytes += stored ? stored->value().size() : 0;
    if (bytes > kResponseBytesTarget && values.size() >= keys_min) break;
    values.push_back(ValueOf(key, validation));
  }
  return values;
}

absl::StatusOr<const ScanResult*> Transaction::Scan(const ScanSpec& spec, Validation validation) {
  auto result = reads_.Scan(spec);
  if (result.ok() && validation == Validation::kValidated) scans_.emplace_back(spec, *result);
  return result;
}

absl::Status Transaction::ReadAt(uint64_t timestamp) {
  if (reads_.snapshot() == timestamp) return absl::OkStatus();
  wanted_snapshot_ = timestamp;
  return PendingStatus();
}

void Transaction::Require(const std::string& key, uint64_t version) {
  SetVersion(key, version, &required_.emplace_back());
}

v1::BatchOperation* Transaction::Write(const std::string& key) {
  v1::BatchOperation& operation = writes_[key].operation;
  operation.clear_operation();
  operation.set_key(key);
  return &operation;
}

v1::BatchOperation::Put* Transaction::Put(const std::string& key, std::string value) {
  v1::BatchOperation::Put* put = Write(key)->mutable_put();
  put->set_value(std::move(value));
  return put;
}

absl::Status Transaction::Serialize(const std::string& key) {
  serialized_ = true;
  blocked_ = !acquire_(key);
  return blocked_ ? PendingStatus() : absl::OkStatus();
}

std::pair<uint64_t, uint64_t> Transaction::ReadTimestamps() const {
  uint64_t lowest = std::numeric_limits<uint64_t>::max(), highest = 0;
  auto note = [&](uint64_t at) {
    lowest = std::min(lowest, at);
    highest = std::max(highest, at);
  };
  for (const ReadCache::Key* key : keys_) note(key->second.read_at);
  for (const auto& [spec, scan] : scans_) {
    for (const auto& [range, at] : scan->parts) note(at);
  }
  return {std::min(lowest, highest), highest};
}

// A missing key, and a range, have no version that could show a later deletion.
bool Transaction::IsAtomic() const {
  const uint64_t lowest = ReadTimestamps().first;
  for (const ReadCache::Key* key : keys_) {
    const auto& [version, read_at] = key->second;
    if (read_at != lowest && (!version || version->version() > lowest)) return false;
  }
  return std::ranges::all_of(scans_, [lowest](const auto& scan) {
    return std::ranges::all_of(scan.second->parts,
                               [lowest](const auto& part) { return part.second == lowest; });
  });
}

void Transaction::MoveTo(const std::string& primary, v1::BatchRequest* batch) {
  auto& conditions = *batch->mutable_conditions();
  RemoveRepeated(&keys_);
  for (const ReadCache::Key* key : keys_) {
    const std::optional<v1::Version>& version = key->second.version;
    SetVersion(key->first, version ? version->version() : 0, conditions.Add());
  }
  for (v1::Condition& condition : required_) conditions.Add(std::move(condition));
  for (const auto& [spec, scan] : scans_) {
    for (const auto& [range, at] : scan->parts) {
      v1::Condition* condition = conditions.Add();
      condition->set_key(range.start);
      condition->mutable_unchanged()->set_end(range.end);
      condition->mutable_unchanged()->set_since(at);
    }
  }
  for (auto& [key, written] : writes_)
    batch->mutable_operations()->Add(std::move(written.operation));
  if (primary.empty()) return;
  auto found = std::ranges::find(conditions, primary, &v1::Condition::key);
  const auto position = static_cast<int>(found - conditions.begin());
  if (position == conditions.size()) SetVersion(primary, 0, conditions.Add());
  conditions.SwapElements(0, position);
}

void Transaction::Export(v1::BatchRequest* batch) {
  MoveTo("", batch);
  keys_.clear();
  scans_.clear();
  required_.clear();
  writes_.clear();
}

void Transaction::MoveTo(v1::TransactionPlan* plan) {
  auto add_row = [](const std::string& key, const v1::Version& version, v1::PlannedRead* read) {
    v1::PlannedRead::Row* row = read->add_rows();
    row->set_key(key);
    row->set_value(version.value());
  };
  RemoveRepeated(&keys_);
  for (const ReadCache::Key* key : keys_) {
    v1::PlannedRead* read = plan->add_reads();
    read->set_key(key->first);
    if (key->second.version) add_row(key->first, *key->second.version, read);
  }
  for (const auto& [spec, scan] : scans_) {
    if (spec.start >= spec.end) continue;
    v1::PlannedRead* read = plan->add_reads();
    read->set_key(spec.start);
    read->set_end(spec.end);
    read->set_limit(spec.limit);
    read->set_reverse(spec.reverse);
    for (const v1::ScanResponse::Row& row : scan->rows) add_row(row.key(), row.version(), read);
  }
  for (auto& [key, written] : writes_) *plan->add_writes() = std::move(written.operation);
}

}  // namespace kvd::served
