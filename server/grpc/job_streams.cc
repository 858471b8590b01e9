// The methods of the Jobs service that stream.
#include "absl/strings/str_cat.h"
#include "proto/types/error_rules.h"
#include "server/admission/ticket.h"
#include "server/auth/peer_owner.h"
#include "server/auth/rules.h"
#include "server/grpc/jobs_service.h"
#include "server/grpc/transport/loop_requests.h"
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

}  // namespace

// One message at a time: the next is made once this one is taken.
template <class Stream, class Request, class Response>
class JobsService::JobStream : public StreamCall<Stream> {
 public:
  explicit JobStream(JobsService* owner) : owner_(owner), writer_(&context_) {}

 protected:
  // The tag of a new call: accepts the next call, and calls `begin` if the gate allows this one.
  CqTag* OnAccepted(std::function<void()> begin) {
    return this->AcceptTag(owner_, &owner_->stopped_, [this, begin = std::move(begin)] {
      heard_ = owner_->loop_->Now();
      IfAllowed(begin);
    });
  }

  // Calls `then` if the caller may see the job, and else ends the stream. Asks the gate at the
  // first call, and whenever the rules have changed.
  void IfAllowed(const std::function<void()>& then) {
    Gate* gate = owner_->gate_;
    if (ticket_ == nullptr) {
      peer_ = PeerOf(gate, context_);
      ticket_ = std::make_unique<admission::Ticket>(
          ConnectionOf(LoopRequests::Of(CqLoop::Current()), peer_));
      ++ticket_->connection().usage.requests;
      if (absl::Status opened = ticket_->OpenStream(Stream::kMethod); !opened.ok())
        return Finish(opened);
    } else if (!gate->Outdated(peer_)) {
      return then();
    }
    gate->Admit(&peer_, &request_,
                [self = this->shared_from_this(), then](const absl::Status& allowed) {
                  allowed.ok() ? then() : self->Finish(allowed);
                });
  }

  // Calls a member function after the delay.
  void After(Duration delay, void (Stream::*next)()) {
    timer_ = owner_->loop_->After(delay, [self = this->shared_from_this(), next] {
      self->timer_.reset();
      (self.get()->*next)();
    });
  }

  void Finish(const absl::Status& status) {
    if (ticket_ != nullptr) ticket_->NoteOutcome(status);
    writer_.Finish(ToGrpc(status), this->Tag([](bool) {}));
  }

  JobsService* const owner_;
  grpc::ServerContext context_;
  Request request_;
  Peer peer_;
  std::unique_ptr<admission::Ticket> ticket_;
  grpc::ServerAsyncWriter<Response> writer_;
  std::unique_ptr<Timer> timer_;
  MonotonicTime heard_;  // the start of the present wait for another store
};

