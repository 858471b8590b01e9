#include "server/daemon/job_host/cluster_reader.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "proto/types/error_rules.h"
#include "proto/types/own_keys.h"
#include "server/daemon/job_host/ask.h"
#include "server/request/protocol/translate.h"
#include "server/request/scan_reader.h"

namespace kvd::jobs {
namespace {

constexpr size_t kBatchBytes = 256 << 10;
constexpr size_t kBatchRows = 16'384;
constexpr uint32_t kScanPageBytes = 1 << 20;
constexpr size_t kMultiGetKeys = 256;
constexpr Duration kFetchTimeout = std::chrono::seconds(5);

}  // namespace

// Rows, copied one behind the other until there are enough of them. Where a batch ends depends on
// the rows alone, not on the shard or the store that they come from: what is made of them must not.
class ClusterReader::Batch {
 public:
  // `temporary_rows` may be null.
  Batch(const RowSink& sink, uint64_t* temporary_rows)
      : sink_(sink), temporary_given_(temporary_rows) {}

  // An InputVisitor. Returns false after the sink has failed with status().
  bool operator()(std::string_view key, std::string_view value, bool temporary) {
    // Records point into the bytes: these must not move.
    size_t size = key.size() + value.size();
    if (used_ + size > kBatchBytes || records_.size() == kBatchRows) {
      status_ = Give();
      if (!status_.ok()) return false;
    }
    if (used_ + size > bytes_.size()) bytes_.resize(size);
    char* at = bytes_.data() + used_;
    key.copy(at, key.size());
    value.copy(at + key.size(), value.size());
    used_ += size;
    uncounted_ += size;
    temporary_ += temporary ? 1 : 0;
    mapreduce::Record& record = records_.emplace_back();
    record.key = {at, key.size()};
    record.value = {at + key.size(), value.size()};
    return true;
  }
  const absl::Status& status() const { return status_; }
  // Bytes of the rows that were added since the last call.
  uint64_t TakeAddedBytes() { return std::exchange(uncounted_, 0); }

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
  absl::Status status_;
  uint64_t temporary_ = 0;                              // among records_
  std::string bytes_ = std::string(kBatchBytes, '\0');  // grows for a larger row
  size_t used_ = 0;
  uint64_t uncounted_ = 0;
  std::vector<mapreduce::Record> records_;
};

absl::StatusOr<std::string> ClusterReader::ReadLocal(const LocalInput::Snapshot& snapshot,
                                                     const std::atomic<bool>& cancelled,
                                                     Batch* batch) {
  auto end = local_.Scan(snapshot, /*versions_max=*/0, cancelled, std::ref(*batch));
  input_bytes_.local += batch->TakeAddedBytes();
  if (!batch->status().ok()) return batch->status();
  return end;
}

LoopCall<InputPage> ClusterReader::FetchPage(const KeyRange& range, Timestamp at) {
  return {loop_, [remote = remote_, range, at](Answer<InputPage> answer) {
            remote->Fetch(range, at, std::move(answer));
          }};
}

absl::StatusOr<std::string> ClusterReader::ReadRemote(const KeyRange& range, Timestamp at,
                                                      const std::atomic<bool>& cancelled,
                                                      Batch* batch) {
  KeyRange left = range;
  LoopCall<InputPage> next = FetchPage(left, at);
  for (;;) {
    absl::StatusOr<InputPage> page = next.Wait(cancelled);
    if (!page.ok()) return page.status();
    if (page->end().empty()) return ScanShard(left, at, cancelled, batch);
    if (page->end() <= left.start || page->end() > left.end)
      return absl::InternalError("a page of input from another store ends outside its range");
    left.start = page->end();
    // A local follower may have reached the timestamp meanwhile.
    auto snapshot = local_.Open(left, at, cancelled);
    if (!snapshot.ok()) return snapshot.status();
    const bool more = page->more() && !snapshot->has_value();
    if (more) next = FetchPage(left, at);
    if (absl::Status read = VisitRows(*page, std::ref(*batch)); !read.ok()) return read;
    input_bytes_.remote += batch->TakeAddedBytes();
    if (!batch->status().ok()) return batch->status();
    if (!more) return left.start;
  }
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
      if (!(*batch)(row.key(), row.version().value(), temporary)) return batch->status();
    }
  }
  return absl::OkStatus();
}

absl::StatusOr<std::string> ClusterReader::ScanShard(const KeyRange& range, Timestamp at,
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
  input_bytes_.scan += batch->TakeAddedBytes();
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
    auto snapshot = local_.Open(left, at, cancelled);
    if (!snapshot.ok()) return snapshot.status();
    auto end = snapshot->has_value() ? ReadLocal(**snapshot, cancelled, &batch)
                                     : ReadRemote(left, at, cancelled, &batch);
    if (!end.ok()) return end.status();
    left.start = *std::move(end);
  }
  return batch.Give();
}

absl::StatusOr<v1::MultiGetResponse> ClusterReader::MultiGet(std::span<const std::string> keys,
                                                             Timestamp at,
                                                             const std::atomic<bool>& cancelled) {
  RequestItem item;
  item.mutable_multi_get()->mutable_keys()->Add(keys.begin(), keys.end());
  item.mutable_multi_get()->mutable_read()->set_consistency(v1::ReadOptions::SNAPSHOT);
  item.mutable_multi_get()->mutable_read()->set_timestamp(at.value());
  return AskLoop<v1::MultiGetResponse>(
      loop_, cancelled, [this, item = std::move(item)](const Answer<v1::MultiGetResponse>& answer) {
        node_->dispatcher().Execute(item, [answer](ResponseItem response) {
          if (absl::Status error = service::ErrorOf(response); !error.ok()) return answer(error);
          answer(std::move(*response.mutable_multi_get()));
        });
      });
}

absl::Status ClusterReader::ReadKeys(std::span<const std::string> keys, Timestamp at,
                                     const std::atomic<bool>& cancelled, const RowSink& sink) {
  Batch batch(sink, nullptr);
  for (size_t keys_max = kMultiGetKeys; !keys.empty();) {
    const auto part = keys.first(std::min(keys.size(), keys_max));
    const auto response = MultiGet(part, at, cancelled);
    if (!response.ok() && IsRetryable(response.status()))
      return absl::UnavailableError(response.status().message());
    if (!response.ok() && part.size() == 1) return response.status();
    if (!response.ok()) {
      // The values may have exceeded the limit of a response.
      keys_max = (part.size() + 7) / 8;
      continue;
    }
    for (size_t i = 0; i < part.size(); ++i) {
      const auto& item = response->items().at(static_cast<int>(i));
      if (item.found() && !batch(part[i], item.version().value(), /*temporary=*/false))
        return batch.status();
    }
    input_bytes_.scan += batch.TakeAddedBytes();
    keys = keys.subspan(part.size());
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
