// The methods of the Jobs service that stream.
#include "absl/strings/str_cat.h"
#include "server/grpc/jobs_service.h"
#include "server/grpc/transport/unary.h"

namespace kvd::service {
namespace {

constexpr Duration kLookInterval = milliseconds(50);
constexpr Duration kCallTimeout = milliseconds(3'000);
constexpr Duration kSignOfLife = std::chrono::seconds(10);
// A leader or a store may be away for so long before the stream ends with its error.
constexpr Duration kPatience = std::chrono::seconds(2);
constexpr Duration kRowsTimeout = std::chrono::seconds(10);
constexpr uint32_t kPageBytes = 1 << 20;

bool MayPass(const absl::Status& status) {
  return absl::IsUnavailable(status) || absl::IsDeadlineExceeded(status);
}

}  // namespace

// One message at a time: the next is made once this one is taken.
template <class Request, class Response>
class JobStream {
 protected:
  using Tagged = std::function<void(bool)>;

  explicit JobStream(node::Node* node) : node_(node), writer_(&context_) {}

  // Calls `then` if the caller may see the job, and else ends the stream. Asks the gate at the
  // first call, and whenever the rules have changed. `self` keeps the stream alive.
  void IfAllowed(Gate* gate, const std::shared_ptr<void>& self, const std::function<void()>& then) {
    if (peer_.generation == 0) peer_ = gate->Identify(context_);
    if (!gate->Outdated(peer_)) return then();
    gate->Admit(&peer_, &request_, [this, self, then](const absl::Status& allowed) {
      allowed.ok() ? then() : writer_.Finish(ToGrpc(allowed), CqOnce::Make([self](bool) {}));
    });
  }

