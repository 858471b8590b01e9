#include "client/tools/backup/copy_rows.h"

#include <algorithm>
#include <thread>

#include "client/tools/backup/directory/partial_backup.h"
#include "client/tools/backup/source.h"
#include "kvd/v1/kv.grpc.pb.h"
#include "proto/archive/row_hash.h"
#include "proto/archive/segment_writer.h"
#include "proto/foundation/base/budget.h"
#include "proto/foundation/base/limits.h"
#include "proto/foundation/runtime/durable_file.h"
#include "proto/foundation/runtime/random_id.h"

namespace kvd::backup {
namespace {

size_t StreamsMax() { return Budget(size_t{8}, 2); }
// The streams share a link, which must carry a page of each one within the timeout of a call.
uint64_t AllPagesBytes() { return Budget(uint64_t{1} << 20, StreamsMax() * kScanPageBytesMin); }
// An interruption repeats about this much work of each stream.
constexpr std::chrono::seconds kSegmentDuration(2);
uint64_t SegmentBytesMax() { return Budget(uint64_t{256} << 20, 256 << 10); }
// The memory in which changes are sorted.
uint64_t SortedRunBytesMax() { return Budget(uint64_t{64} << 20, 64 << 10); }

// A segment in progress, and the totals of its rows.
struct OpenSegment {
  OpenSegment(const Link& link, bool encrypted)
      : writer(link.archive.objects, {link.chain, link.timestamp, RandomId(), encrypted,
                                      /*local=*/true}) {}

  // Writes the rows as one frame.
  absl::Status Add(const Rows& frame) {
    absl::Status intact = CheckValues(frame);
    if (!intact.ok() || frame.rows().empty()) return intact;
    for (const Row& row : frame.rows()) {
      AddRowHash(HashOf(row), &hash);
      etcd_leases = etcd_leases || row.version().has_etcd_lease();
    }
    const std::string serialized = frame.SerializeAsString();
    bytes += serialized.size();
    return AsFileError(writer.Add(serialized));
  }

  SegmentWriter writer;
  Hash hash;
  uint64_t bytes = 0;  // uncompressed
  bool etcd_leases = false;
};

class RowCopy {
 public:
  RowCopy(client::AnyStore* stores, const CreateOptions& options,
          const std::function<void()>& renew_pin, Link* link)
      : stores_(stores),
        options_(options),
        renew_pin_(renew_pin),
        plan_(link->manifest),
        next_(plan_.unread().begin()),
        link_(link) {}

  absl::Status Run() {
    if (plan_.after() != 0) status_.Update(CopyChanges());
    std::vector<std::thread> streams(Streams());
    for (std::thread& stream : streams) stream = std::thread([this] { CopyParts(); });
    for (std::thread& stream : streams) stream.join();
    // After a failure of the cluster, the next run keeps the finished segments.
    if (!status_.ok()) SaveProgress(*link_).IgnoreError();
    return status_;
  }

 private:
  using Clock = std::chrono::steady_clock;
  using Parts = google::protobuf::Map<uint32_t, v1::KeyRange>;

  size_t Streams() const { return std::min(plan_.unread().size(), StreamsMax()); }

  void CopyParts() {
    for (absl::Status copied;;) {
      Parts::const_iterator part;
      {
        MutexLock lock(&mutex_);
        status_.Update(copied);
        if (!status_.ok() || next_ == plan_.unread().end()) return;
        part = next_++;
      }
      copied = CopyPart(part->first, {part->second.start(), part->second.end()});
    }
  }

  absl::Status CopyPart(uint32_t number, const KeyRange& range) {
    client::AnyStore leader = options_.connect(LeaderFirst(range.start));
    std::optional<OpenSegment> segment;
    std::string start = range.start;
    Clock::time_point due;
    auto take = [&](const Rows& rows, const auto& resume) {
      if (!segment) {
        segment.emplace(*link_, IsEncrypted(plan_));
        due = Clock::now() + kSegmentDuration;
      }
      absl::Status status = NotePage(rows);
      if (status.ok()) status = segment->Add(rows);
      if (!status.ok() || (resume && Clock::now() < due && segment->bytes < SegmentBytesMax()))
        return status;
      const std::string end = resume.value_or(range.end);
      status = Finish(&*segment, {std::exchange(start, end), end}, [&](Manifest* manifest) {
        if (resume) return manifest->mutable_unread()->at(number).set_start(*resume);
        manifest->mutable_unread()->erase(number);
      });
      segment.reset();
      return status;
    };
    return FetchKeys(&leader, plan_, range, take, AllPagesBytes() / Streams());
  }

