#include "server/cluster/jobs/table_reader.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/limits.h"
#include "proto/types/error.h"
#include "proto/types/own_keys.h"
#include "server/request/protocol/paged_scan.h"

namespace kvd::node {
namespace {

// The store's shard map learns of a move a moment after the groups.
constexpr Duration kRedirectPause = milliseconds(20);
constexpr int kRedirectsMax = 100;

// One request at a time: for each range its own descriptors, then the one that it inherits. Last
// come the types whose keys lie outside these scans.
class TablePartsReader : public std::enable_shared_from_this<TablePartsReader> {
 public:
  using Done = std::function<void(absl::StatusOr<std::vector<TablePart>>)>;

  TablePartsReader(Loop* loop, ExecuteRequest execute, TableRead read, Done done)
      : loop_(loop), execute_(std::move(execute)), read_(std::move(read)), done_(std::move(done)) {}

  void ReadRange() {
    if (next_range_ == read_.ranges.size()) return FindMissingTypes();
    const KeyRange& range = read_.ranges[next_range_++];
    Scan(DescriptorKeys(range), /*last_only=*/false,
         [this, key = DescriptorKey(range.start).substr(0, kKeyBytesMax)] { ReadInherited(key); });
  }

 private:
  // The last descriptor up to `key` either is the inherited one, or shares it with `key`.
  void ReadInherited(const std::string& key) {
    if (IsDetailKey(key)) return ReadInherited(key.substr(0, key.size() - 1));
    if (rows_.contains(key)) return ReadRange();
    Scan({DescriptorKey(""), key + '\0'}, /*last_only=*/true, [this, key] {
      if (last_key_.empty() || (key.starts_with(last_key_) && !IsDetailKey(last_key_)))
        return ReadRange();
      auto common = std::mismatch(key.begin(), key.end(), last_key_.begin(), last_key_.end());
      ReadInherited({key.begin(), common.first});
    });
  }

  void FindMissingTypes() {
    for (const auto& [prefix, descriptor] : DecodeCatalog(rows_)) {
      std::string key = TypesKey(prefix);
      bool used = false;
      bool scanned = rows_.contains(key) || key.size() > kKeyBytesMax;
      for (const KeyRange& range : read_.ranges) {
        used = used || range.Overlaps(PrefixRange(prefix));
        scanned = scanned || DescriptorKeys(range).Contains(key);
      }
      if (used && !scanned) missing_types_.push_back(std::move(key));
    }
    ReadMissingTypes();
  }

  void ReadMissingTypes() {
    if (missing_types_.empty()) return ReadMarkers();
    std::string key = std::move(missing_types_.back());
    missing_types_.pop_back();
    Scan({key, key + '\0'}, /*last_only=*/false, [this] { ReadMissingTypes(); });
  }

  void ReadMarkers() {
    if (next_marker_ == read_.markers.size()) return Split();
    const std::string& key = read_.markers[next_marker_++];
    v1::ScanRequest request = RequestFor({key, key + '\0'});
    request.set_limit(1);
    request.set_keys_only(true);
    Send(request, [this] {
      if (!last_key_.empty()) rows_.try_emplace(DescriptorKey(last_key_), EncodeDescriptor({}));
      ReadMarkers();
    });
  }

  void Split() {
    TableCatalog catalog = DecodeCatalog(rows_);
    for (const KeyRange& range : read_.ranges) {
      for (TablePart& part : SplitByTable(catalog, range)) parts_.push_back(std::move(part));
    }
    bool probes = read_.probe == TableRead::Probe::kAlways ||
                  (read_.probe == TableRead::Probe::kIfSeveralLayouts && HasSeveralLayouts(parts_));
    Probe(probes ? 0 : parts_.size());
  }

  void Probe(size_t part) {
    if (part == parts_.size())
      return loop_->Post([self = shared_from_this()] { self->done_(std::move(self->parts_)); });
    const KeyRange& range = parts_[part].range;
    v1::ScanRequest request = RequestFor({range.start, ClientsEnd(range.end)});
    request.set_limit(1);
    request.set_keys_only(true);
    Send(request, [this, part] {
      parts_[part].has_rows = !last_key_.empty();
      Probe(part + 1);
    });
  }

  void Scan(const KeyRange& keys, bool last_only, const std::function<void()>& next) {
    v1::ScanRequest request = RequestFor(keys);
    request.set_reverse(last_only);
    request.set_limit(last_only ? 1 : 0);
    Send(request, next);
  }

  v1::ScanRequest RequestFor(const KeyRange& range) const {
    v1::ScanRequest request;
    request.mutable_range()->set_start(range.start);
    request.mutable_range()->set_end(range.end);
    if (!read_.at) return request;
    request.mutable_read()->set_consistency(v1::ReadOptions::SNAPSHOT);
    request.mutable_read()->set_timestamp(read_.at.value());
    return request;
  }

  void Send(const v1::ScanRequest& request, const std::function<void()>& next) {
    last_key_.clear();
    if (KeyRange{request.range().start(), request.range().end()}.Empty()) return next();
    auto self = shared_from_this();
    auto execute = [self](RequestItem item, const std::function<void(ResponseItem)>& done) {
      // Posted, because a response may come at once and there may be thousands of requests.
      self->execute_(std::move(item), Posted(self->loop_, done));
    };
    auto visit = [self, keys_only = request.keys_only()](const v1::ScanResponse& page) {
      for (const auto& row : page.rows()) {
        self->last_key_ = row.key();
        if (!keys_only) self->rows_[row.key()] = row.version().value();
      }
    };
    service::ScanPages(execute, request, visit,
                       std::bind_front(&TablePartsReader::OnScanned, self, request, next));
  }

  void OnScanned(const v1::ScanRequest& request, const std::function<void()>& next,
                 const absl::Status& status) {
    if (status.ok()) return next();
    if (absl::IsOutOfRange(status)) return done_(status);
    if (ReasonOf(status) != ErrorReason::kShardMoved || redirects_++ >= kRedirectsMax) {
      return done_(absl::UnavailableError(
          absl::StrCat("the table descriptors cannot be read: ", status.message())));
    }
    timer_ = loop_->After(kRedirectPause, [self = shared_from_this(), request, next] {
      self->timer_.reset();
      self->Send(request, next);
    });
  }

  Loop* const loop_;
  const ExecuteRequest execute_;
  const TableRead read_;
  const Done done_;
  size_t next_range_ = 0;
  size_t next_marker_ = 0;
  int redirects_ = 0;
  std::unique_ptr<Timer> timer_;
  std::string last_key_;  // of the last scan; empty: it had no rows
  DescriptorRows rows_;
  std::vector<std::string> missing_types_;  // keys that are still to be read
  std::vector<TablePart> parts_;
};

}  // namespace

void ReadTableParts(Loop* loop, ExecuteRequest execute, TableRead read,
                    std::function<void(absl::StatusOr<std::vector<TablePart>>)> done) {
  std::make_shared<TablePartsReader>(loop, std::move(execute), std::move(read), std::move(done))
      ->ReadRange();
}

}  // namespace kvd::node
