#include "client/lib/collection/read_current.h"

#include <algorithm>

#include "client/lib/kv/transaction_keys.h"

namespace kvd::collection {
namespace {

// Groups have separate clocks, so the timestamp of one read may precede acknowledged writes in
// another group. The first pass therefore reads everything at the present.
class CurrentReader {
 public:
  using Body = std::function<absl::Status(Transaction&)>;

  explicit CurrentReader(Client* client) : client_(client) {}

  absl::Status Run(const Body& body) {
    absl::Status first = Pass(body);
    if (scanned_at_ == 0 || read_failed_) return first;
    options_ = {.consistency = Consistency::kSnapshot, .timestamp = std::max(scanned_at_, newest_)};
    return first.ok() && WasConsistent() ? first : Pass(body);
  }

 private:
  using Values = std::vector<std::optional<Value>>;
  using StoredRows = client::TransactionKeys::StoredRows;

  static uint64_t VersionOf(const std::optional<Value>& value) {
    return value ? value->version : 0;
  }

  absl::Status Pass(const Body& body) {
    client::TransactionKeys view([this](const auto& keys) { return Read(keys); },
                                 [this](const ScanOptions& scan) { return Scan(scan); },
                                 /*read_lifetime=*/nullptr);
    absl::Status status = body(view);
    read_failed_ = !view.failure().ok();
    return status;
  }

  absl::StatusOr<Values> Read(const std::vector<std::string>& keys) {
    auto values = client_->MultiGet(keys, options_);
    if (!values.ok()) return values;
    for (const std::optional<Value>& value : *values) {
      newest_ = std::max(newest_, VersionOf(value));
      any_missing_ |= !value;
    }
    if (scanned_at_ != 0) {
      ++late_reads_;
    } else {
      early_keys_ = keys;
      early_values_ = *values;
    }
    return values;
  }

  absl::StatusOr<StoredRows> Scan(ScanOptions scan) {
    scan.read = options_;
    StoredRows stored;
    auto scanner = client_->Scan(scan);
    while (scanner->Next()) stored.rows.emplace_back(scanner->key(), scanner->value().bytes);
    if (!scanner->status().ok()) return scanner->status();
    stored.timestamp = scanned_at_ = scanner->timestamp();
    return stored;
  }

  // Whether all keys had the same values at the scan's timestamp. A missing key has no version that
  // could show it.
  bool WasConsistent() const {
    if (newest_ > scanned_at_ || any_missing_ || late_reads_ > 1) return false;
    if (early_keys_.empty()) return true;
    auto again = client_->MultiGet(early_keys_, options_);
    return again.ok() && std::ranges::equal(*again, early_values_, {}, VersionOf, VersionOf);
  }

  Client* const client_;
  ReadOptions options_;
  uint64_t scanned_at_ = 0;
  uint64_t newest_ = 0;  // of the versions that were read
  bool any_missing_ = false;
  bool read_failed_ = false;
  std::vector<std::string> early_keys_;  // read before the scan
  Values early_values_;
  int late_reads_ = 0;  // requests after the scan
};

}  // namespace

absl::Status ReadCurrent(Client* client, const std::function<absl::Status(Transaction&)>& body) {
  return CurrentReader(client).Run(body);
}

}  // namespace kvd::collection
