#include "client/lib/connection/jobs_client.h"

#include <algorithm>
#include <thread>

#include "absl/strings/str_cat.h"
#include "proto/foundation/runtime/random_id.h"
#include "proto/network/grpc/grpc_network.h"
#include "proto/types/error_rules.h"

namespace kvd::client {
namespace {

using std::chrono::steady_clock;

// For which a stream may say nothing before its store is asked anew, or another one.
constexpr std::chrono::seconds kQuietMax(10);
// Before a stream that broke is begun again.
constexpr std::chrono::milliseconds kPause(50);

}  // namespace

absl::StatusOr<uint64_t> JobsClient::Submit(const v1::JobSpec& spec, uint64_t nonce,
                                            const CallOptions& options) {
  v1::SubmitJobRequest request;
  *request.mutable_spec() = spec;
  request.set_nonce(nonce != 0 ? nonce : RandomId());
  auto response = Call(&v1::Jobs::Stub::SubmitJob, request, options);
  if (!response.ok()) return response.status();
  return response->job_id();
}

absl::StatusOr<v1::JobStatus> JobsClient::Watch(
    uint64_t job, Time end, const std::function<bool(const v1::JobStatus&)>& seen) {
  absl::Status status = FindStores();
  if (!status.ok()) return status;
  v1::GetJobRequest request;
  request.set_job_id(job);
  v1::GetJobResponse told;
  while (true) {
    std::unique_ptr<MessageStream<v1::GetJobResponse>> stream;
    status = OpenStream(&stores_, std::min(end, stores_.Deadline()),
                        &v1::Jobs::Stub::PrepareAsyncWatchJob, request, &stream, &told);
    // The job outlives an outage, so the caller's deadline applies instead of a call's.
    if (ShouldChangeStore(status) && end != Time::max() && steady_clock::now() < end) continue;
    if (!status.ok()) return status;
    do {
      if (!seen(told.job()) || IsOver(told.job().state())) return told.job();
    } while (stream->Read(&told, std::min<Time>(end, steady_clock::now() + kQuietMax)));
    status = FromGrpc(stream->Finish());
    if (!status.ok() && !ShouldChangeStore(status)) return status;
    if (steady_clock::now() >= end) {
      return absl::DeadlineExceededError(absl::StrCat("job ", job, " has not finished yet"));
    }
    // One that was only silent is asked anew: perhaps there was nothing to say.
    if (absl::IsUnavailable(status)) stores_.Skip();
    std::this_thread::sleep_for(kPause);
  }
}

ResultReader::ResultReader(JobsClient* client, uint64_t job, std::optional<uint32_t> partition)
    : client_(client), one_(partition.has_value()) {
  request_.set_job_id(job);
  request_.set_partition(partition.value_or(0));
  status_ = client->FindStores();
  finished_ = !status_.ok();
}

bool ResultReader::Next(v1::FetchResultResponse* page) {
  while (!finished_) {
    // A slow link may need the whole deadline for one page.
    const AnyStore::Time until =
        std::max(steady_clock::now() + kQuietMax, client_->stores_.Deadline());
    bool read = stream_ == nullptr ? Open(page) : stream_->Read(page, until);
    if (read && Take(page)) return true;
    if (!read) finished_ = !GoOn();
  }
  return false;
}

v1::FetchResultResponse::Row* ResultReader::NextRow() {
  while (next_row_ >= page_.rows_size()) {
    next_row_ = 0;
    if (!Next(&page_)) {
      page_.Clear();
      return nullptr;
    }
  }
  return page_.mutable_rows(next_row_++);
}

bool ResultReader::Open(v1::FetchResultResponse* page) {
  read_ = 0;
  status_ = OpenStream(&client_->stores_, client_->stores_.Deadline(),
                       &v1::Jobs::Stub::PrepareAsyncFetchResult, request_, &stream_, page);
  return status_.ok();
}

bool ResultReader::GoOn() {
  if (!status_.ok()) return false;
  absl::Status ended = FromGrpc(stream_->Finish());
  stream_.reset();
  if (ended.ok()) {
    if (one_ || request_.partition() + 1 >= partitions_) return false;
    request_.set_partition(request_.partition() + 1);
    given_ = 0;
    shown_ = false;
    return true;
  }
  // Streams that begin again and again but never get further end too.
  if (!broken_) broken_ = steady_clock::now();
  if (!ShouldChangeStore(ended) || steady_clock::now() - *broken_ > 2 * kQuietMax) {
    status_ = ended;
    return false;
  }
  client_->stores_.Skip();
  std::this_thread::sleep_for(kPause);
  return true;
}

bool ResultReader::Take(v1::FetchResultResponse* page) {
  partitions_ = page->partitions();
  auto rows = static_cast<uint64_t>(page->rows_size());
  uint64_t again = std::min(rows, given_ - std::min(given_, read_));
  read_ += rows;
  page->mutable_rows()->DeleteSubrange(0, static_cast<int>(again));
  given_ = std::max(given_, read_);
  if (page->rows().empty() && shown_) return false;
  shown_ = true;
  broken_.reset();
  return true;
}

}  // namespace kvd::client
