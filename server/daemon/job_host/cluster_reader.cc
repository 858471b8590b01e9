#include "server/daemon/job_host/cluster_reader.h"

#include "absl/strings/str_cat.h"
#include "proto/types/own_keys.h"
#include "server/daemon/job_host/ask.h"
#include "server/group/apply/version_lifetime.h"
#include "server/request/scan_reader.h"

namespace kvd::jobs {
namespace {

constexpr size_t kBatchBytes = 256 << 10;
constexpr size_t kBatchRows = 16'384;
constexpr uint32_t kScanPageBytes = 1 << 20;
constexpr Duration kFetchTimeout = std::chrono::seconds(5);

}  // namespace

// Rows, copied one behind the other until there are enough of them. Where a batch ends depends on
// the rows alone, not on the shard or the store that they come from: what is made of them must not.
class ClusterReader::Batch {
 public:
  // `temporary_rows` may be null.
  Batch(const RowSink& sink, uint64_t* temporary_rows)
      : sink_(sink), temporary_given_(temporary_rows) {}

  absl::Status Add(std::string_view key, std::string_view value, bool temporary) {
    // Records point into the bytes: these must not move.
    size_t size = key.size() + value.size();
    if (used_ + size > kBatchBytes || records_.size() == kBatchRows) {
      absl::Status given = Give();
      if (!given.ok()) return given;
    }
    if (used_ + size > bytes_.size()) bytes_.resize(size);
    char* at = bytes_.data() + used_;
    key.copy(at, key.size());
    value.copy(at + key.size(), value.size());
    used_ += size;
    temporary_ += temporary ? 1 : 0;
    mapreduce::Record& record = records_.emplace_back();
    record.key = {at, key.size()};
    record.value = {at + key.size(), value.size()};
    return absl::OkStatus();
  }

  absl::Status Give() {
    if (records_.empty()) return absl::OkStatus();
    absl::Status given = sink_(records_);
    if (temporary_given_ != nullptr) *temporary_given_ += temporary_;
    temporary_ = 0;
    records_.clear();
    used_ = 0;
    return given;
  }