  // A watch delivers the changes by timestamp. Each run of them is sorted into one segment.
  absl::Status CopyChanges() {
    constexpr uint64_t kRowOverheadBytes = 256;
    Rows run;
    uint64_t bytes = 0;
    std::string position = plan_.resume();
    Clock::time_point due = Clock::now() + kSegmentDuration;
    absl::Status fetched = FetchChanges(stores_, plan_, [&](const Rows& rows, const auto& resume) {
      run.MergeFrom(rows);
      bytes += rows.ByteSizeLong() + kRowOverheadBytes * static_cast<uint64_t>(rows.rows_size());
      position = *resume;
      absl::Status status = NotePage(rows);
      if (!status.ok() || (Clock::now() < due && bytes < SortedRunBytesMax())) return status;
      bytes = 0;
      status = WriteSorted(std::exchange(run, {}), position);
      due = Clock::now() + kSegmentDuration;
      return status;
    });
    return fetched.ok() ? WriteSorted(std::move(run), position) : fetched;
  }

  // `position` is the watch's token after the changes.
  absl::Status WriteSorted(Rows changes, const std::string& position) {
    auto& rows = *changes.mutable_rows();
    std::stable_sort(rows.pointer_begin(), rows.pointer_end(),
                     [](const Row* a, const Row* b) { return a->key() < b->key(); });
    const KeyRange keys =
        rows.empty() ? KeyRange() : KeyRange{rows[0].key(), rows.rbegin()->key() + '\0'};
    OpenSegment segment(*link_, IsEncrypted(plan_));
    for (auto row = rows.begin(); row != rows.end();) {
      Rows frame;
      for (size_t bytes = 0; row != rows.end() && bytes < FrameBytes(); ++row) {
        bytes += row->ByteSizeLong();
        frame.add_rows()->Swap(&*row);
      }
      if (absl::Status added = segment.Add(frame); !added.ok()) return added;
    }
    return Finish(&segment, keys,
                  [&position](Manifest* manifest) { manifest->set_resume(position); });
  }

  // Addresses of stores, first that of the key's leader. The others forward to it.
  std::vector<std::string> LeaderFirst(const std::string& key) {
    v1::LocateRequest locate;
    locate.set_start(key);
    locate.set_limit(1);
    locate.set_stores(true);
    auto located = stores_->Call(&v1::Kv::Stub::Locate, locate);
    if (!located.ok() || located->shards().empty()) return {};
    std::vector<std::string> addresses = {located->shards(0).leader_address()};
    addresses.insert(addresses.end(), located->store_addresses().begin(),
                     located->store_addresses().end());
    std::erase(addresses, "");
    return addresses;
  }

  // Fails if another stream has failed.
  absl::Status NotePage(const Rows& rows) {
    MutexLock lock(&mutex_);
    options_.progress(rows_ += static_cast<uint64_t>(rows.rows_size()), link_->manifest.bytes());
    if (Clock::now() - pinned_at_ > std::chrono::minutes(1)) {
      renew_pin_();
      pinned_at_ = Clock::now();
    }
    return status_;
  }

  // Adds the segment to the manifest. `advance` records the position after its rows.
  absl::Status Finish(OpenSegment* open, const KeyRange& keys,
                      const std::function<void(Manifest*)>& advance) {
    // The manifest grows with the backup, so its saves get a fixed share of the time.
    constexpr int kPausePerSave = 20;
    absl::StatusOr<Segment> segment = open->writer.Close(keys);
    if (!segment.ok()) return AsFileError(segment.status());
    MutexLock lock(&mutex_);
    Manifest& manifest = link_->manifest;
    for (uint64_t bytes : segment->bytes()) manifest.set_bytes(manifest.bytes() + bytes);
    if (!open->writer.empty()) *manifest.add_segments() = *std::move(segment);
    manifest.set_rows(manifest.rows() + open->hash.rows());
    if (!manifest.hashes().empty()) AddHash(open->hash, manifest.mutable_hashes(0)->mutable_hash());
    if (open->etcd_leases) manifest.set_etcd_leases(true);
    advance(&manifest);
    const Clock::time_point began = Clock::now();
    if (began < next_save_) return absl::OkStatus();
    absl::Status saved = SaveProgress(*link_);
    next_save_ = Clock::now() + kPausePerSave * (Clock::now() - began);
    return saved;
  }

  client::AnyStore* const stores_;
  const CreateOptions& options_;
  const std::function<void()>& renew_pin_;
  const Manifest plan_;  // the manifest as it was at the beginning
  Mutex mutex_;          // guards the rest while streams run
  Parts::const_iterator next_;
  Link* const link_;
  absl::Status status_;
  uint64_t rows_ = plan_.rows();  // including those of unfinished segments
  Clock::time_point next_save_;
  Clock::time_point pinned_at_ = Clock::now();
};

}  // namespace

absl::Status CopyRows(client::AnyStore* stores, const CreateOptions& options,
                      const std::function<void()>& renew_pin, Link* link) {
  return RowCopy(stores, options, renew_pin, link).Run();
}

}  // namespace kvd::backup
