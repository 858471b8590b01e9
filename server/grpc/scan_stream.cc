// The Scan method of the Kv service.
#include "server/grpc/paged_stream.h"
#include "server/request/protocol/request_options.h"
#include "server/request/scan_reader.h"

namespace kvd::service {

// A page is read when gRPC has taken the one before: a slow client costs the memory of one page,
// which is reserved before the page is read. Each page is admitted like a request.
class KvService::ScanStream : public PagedStream<ScanStream, v1::ScanRequest, v1::ScanResponse> {
 public:
  static constexpr auto kOperation = RequestItem::kScan;
  static constexpr char kMethod[] = "Scan";
  using PagedStream::PagedStream;

  void Accept() {
    owner_->service_.RequestScan(&context_, &request_, &writer_, owner_->queue_, owner_->queue_,
                                 OnAccepted());
  }

  void Begin() {
    absl::Status options = CheckStreamOptions(request_);
    if (!options.ok()) return Finish(options);
    request_.mutable_header()->set_owner(ticket_->owner().id);
    reader_ = std::make_shared<ScanReader>(owner_->loop_, owner_->dispatcher_, request_);
    NextPage();
  }

 private:
  void NextPage() {
    page_began_ = owner_->loop_->Now();
    ticket_->waits() = {};
    size_t page_bytes = request_.page_bytes() == 0 ? kScanPageBytesDefault : request_.page_bytes();
    ticket_->Admit({.memory = std::min(page_bytes, kScanPageBytesMax), .reads_values = true},
                   [self = shared_from_this()] { self->ReadPage(); });
  }

  // A page cannot be interrupted, and takes long where keys have many versions. An owner that has
  // to pause for others therefore gets small pages.
  uint32_t PageBytesNow() const {
    constexpr uint32_t kSharedPageBytes = 16 << 10;
    auto asked = static_cast<uint32_t>(request_.page_bytes());
    bool pauses = owner_->loop_->Now() < ticket_->owner().pace.paused_until + milliseconds(100);
    if (!pauses) return asked;
    return asked == 0 ? kSharedPageBytes : std::min(asked, kSharedPageBytes);
  }

  void ReadPage() {
    if (owner_->stopped_) return Finish(absl::UnavailableError("the store is stopping"));
    if (request_.page_bytes() <= kScanPageBytesMax) reader_->set_page_bytes(PageBytesNow());
    // The reader's pending request or timer owns it meanwhile. A reference from this stream would
    // be a cycle that outlives a stopped loop.
    std::shared_ptr<ScanReader> reader = std::move(reader_);
    reader->Next([self = shared_from_this(), weak = std::weak_ptr(reader)](auto page) {
      self->reader_ = weak.lock();
      self->LogIfSlow(page.status());
      if (!page.ok()) return self->Finish(page.status());
      self->response_ = *std::move(page);
      self->response_.clear_resume_key();
      self->response_.clear_rest_elsewhere();
      self->Write();
    });
  }

  void Write() {
    if (absl::Status allowed = pass_.Next(response_); !allowed.ok()) return Finish(allowed);
    size_t bytes = response_.ByteSizeLong();
    ticket_->ReleaseSlot(/*succeeded=*/true);
    ticket_->connection().NoteRead(bytes);
    ticket_->HoldResponse(bytes);
    Send(response_, &ScanStream::OnSent);
    response_.mutable_rows()->DeleteSubrange(0, response_.rows_size());
  }

  void LogIfSlow(const absl::Status& status) {
    admission::SlowLog& log = ticket_->queue().slow_log();
    Duration took = owner_->loop_->Now() - page_began_;
    if (!log.IsSlow(took)) return;
    if (reader_ != nullptr) ticket_->waits().Add(reader_->timing());
    log.Add(ticket_->connection(),
            {"scan", admission::KeyStart(request_.range().start()),
             admission::KeyStart(request_.range().end()), took, ticket_->waits(), status.code()});
  }

  void OnSent() { response_.done() ? Finish(absl::OkStatus()) : NextPage(); }

  v1::ScanResponse response_;
  std::shared_ptr<ScanReader> reader_;
  MonotonicTime page_began_;
};

void KvService::AcceptScan() { std::make_shared<ScanStream>(this)->Accept(); }

}  // namespace kvd::service