  node::Node* const node_;
  grpc::ServerContext context_;
  Request request_;
  Peer peer_;
  grpc::ServerAsyncWriter<Response> writer_;
};

class JobsService::WatchStream : public JobStream<v1::GetJobRequest, v1::GetJobResponse>,
                                 public std::enable_shared_from_this<WatchStream> {
 public:
  explicit WatchStream(JobsService* owner) : JobStream(owner->node_), owner_(owner) {}

  void Accept() {
    owner_->service_.RequestWatchJob(&context_, &request_, &writer_, owner_->queue_, owner_->queue_,
                                     Tag([this](bool ok) {
                                       if (!ok) return;
                                       if (!owner_->stopped_) owner_->AcceptWatch();
                                       heard_ = owner_->loop_->Now();
                                       Look();
                                     }));
  }

 private:
  CqTag* Tag(Tagged f) {
    return CqOnce::Make([self = shared_from_this(), f = std::move(f)](bool ok) { f(ok); });
  }

  void Look() {
    IfAllowed(owner_->gate_, shared_from_this(), [this] { AskLeader(); });
  }

  void AskLeader() {
    if (owner_->stopped_) return Finish(absl::UnavailableError("the store is stopping"));
    internal::v1::StoreRequest wire;
    *wire.mutable_get_job() = request_;
    // After the first status, the leader holds each request for the interval, unless the job
    // finishes. The client then sees the end at once.
    if (!last_.empty()) wire.set_job_wait_ms(kLookInterval / milliseconds(1));
    next_look_ = owner_->loop_->Now() + (last_.empty() ? Duration::zero() : kLookInterval);
    node_->caller().ToLeader(
        shardctrler::kControllerGroup, std::move(wire), kCallTimeout,
        [self = shared_from_this()](auto told) { self->OnJob(std::move(told)); });
  }

  void OnJob(absl::StatusOr<internal::v1::StoreResponse> told) {
    if (!told.ok()) {
      bool again = MayPass(told.status()) && owner_->loop_->Now() < heard_ + kPatience;
      next_look_ = owner_->loop_->Now() + kLookInterval;
      return again ? Later() : Finish(told.status());
    }
    heard_ = owner_->loop_->Now();
    std::string now = told->get_job().SerializeAsString();
    // Whether the client is still there only shows when something is written.
    if (now == last_ && heard_ < written_ + kSignOfLife) return Later();
    last_ = std::move(now);
    written_ = heard_;
    response_.Swap(told->mutable_get_job());
    writer_.Write(response_, Tag([this](bool ok) {
                    if (!ok) return Finish(absl::CancelledError("the client disconnected"));
                    bool over = response_.job().state() >= v1::JobStatus::DONE;
                    over ? Finish(absl::OkStatus()) : Later();
                  }));
  }

  void Later() {
    Duration left = next_look_ - owner_->loop_->Now();
    if (left <= Duration::zero())
      return owner_->loop_->Post([self = shared_from_this()] { self->Look(); });
    timer_ = owner_->loop_->After(left, [self = shared_from_this()] {
      self->owner_->loop_->Post([self] {
        self->timer_.reset();
        self->Look();
      });
    });
  }

  void Finish(const absl::Status& status) {
    writer_.Finish(ToGrpc(status), Tag([](bool) {}));
  }

  JobsService* const owner_;
  v1::GetJobResponse response_;
  std::string last_;
  MonotonicTime heard_;
  MonotonicTime written_ = kLongAgo;
  MonotonicTime next_look_ = kLongAgo;
  std::unique_ptr<Timer> timer_;
};

void JobsService::AcceptWatch() { std::make_shared<WatchStream>(this)->Accept(); }

class JobsService::ResultStream : public JobStream<v1::FetchResultRequest, v1::FetchResultResponse>,
                                  public std::enable_shared_from_this<ResultStream> {
 public:
  explicit ResultStream(JobsService* owner) : JobStream(owner->node_), owner_(owner) {}

  void Accept() {
    owner_->service_.RequestFetchResult(
        &context_, &request_, &writer_, owner_->queue_, owner_->queue_, Tag([this](bool ok) {
          if (!ok) return;
          if (!owner_->stopped_) owner_->AcceptResult();
          heard_ = owner_->loop_->Now();
          IfAllowed(owner_->gate_, shared_from_this(), [this] { Find(); });
        }));
  }

 private:
  CqTag* Tag(Tagged f) {
    return CqOnce::Make([self = shared_from_this(), f = std::move(f)](bool ok) { f(ok); });
  }

  void Find() {
    internal::v1::StoreRequest wire;
    wire.mutable_job_output()->set_job_id(request_.job_id());
    node_->caller().ToLeader(shardctrler::kControllerGroup, std::move(wire), kCallTimeout,
                             [self = shared_from_this()](auto told) {
                               if (!told.ok()) return self->Finish(told.status());
                               self->OnFound(std::move(*told->mutable_job_output()));
                             });
  }

  void OnFound(internal::v1::JobOutputResponse output) {
    output_ = std::move(output);
    auto count = static_cast<uint32_t>(output_.files_size());
    if (request_.has_partition() && request_.partition() >= std::max(count, 1U)) {
      return Finish(absl::InvalidArgumentError(
          absl::StrCat("partition ", request_.partition(), " is out of range: the result of job ",
                       request_.job_id(), " has ", std::max(count, 1U))));
    }
    at_ = request_.has_partition() ? request_.partition() : 0;
    end_ = request_.has_partition() ? at_ + 1 : count;
    if (count > 0) return Ask();
    if (!response_.ParseFromString(output_.result()))
      return Finish(absl::DataLossError("the job's result is malformed"));
    response_.set_partitions(1);
    Write(/*last=*/true);
  }

  void Ask() {
    if (owner_->stopped_) return Finish(absl::UnavailableError("the store is stopping"));
    if (at_ == end_) return Finish(absl::OkStatus());
    const auto& file = output_.files(static_cast<int>(at_));
    internal::v1::StoreRequest wire;
    *wire.mutable_job_rows()->mutable_attempt() = file.attempt();
    wire.mutable_job_rows()->set_from(from_);
    wire.mutable_job_rows()->set_bytes_max(kPageBytes);
    node_->caller().ToStore(
        StoreId(file.store_id()), std::move(wire), kRowsTimeout,
        [self = shared_from_this()](auto told) { self->OnRows(std::move(told)); });
  }

  void OnRows(absl::StatusOr<internal::v1::StoreResponse> told) {
    if (!told.ok()) {
      if (!MayPass(told.status()) || owner_->loop_->Now() >= heard_ + kPatience)
        return Finish(absl::Status(told.status().code(),
                                   absl::StrCat("partition ", at_, " of the result, on store ",
                                                output_.files(static_cast<int>(at_)).store_id(),
                                                ": ", std::string(told.status().message()))));
      timer_ = owner_->loop_->After(kLookInterval, [self = shared_from_this()] {
        self->owner_->loop_->Post([self] {
          self->timer_.reset();
          self->Ask();
        });
      });
      return;
    }
    response_.Clear();
    response_.mutable_rows()->Swap(told->mutable_job_rows()->mutable_rows());
    response_.set_partition(at_);
    response_.set_partitions(static_cast<uint32_t>(output_.files_size()));
    from_ += static_cast<uint64_t>(response_.rows_size());
    if (told->job_rows().done()) {
      ++at_;
      from_ = 0;
    }
    Write(/*last=*/false);
  }

  void Write(bool last) {
    writer_.Write(response_, Tag([this, last](bool ok) {
                    if (!ok) return Finish(absl::CancelledError("the client disconnected"));
                    heard_ = owner_->loop_->Now();
                    owner_->gate_->CountBytes(peer_, response_);
                    if (last) return Finish(absl::OkStatus());
                    IfAllowed(owner_->gate_, shared_from_this(), [this] { Ask(); });
                  }));
  }

  void Finish(const absl::Status& status) {
    writer_.Finish(ToGrpc(status), Tag([](bool) {}));
  }

  JobsService* const owner_;
  internal::v1::JobOutputResponse output_;
  v1::FetchResultResponse response_;
  uint32_t at_ = 0;
  uint32_t end_ = 0;
  uint64_t from_ = 0;
  MonotonicTime heard_;  // since then rows are waited for
  std::unique_ptr<Timer> timer_;
};

void JobsService::AcceptResult() { std::make_shared<ResultStream>(this)->Accept(); }

}  // namespace kvd::service