class JobsService::WatchStream
    : public JobStream<WatchStream, v1::GetJobRequest, v1::GetJobResponse> {
 public:
  static constexpr char kMethod[] = "WatchJob";
  using JobStream::JobStream;

  void Accept() {
    owner_->service_.RequestWatchJob(&context_, &request_, &writer_, owner_->queue_, owner_->queue_,
                                     OnAccepted([this] { AskLeader(); }));
  }

 private:
  void Look() {
    IfAllowed([this] { AskLeader(); });
  }

  void AskLeader() {
    if (owner_->stopped_) return Finish(absl::UnavailableError("the store is stopping"));
    internal::v1::StoreRequest wire;
    *wire.mutable_get_job() = request_;
    // After the first status, the leader holds each request for the interval, unless the job
    // finishes. The client then sees the end at once.
    if (!last_.empty()) wire.set_job_wait_ms(kLookInterval / milliseconds(1));
    next_look_ = owner_->loop_->Now() + (last_.empty() ? Duration::zero() : kLookInterval);
    owner_->node_->caller().ToLeader(
        shardctrler::kControllerGroup, std::move(wire), kCallTimeout,
        [self = shared_from_this()](auto told) { self->OnJob(std::move(told)); });
  }

  void OnJob(absl::StatusOr<internal::v1::StoreResponse> told) {
    if (!told.ok()) {
      bool again = ShouldChangeStore(told.status()) && owner_->loop_->Now() < heard_ + kPatience;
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
    After(left, &WatchStream::Look);
  }

  v1::GetJobResponse response_;
  std::string last_;
  MonotonicTime written_ = kLongAgo;
  MonotonicTime next_look_ = kLongAgo;
};

void JobsService::AcceptWatch() { std::make_shared<WatchStream>(this)->Accept(); }

class JobsService::ResultStream
    : public JobStream<ResultStream, v1::FetchResultRequest, v1::FetchResultResponse> {
 public:
  static constexpr char kMethod[] = "FetchResult";
  using JobStream::JobStream;

  void Accept() {
    owner_->service_.RequestFetchResult(&context_, &request_, &writer_, owner_->queue_,
                                        owner_->queue_, OnAccepted([this] { Find(); }));
  }

 private:
  void Find() {
    internal::v1::StoreRequest wire;
    wire.mutable_job_output()->set_job_id(request_.job_id());
    owner_->node_->caller().ToLeader(shardctrler::kControllerGroup, std::move(wire), kCallTimeout,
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
    if (count > 0) return NextPage();
    if (!response_.ParseFromString(output_.result()))
      return Finish(absl::DataLossError("the job's result is malformed"));
    response_.set_partitions(1);
    Write(/*last=*/true);
  }

  void NextPage() {
    IfAllowed([this] {
      bool paced = peer_.rights != nullptr && at_ != end_ && !owner_->stopped_;
      Duration debt = paced ? peer_.rights->BytesDebt(owner_->loop_->Now()) : Duration::zero();
      if (debt > Duration::zero())
        return After(std::min(debt, kLookInterval), &ResultStream::NextPage);
      ticket_->AwaitMemory(2 * size_t{kPageBytes}, [self = shared_from_this()] {
        self->heard_ = self->owner_->loop_->Now();
        self->Ask();
      });
    });
  }

  // With a limit, a page takes about a second, so that the client does not time out.
  uint32_t PageBytes() const {
    if (peer_.rights == nullptr || !peer_.rights->limits_bytes()) return kPageBytes;
    return static_cast<uint32_t>(std::min<uint64_t>(kPageBytes, peer_.rights->bytes_per_second()));
  }

  void Ask() {
    if (owner_->stopped_) return Finish(absl::UnavailableError("the store is stopping"));
    if (at_ == end_) return Finish(absl::OkStatus());
    const auto& file = output_.files(static_cast<int>(at_));
    internal::v1::StoreRequest wire;
    *wire.mutable_job_rows()->mutable_attempt() = file.attempt();
    wire.mutable_job_rows()->set_from(from_);
    wire.mutable_job_rows()->set_bytes_max(PageBytes());
    owner_->node_->caller().ToStore(
        StoreId(file.store_id()), std::move(wire), kRowsTimeout,
        [self = shared_from_this()](auto told) { self->OnRows(std::move(told)); });
  }

  void OnRows(absl::StatusOr<internal::v1::StoreResponse> told) {
    if (!told.ok()) {
      if (!ShouldChangeStore(told.status()) || owner_->loop_->Now() >= heard_ + kPatience)
        return Finish(absl::Status(told.status().code(),
                                   absl::StrCat("partition ", at_, " of the result, on store ",
                                                output_.files(static_cast<int>(at_)).store_id(),
                                                ": ", std::string(told.status().message()))));
      return After(kLookInterval, &ResultStream::Ask);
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
    ticket_->HoldResponse(response_.ByteSizeLong());
    writer_.Write(response_, Tag([this, last](bool ok) {
                    if (!ok) return Finish(absl::CancelledError("the client disconnected"));
                    ticket_->ResponseSent();
                    last ? Finish(absl::OkStatus()) : NextPage();
                  }));
    owner_->gate_->CountBytes(peer_, response_);
    response_ = {};
  }

  internal::v1::JobOutputResponse output_;
  v1::FetchResultResponse response_;
  uint32_t at_ = 0;
  uint32_t end_ = 0;
  uint64_t from_ = 0;
};

void JobsService::AcceptResult() { std::make_shared<ResultStream>(this)->Accept(); }

}  // namespace kvd::service
