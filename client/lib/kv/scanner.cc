#include "client/lib/kv/scanner.h"

#include <thread>

#include "absl/strings/str_cat.h"
#include "client/lib/connection/cluster_survey.h"
#include "client/lib/connection/message_stream.h"
#include "client/lib/kv/check_options.h"
#include "client/lib/kv/convert.h"
#include "client/lib/kv/leased_rows.h"
#include "kvd/v1/kv.grpc.pb.h"
#include "proto/foundation/base/status_message.h"
#include "proto/foundation/encoding/crc32c.h"
#include "proto/foundation/runtime/backoff.h"
#include "proto/types/error.h"
#include "proto/types/error_rules.h"

namespace kvd::client {
namespace {

class StreamScanner : public LeaseAwareScanner {
 public:
  StreamScanner(std::shared_ptr<SessionThread> thread, const ClientOptions& client,
                const ScanOptions& options, bool discarded)
      : thread_(std::move(thread)) {
    request_.mutable_range()->set_start(options.start);
    request_.mutable_range()->set_end(options.end);
    request_.set_limit(options.limit);
    request_.set_reverse(options.reverse);
    request_.set_keys_only(options.keys_only);
    request_.set_count_only(options.count_only);
    request_.set_discarded(discarded);
    FillRead(options.read, request_.mutable_read());
    auto time = TimeFor(options.read.deadline, client);
    absl::Status valid = CheckRead(options.read);
    valid.Update(time.status());
    if (!valid.ok()) Fail(valid);
    page_time_ = time.value_or(std::chrono::milliseconds(0));
  }

  bool Next() override {
    while (!finished_) {
      if (position_ < page_.rows_size()) return TakeRow(page_.mutable_rows(position_++));
      if (page_.done()) {
        finished_ = true;
        break;
      }
      NextPage();
    }
    return false;
  }

  const std::string& key() const override { return key_; }
  const Value& value() const override { return value_; }
  bool leased() const override { return leased_; }
  absl::Status status() const override { return status_; }
  uint64_t count() const override { return request_.count_only() ? page_.count() : rows_; }
  uint64_t timestamp() const override { return request_.read().timestamp(); }

 private:
  using Stream = MessageStream<v1::ScanResponse>;

  bool TakeRow(v1::ScanResponse::Row* row) {
    key_ = std::move(*row->mutable_key());
    v1::Version* version = row->mutable_version();
    if (!request_.keys_only() && ValueChecksum(key_, version->value()) != version->crc32c()) {
      return Fail(CorruptionError("the value received does not match its checksum", key_));
    }
    value_ = {std::move(*version->mutable_value()), version->version(), version->expires_at()};
    leased_ = version->leased();
    ++rows_;
    // Where to go on, should the stream break.
    if (request_.reverse()) {
      request_.mutable_range()->set_end(key_);
    } else {
      request_.mutable_range()->set_start(key_ + '\0');
    }
    return true;
  }

  bool Fail(absl::Status status) {
    status_ = std::move(status);
    finished_ = true;
    return false;
  }

  void NextPage() {
    // What the caller does between two pages takes nothing of their time.
    if (failures_ == 0) page_end_ = std::chrono::steady_clock::now() + page_time_;
    if (stream_ == nullptr && !Open()) return;
    page_.Clear();
    position_ = 0;
    if (stream_->Read(&page_, page_end_)) {
      // All that follows, on whatever store, looks at the same instant.
      request_.mutable_read()->set_consistency(v1::ReadOptions::SNAPSHOT);
      request_.mutable_read()->clear_staleness_ms_max();
      request_.mutable_read()->set_timestamp(page_.read_timestamp());
      // Later scans stay at this store, instead of trying the failed one again.
      if (failures_ > 0) (void)thread_->Run([&] { thread_->session()->NoteLeader(address_); });
      failures_ = 0;
      return;
    }
    absl::Status status = FromGrpc(stream_->Finish());
    if (stream_->frozen())
      (void)thread_->Run([&] { thread_->session()->NoteUnresponsive(address_); });
    stream_.reset();
    if (status.ok()) status = absl::UnavailableError("the stream ended early");
    Retry(status);
  }

