#include "server/request/dispatch/scan_page.h"

#include <algorithm>
#include <utility>

#include "proto/foundation/base/budget.h"
#include "proto/foundation/base/limits.h"
#include "proto/foundation/runtime/attempt.h"
#include "server/request/etcd/etcd_lease_note.h"
#include "server/storage/mvcc/saved_version.h"

namespace kvd::service {
namespace {

// A count sends no bytes, so a page is bounded in rows too.
uint64_t PageRowsMax() { return Budget<uint64_t>(10'000, 32); }
// Dead versions cost time as well, and large ones more: a page reads about 12 MiB at most.
uint64_t ExaminedMax() { return Budget<uint64_t>(50'000, 128); }
constexpr uint64_t kExaminedUnitBytes = 256;
// By default gRPC clients refuse messages above 4 MiB. A page takes less than 4 KiB beside its
// rows, and a row less than kRowBytes beside its key and value.
constexpr size_t kUsualMessageBytesMax = (4 << 20) - (4 << 10);
constexpr size_t kRowBytes = 48;

// The range behind the last row found. If it has many dead versions and no live key, it is added to
// the source's empty ranges, so that later scans skip it.
class Barren {
 public:
  Barren(const ScanSource& source, const KeyRange& range, bool reverse)
      : source_(source),
        learns_(source.empty != nullptr && source.newest),
        reverse_(reverse),
        range_(range) {}

  void NoteCost() { costs_ = true; }
  // No live key was found up to `bound`, which is not included (reverse: it is); null: to the end.
  void End(const std::string* bound) {
    if (!std::exchange(costs_, false) || !learns_ || Attempt::HasMissed()) return;
    KeyRange barren = range_;
    if (bound != nullptr) (reverse_ ? barren.start : barren.end) = *bound;
    source_.empty->Add(std::move(barren), source_.at);
  }
  void EndAtRow(const std::string& key) {
    if (!learns_) return;
    std::string& last = reverse_ ? range_.end : range_.start;
    if (costs_) {
      std::string behind = key + '\0';
      End(reverse_ ? &behind : &key);
    }
    last = key;
    if (!reverse_) last += '\0';
  }

 private:
  const ScanSource& source_;
  const bool learns_;
  const bool reverse_;
  KeyRange range_;
  bool costs_ = false;
};

class PageFiller {
 public:
  PageFiller(const v1::ScanRequest& request, const KeyRange& range, const ScanSource& source,
             v1::ScanResponse* page)
      : request_(request),
        source_(source),
        page_(page),
        page_bytes_(request.page_bytes() == 0 ? kScanPageBytesDefault : request.page_bytes()),
        left_(range),
        barren_(source, range, request.reverse()) {}

  absl::Status Fill() {
    while (!full_) {
      storage::EmptyRanges::Part part = TakePart();
      if (part.skipped) barren_.NoteCost();
      if (!part.range) {
        barren_.End(nullptr);
        break;
      }
      absl::Status read = Read(*std::move(part.range));
      page_->set_count(rows_);
      if (!read.ok()) return read;
    }
    page_->set_done(!more_);
    return absl::OkStatus();
  }

 private:
  storage::EmptyRanges::Part TakePart() {
    if (source_.empty == nullptr) return {std::exchange(left_, std::nullopt), false};
    return source_.empty->TakePart(&left_, source_.at, request_.reverse());
  }

  absl::Status Read(KeyRange part) {
    storage::ScanOptions options;
    options.range = std::move(part);
    options.at = source_.at;
    options.reverse = request_.reverse();
    options.saved = request_.discarded();
    options.examined_unit_bytes = kExaminedUnitBytes;
    auto take = [this](const std::string& key, Timestamp timestamp, const storage::Version& v) {
      return Take(key, timestamp, v);
    };
    // Read in steps to find empty ranges: a step without a row has passed enough dead versions to
    // be worth remembering. A reverse scan seeks each key, so its steps are a tenth as long.
    bool steps = source_.empty != nullptr && (request_.limit() != 0 || left_.has_value());
    uint64_t step = steps ? source_.empty->worth() : 0;
    if (request_.reverse()) step = step / 10 + 1;
    std::string& next = request_.reverse() ? options.range.end : options.range.start;
    while (true) {
      options.examined_max = steps ? std::min(step, ExaminedMax() - examined_) : ExaminedMax();
      uint64_t rows = rows_;
      auto scanned = source_.reader.Scan(options, take);
      if (!scanned.ok()) return scanned.status();
      examined_ += options.examined_max;
      if (full_) return absl::OkStatus();
      bool ended = !scanned->has_value();
      if (ended && !left_) return absl::OkStatus();
      if (ended) {
        next = request_.reverse() ? left_->end : left_->start;
      } else {
        if (rows == rows_) barren_.NoteCost();
        next = StartAt(**scanned);
      }
      if (examined_ >= ExaminedMax()) {
        barren_.End(&next);
        Resume(next);
        return absl::OkStatus();
      }
      if (ended) return absl::OkStatus();
      step *= 2;
    }
  }

  bool Take(const std::string& key, Timestamp timestamp, const storage::Version& version) {
    barren_.EndAtRow(key);
    size_t value_bytes = request_.keys_only() ? 0 : version.value.size();
    size_t row_bytes = key.size() + value_bytes + kRowBytes;
    bool fits =
        rows_ == 0 || request_.count_only() || message_bytes_ + row_bytes <= kUsualMessageBytesMax;
    if (!fits || bytes_ >= page_bytes_ || examined_bytes_ >= kScanPageBytesMax ||
        rows_ == PageRowsMax()) {
      Resume(StartAt(key));
      return false;
    }
    ++rows_;
    examined_bytes_ += version.value.size();
    if (!request_.count_only()) {
      auto* out = page_->add_rows();
      out->set_key(key);
      ToVersion(timestamp, version, request_.keys_only(), out->mutable_version());
      if (request_.own_keys() && source_.etcd != nullptr)
        NoteEtcdLease(*source_.etcd, version, out->mutable_version());
      if (request_.discarded() && out->version().has_etcd_lease())
        out->mutable_version()->mutable_etcd_lease()->set_ttl_s(
            static_cast<int64_t>(storage::SavedLeaseTtl(version)));
      bytes_ += key.size() + value_bytes + 16;
      message_bytes_ += row_bytes;
    }
    full_ = rows_ == request_.limit();
    return !full_;
  }

  // The bound at which a scan goes on with `key`: its start, or in reverse its exclusive end.
  std::string StartAt(const std::string& key) const {
    return request_.reverse() ? key + '\0' : key;
  }

  void Resume(std::string bound) {
    full_ = more_ = true;
    page_->set_resume_key(std::move(bound));
  }

  const v1::ScanRequest& request_;
  const ScanSource& source_;
  v1::ScanResponse* const page_;
  const size_t page_bytes_;
  std::optional<KeyRange> left_;
  Barren barren_;
  bool full_ = false;
  bool more_ = false;
  uint64_t rows_ = 0;
  uint64_t examined_ = 0;  // versions, at most
  size_t bytes_ = 0;
  size_t message_bytes_ = 0;
  size_t examined_bytes_ = 0;  // checked, whether or not they are sent
};

}  // namespace

absl::Status FillPage(const v1::ScanRequest& request, const KeyRange& range,
                      const ScanSource& source, v1::ScanResponse* page) {
  return PageFiller(request, range, source, page).Fill();
}

}  // namespace kvd::service
