// The Scan method of the Kv service.
#include "server/grpc/paged_stream.h"
#include "server/request/protocol/request_options.h"
#include "server/request/scan_reader.h"

namespace kvd::service {

// A page is read when gRPC has taken the one before: a slow client costs the memory of one page,
// and all clients together what AnswerBudget allows. Each page waits for its connection's turn.
class KvService::ScanStream : public PagedStream<ScanStream, v1::ScanRequest, v1::ScanResponse> {
 public:
  static constexpr auto kOperation = RequestItem::kScan;
  using PagedStream::PagedStream;

  void Accept() {
    owner_->service_.RequestScan(&context_, &request_, &writer_, owner_->queue_, owner_->queue_,
                                 OnAccepted());
  }

  void Begin() {
    absl::Status options = CheckStreamOptions(request_);
    if (!options.ok()) return Finish(options);
    connection_ = owner_->loop_->requests()->Of(context_.peer());
    reader_ = std::make_shared<ScanReader>(owner_->loop_, owner_->dispatcher_, request_);
    NextPage();
  }

 private:
  void NextPage() {
    owner_->loop_->requests()->Add(connection_, [self = shared_from_this()] { self->ReadPage(); });
  }

  void ReadPage() {
    if (owner_->stopped_) return Finish(absl::UnavailableError("the store is stopping"));
    // The reader's pending request or timer owns it meanwhile. A reference from this stream would
    // be a cycle that outlives a stopped loop.
    std::shared_ptr<ScanReader> reader = std::move(reader_);
    reader->Next([self = shared_from_this(), weak = std::weak_ptr(reader)](auto page) {
      self->reader_ = weak.lock();
      if (!page.ok()) return self->Finish(page.status());
      self->response_ = *std::move(page);
      self->response_.clear_resume_key();
      self->response_.clear_rest_elsewhere();
      self->Write();
    });
  }

  void Write() {
    absl::Status admitted = Admit(response_, response_.ByteSizeLong());
    admitted.ok() ? Send(response_, &ScanStream::OnSent) : Finish(admitted);
  }

  void OnSent() { response_.done() ? Finish(absl::OkStatus()) : NextPage(); }

  v1::ScanResponse response_;
  std::shared_ptr<ScanReader> reader_;
  RequestQueue::ConnectionPtr connection_;
};

void KvService::AcceptScan() { std::make_shared<ScanStream>(this)->Accept(); }

}  // namespace kvd::service