 private:
  const RowSink& sink_;
  uint64_t* const temporary_given_;
  uint64_t temporary_ = 0;                              // among records_
  std::string bytes_ = std::string(kBatchBytes, '\0');  // grows for a larger row
  size_t used_ = 0;
  std::vector<mapreduce::Record> records_;
};

// What a replica has up to its clock is all there will ever be of that time, whoever leads and
// wherever the shard goes next.
std::optional<ClusterReader::Local> ClusterReader::Open(const KeyRange& range, Timestamp at) {
  for (const auto& [id, local] : node_->groups().all()) {
    if (local.machine != nullptr) continue;
    const shard::DataGroup& group = *local.group;
    const shard::GroupMeta& meta = group.meta();
    KeyRange served = meta.shards.ServedStart(range);
    if (served.Empty()) continue;
    if (meta.clock < at || at < meta.floor || group.MustWait(served, at)) return std::nullopt;
    std::shared_ptr<storage::View> view = group.Freeze();
    if (view == nullptr) return std::nullopt;
    return Local{served, std::move(view), id, meta.outputs.overlay(), group.state_version()};
  }
  return std::nullopt;
}

bool ClusterReader::IsSame(GroupId group, uint64_t state_version) {
  const node::LocalGroup* known = node_->groups().Find(group);
  return known != nullptr && known->group->state_version() == state_version;
}

// The replica is made anew from the others, and until then they are asked: UNAVAILABLE.
absl::Status ClusterReader::TellDamage(const Local& local, const absl::Status& damage,
                                       const std::atomic<bool>& cancelled) {
  auto told = AskLoop<Nothing>(loop_, cancelled,
                               [this, id = local.group, version = local.state_version,
                                damage](const Answer<Nothing>& answer) {
                                 // Of a state that is gone rows before may have been missing too.
                                 if (!IsSame(id, version))
                                   return answer(absl::AbortedError(damage.message()));
                                 answer(node_->groups().Find(id)->group->Unreadable(damage));
                               });
  return told.status();
}

absl::Status ClusterReader::ReadLocal(const Local& local, Timestamp at,
                                      const std::atomic<bool>& cancelled, Batch* batch) {
  storage::MvccReader reader(local.view.get(), local.group, local.overlay);
  storage::ScanOptions options;
  options.range = local.range;
  options.at = at;
  options.fill_cache = false;
  options.bulk = true;
  absl::Status given;
  auto row = [&](const std::string& key, Timestamp, const storage::Version& version) {
    given = batch->Add(key, version.value, shard::IsTemporary(version));
    return given.ok() && !cancelled.load(std::memory_order_relaxed);
  };
  auto scanned = reader.Scan(options, row);
  if (!given.ok()) return given;
  if (cancelled.load(std::memory_order_relaxed)) return absl::CancelledError("cancelled");
  if (absl::IsDataLoss(scanned.status())) return TellDamage(local, scanned.status(), cancelled);
  if (!scanned.ok()) return scanned.status();
  // Rows may have been missing since another state took this one's place.
  // By value: if the attempt is cancelled nobody waits for it any more.
  auto same = AskLoop<bool>(loop_, cancelled,
                            [this, group = local.group, version = local.state_version](
                                const Answer<bool>& answer) { answer(IsSame(group, version)); });
  if (!same.ok()) return same.status();
  if (!*same) return absl::AbortedError("the replica's state was replaced while it was read");
  return absl::OkStatus();
}

absl::Status ClusterReader::ReadPages(const v1::ScanRequest& request,
                                      const std::atomic<bool>& cancelled, Batch* batch) {
  // Made, asked and destroyed on the loop.
  auto reader = std::make_shared<std::shared_ptr<service::ScanReader>>();
  for (bool last = false; !last;) {
    auto page = AskLoop<v1::ScanResponse>(
        loop_, cancelled, [this, reader, request](Answer<v1::ScanResponse> answer) {
          if (*reader == nullptr)
            *reader = std::make_shared<service::ScanReader>(loop_, &node_->dispatcher(), request);
          (*reader)->Next(std::move(answer));
        });
    last = !page.ok() || page->done();
    if (last) loop_->Post([reader] { reader->reset(); });
    if (!page.ok()) return page.status();
    for (const auto& row : page->rows()) {
      bool temporary = row.version().expires_at() != 0 || row.version().leased();
      absl::Status given = batch->Add(row.key(), row.version().value(), temporary);
      if (!given.ok()) return given;
    }
  }
  return absl::OkStatus();
}

absl::StatusOr<std::string> ClusterReader::ReadRemote(const KeyRange& range, Timestamp at,
                                                      const std::atomic<bool>& cancelled,
                                                      Batch* batch) {
  auto end =
      AskLoop<std::string>(loop_, cancelled, [this, range](const Answer<std::string>& answer) {
        std::string to = node_->routing().RangeAt(range.start).end;
        bool less = !range.end.empty() && (to.empty() || range.end < to);
        answer(less ? range.end : to);
      });
  if (!end.ok()) return end;
  v1::ScanRequest request;
  request.mutable_range()->set_start(range.start);
  request.mutable_range()->set_end(*end);
  request.mutable_read()->set_consistency(v1::ReadOptions::SNAPSHOT);
  request.mutable_read()->set_timestamp(at.value());
  request.set_page_bytes(kScanPageBytes);
  absl::Status read = ReadPages(request, cancelled, batch);
  if (!read.ok()) return read;
  return end;
}

absl::Status ClusterReader::ReadFirst(const KeyRange& range, uint64_t rows,
                                      const std::atomic<bool>& cancelled, const RowSink& sink) {
  v1::ScanRequest request;
  request.mutable_range()->set_start(range.start);
  request.mutable_range()->set_end(range.end);
  request.set_limit(rows);
  Batch batch(sink, nullptr);
  absl::Status read = ReadPages(request, cancelled, &batch);
  return read.ok() ? batch.Give() : read;
}

absl::Status ClusterReader::Read(const KeyRange& range, Timestamp at,
                                 const std::atomic<bool>& cancelled, const RowSink& sink) {
  return ReadCounting(range, at, cancelled, sink, nullptr);
}

absl::Status ClusterReader::ReadCounting(const KeyRange& range, Timestamp at,
                                         const std::atomic<bool>& cancelled, const RowSink& sink,
                                         uint64_t* temporary_rows) {
  Batch batch(sink, temporary_rows);
  KeyRange left{range.start, ClientsEnd(range.end)};
  while (!left.Empty()) {
    auto local = AskLoop<std::optional<Local>>(
        loop_, cancelled,
        [this, left, at](const Answer<std::optional<Local>>& answer) { answer(Open(left, at)); });
    if (!local.ok()) return local.status();
    std::string end;
    if (local->has_value()) {
      absl::Status read = ReadLocal(**local, at, cancelled, &batch);
      if (!read.ok()) return read;
      end = (*local)->range.end;
    } else {
      auto read = ReadRemote(left, at, cancelled, &batch);
      if (!read.ok()) return read.status();
      end = *std::move(read);
    }
    left.start = std::move(end);
  }
  return batch.Give();
}

absl::StatusOr<std::string> ClusterReader::FetchPart(StoreId store, const AttemptId& attempt,
                                                     uint32_t partition, uint64_t offset,
                                                     uint64_t bytes_max,
                                                     const std::atomic<bool>& cancelled) {
  return AskLoop<std::string>(loop_, cancelled, [=, this](Answer<std::string> answer) {
    node::wire::StoreRequest request;
    *request.mutable_job_part()->mutable_attempt() = node::ToMessage(attempt);
    request.mutable_job_part()->set_partition(partition);
    request.mutable_job_part()->set_offset(offset);
    request.mutable_job_part()->set_bytes_max(static_cast<uint32_t>(bytes_max));
    node_->caller().ToStore(store, std::move(request), kFetchTimeout,
                            [answer = std::move(answer)](auto told) {
                              if (!told.ok()) return answer(told.status());
                              answer(std::move(*told->mutable_job_part()->mutable_bytes()));
                            });
  });
}

}  // namespace kvd::jobs