  bool Open() {
    // Stores up to 0.3.0 refuse an empty range.
    bool empty =
        !request_.range().end().empty() && request_.range().start() == request_.range().end();
    if (empty || (request_.limit() != 0 && rows_ >= request_.limit())) {
      finished_ = true;
      return false;
    }
    absl::Status may = thread_->CheckMayWait("Scanner::Next");
    if (!may.ok()) return Fail(may);
    if (const SharedChoice& choice = thread_->choice();
        choice != nullptr && choice->generation() == 0) {
      const Binding binding = Survey();
      if (absl::IsFailedPrecondition(binding.obstacle) && !binding.chosen)
        return Fail(absl::DeadlineExceededError(binding.obstacle.message()));
    }
    std::shared_ptr<grpc::Channel> channel;
    std::optional<LivenessCheck> liveness;
    bool runs = thread_->Run([&] {
      Session* session = thread_->session();
      session->FollowChoice();
      if (failures_ > 0) session->SuspectFailover();
      // The response to the discovery also fixes the cluster ID of a new client.
      session->DiscoverStores();
      request_.mutable_header()->set_cluster_id(session->cluster().value());
      address_ = session->leader();
      if (failures_ > 0 || address_.empty()) address_ = session->NextAddress();
      channel = thread_->network()->ChannelTo(address_);
      liveness.emplace(address_, session->addresses(), thread_->network()->security());
    });
    if (!runs || !liveness) return Fail(absl::CancelledError("the scan's client was destroyed"));
    // The former primary may have continued beyond the promotion, so its timestamp proves nothing.
    const uint64_t forced_moves = thread_->forced_moves();
    if (std::exchange(forced_moves_, forced_moves) != forced_moves && rows_ != 0)
      return Fail(ForcedMoveError());
    v1::ScanRequest request = request_;
    if (request.limit() != 0) request.set_limit(request.limit() - rows_);
    stream_ = std::make_unique<Stream>(
        [&](grpc::ClientContext* context, grpc::CompletionQueue* queue) {
          return v1::Kv::Stub(channel).PrepareAsyncScan(context, request, queue);
        },
        page_end_, *std::move(liveness));
    return true;
  }

  Binding Survey() const {
    return SurveyNow(thread_->choice(), thread_->network()->security(), page_end_);
  }

  bool FollowsFailover(const absl::Status& status) const {
    return thread_->choice() != nullptr && MayMeanFailover(status) &&
           thread_->choice()->binding().has_others &&
           Survey().Repeats(status, ClusterId(request_.header().cluster_id()), address_);
  }

  void Retry(const absl::Status& status) {
    constexpr Backoff kScanBackoff{milliseconds(20), milliseconds(500)};
    // The last attempt may have had no time, and would hide the cause.
    if (failures_ == 0 || !absl::IsDeadlineExceeded(status))
      last_error_ = WithMessage(status, address_, ": ", status.message());
    if (!IsResumable(status) && !FollowsFailover(status)) {
      Fail(status);
    } else if (std::chrono::steady_clock::now() >= page_end_) {
      // The reason distinguishes a store that refuses the scan from one that does not respond.
      const bool refused = ActionFor(last_error_) == ErrorAction::kWait;
      Fail(WithReason(absl::DeadlineExceededError(
                          absl::StrCat("no store returned the scan's next page within ",
                                       page_time_.count(), " ms; last: ", last_error_.message())),
                      refused ? ReasonOf(last_error_) : ErrorReason::kNone));
    } else {
      std::this_thread::sleep_for(kScanBackoff.Delay(failures_++));
    }
  }

  const std::shared_ptr<SessionThread> thread_;
  std::chrono::milliseconds page_time_;  // for each page, however often it is asked for
  std::chrono::steady_clock::time_point page_end_;
  v1::ScanRequest request_;
  std::string address_;
  std::unique_ptr<Stream> stream_;
  v1::ScanResponse page_;
  int position_ = 0;
  uint32_t failures_ = 0;  // since the last page
  absl::Status last_error_;
  uint64_t rows_ = 0;
  uint64_t forced_moves_ = 0;  // of the client, when the last stream was opened
  bool finished_ = false;
  absl::Status status_;
  std::string key_;
  Value value_;
  bool leased_ = false;
};

}  // namespace

std::unique_ptr<Scanner> OpenScanner(std::shared_ptr<SessionThread> thread,
                                     const ClientOptions& client, const ScanOptions& options,
                                     bool discarded) {
  return std::make_unique<StreamScanner>(std::move(thread), client, options, discarded);
}

}  // namespace kvd::client
