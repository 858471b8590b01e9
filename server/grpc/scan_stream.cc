// The Scan method of the Kv service.
#include "proto/types/error.h"
#include "server/grpc/auth/stream_pass.h"
#include "server/grpc/kv_service.h"
#include "server/grpc/transport/unary.h"
#include "server/request/protocol/request_options.h"
#include "server/request/scan_reader.h"

namespace kvd::service {

// A page is read when gRPC has taken the one before: a slow client costs the memory of one page,
// and all clients together what AnswerBudget allows. Each page waits for its connection's turn.
class KvService::ScanStream : public std::enable_shared_from_this<ScanStream> {
 public:
  explicit ScanStream(KvService* owner)
      : owner_(owner), budget_(owner->budget_), writer_(&context_) {}
  ~ScanStream() { budget_->Return(counted_); }

  void Accept() {
    owner_->service_.RequestScan(
        &context_, &request_, &writer_, owner_->queue_, owner_->queue_, Tag([this](bool ok) {
          if (!ok) return;
          if (!owner_->stopped_) std::make_shared<ScanStream>(owner_)->Accept();
          start_ = owner_->loop_->Now();
          absl::Status allowed = pass_.Begin(owner_->gate_, context_, &request_);
          if (!allowed.ok()) return Finish(allowed);
          absl::Status options = CheckStreamOptions(request_);
          if (!options.ok()) return Finish(options);
          connection_ = owner_->loop_->requests()->Of(context_.peer());
          reader_ = std::make_shared<ScanReader>(owner_->loop_, owner_->dispatcher_, request_);
          NextPage();
        }));
  }

 private:
  CqTag* Tag(std::function<void(bool)> f) {
    return CqOnce::Make([self = shared_from_this(), f = std::move(f)](bool ok) { f(ok); });
  }

  void NextPage() {
    owner_->loop_->requests()->Add(connection_, [self = shared_from_this()] { self->ReadPage(); });
  }

  void ReadPage() {
    if (owner_->stopped_) return Finish(absl::UnavailableError("the store is stopping"));
    reader_->Next([self = shared_from_this()](absl::StatusOr<v1::ScanResponse> page) {
      if (!page.ok()) return self->Finish(page.status());
      self->response_ = *std::move(page);
      self->response_.clear_resume_key();
      self->response_.clear_rest_elsewhere();
      self->Write();
    });
  }

  // RESOURCE_EXHAUSTED if it has no room: the client goes on later, from its last row.
  absl::Status Count() {
    size_t bytes = response_.ByteSizeLong();
    if (bytes < AnswerBudget::kCountedBytesMin) return absl::OkStatus();
    absl::Status room = budget_->Check(bytes);
    if (!room.ok()) return room;
    budget_->Take(bytes);
    counted_ = bytes;
    return absl::OkStatus();
  }

  void Write() {
    absl::Status allowed = pass_.Next(response_);
    if (!allowed.ok()) return Finish(allowed);
    absl::Status room = Count();
    if (!room.ok()) return Finish(room);
    writer_.Write(response_, Tag([this](bool ok) {
                    budget_->Return(counted_);
                    counted_ = 0;
                    if (!ok) return Finish(absl::CancelledError("the client disconnected"));
                    if (response_.done()) return Finish(absl::OkStatus());
                    NextPage();
                  }));
  }

  void Finish(const absl::Status& status) {
    owner_->metrics_->Observe(RequestItem::kScan, static_cast<int>(status.code()),
                              std::chrono::duration<double>(owner_->loop_->Now() - start_).count());
    writer_.Finish(ToGrpc(status), Tag([](bool) {}));
  }

  KvService* const owner_;
  const std::shared_ptr<AnswerBudget> budget_;
  grpc::ServerContext context_;
  StreamPass pass_;
  v1::ScanRequest request_;
  grpc::ServerAsyncWriter<v1::ScanResponse> writer_;
  v1::ScanResponse response_;
  std::shared_ptr<ScanReader> reader_;
  RequestQueue::ConnectionPtr connection_;
  size_t counted_ = 0;  // bytes taken from the budget
  MonotonicTime start_;
};

void KvService::AcceptScan() { std::make_shared<ScanStream>(this)->Accept(); }

}  // namespace kvd::service
