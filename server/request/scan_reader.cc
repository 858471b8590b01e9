#include "server/request/scan_reader.h"

#include <algorithm>

#include "proto/foundation/base/fault_point.h"
#include "proto/foundation/base/limits.h"
#include "proto/types/error_rules.h"
#include "proto/types/page_token.h"
#include "server/request/protocol/paged_scan.h"

namespace kvd::service {
namespace {

// Where no leader is known, or the one that is does not lead any more, or a shard is on its way:
// asked again this often, and no longer than an election may take without any page.
constexpr Duration kAgainAfter = milliseconds(20);
constexpr Duration kAgainMax = std::chrono::seconds(3);

}  // namespace

ScanReader::ScanReader(Loop* loop, Dispatcher* dispatcher, v1::ScanRequest request)
    : loop_(loop), dispatcher_(dispatcher), request_(std::move(request)) {
  request_.clear_probe();
  // A stale scan too: the first group's clock stands still while the group is idle, and says
  // nothing about how stale the other groups would be at that timestamp.
  const v1::ReadOptions& read = request_.read();
  as_of_now_ = read.consistency() != v1::ReadOptions::SNAPSHOT || read.timestamp() == 0;
}

void ScanReader::Next(Page page) {
  page_ = std::move(page);
  progress_at_ = loop_->Now();
  Ask();
}

void ScanReader::FindTimestamp(Page page) {
  page_ = std::move(page);
  progress_at_ = loop_->Now();
  only_probes_ = true;
  probe_ = request_;
  probe_.set_probe(true);
  Probe();
}

void ScanReader::Finish(absl::StatusOr<v1::ScanResponse> page) {
  Page told = std::move(page_);
  page_ = nullptr;
  told(std::move(page));
}

bool ScanReader::Again(const absl::Status& status, const std::function<void()>& what) {
  if (!IsRetryable(status) || loop_->Now() - progress_at_ >= kAgainMax) return false;
  again_ = loop_->After(kAgainAfter, [self = shared_from_this(), what] {
    self->again_.reset();
    what();
  });
  return true;
}

void ScanReader::ReadAt(Timestamp at) {
  v1::ReadOptions* read = request_.mutable_read();
  read->Clear();
  read->set_consistency(v1::ReadOptions::SNAPSHOT);
  read->set_timestamp(at.value());
}

// One group after the other, as each says where the next one begins.
void ScanReader::Probe() {
  KVD_FAULT_POINT(kScanProbes);
  RequestItem item;
  *item.mutable_scan() = probe_;
  dispatcher_->Execute(std::move(item), [self = shared_from_this()](const ResponseItem& answer) {
    self->OnProbed(answer);
  });
}

void ScanReader::OnProbed(const ResponseItem& answer) {
  absl::Status status = ErrorOf(answer);
  if (!status.ok()) {
    if (Again(status, [self = shared_from_this()] { self->Probe(); })) return;
    return Finish(status);
  }
  progress_at_ = loop_->Now();
  at_ = std::max(at_, Timestamp(answer.scan().read_timestamp()));
  if (!answer.scan().done()) {
    ContinueBehind(answer.scan(), &probe_);
    return Probe();
  }
  if (only_probes_) {
    v1::ScanResponse page;
    page.set_read_timestamp(at_.value());
    return Finish(std::move(page));
  }
  as_of_now_ = false;
  ReadAt(at_);
  Ask();
}

void ScanReader::Ask() {
  RequestItem item;
  *item.mutable_scan() = request_;
  dispatcher_->Execute(std::move(item), [self = shared_from_this()](ResponseItem out) {
    self->OnAnswer(std::move(out));
  });
}

void ScanReader::OnAnswer(ResponseItem answer) {
  timing_ = answer.timing();
  absl::Status status = ErrorOf(answer);
  if (!status.ok()) {
    if (Again(status, [self = shared_from_this()] { self->Ask(); })) return;
    return Finish(status);
  }
  v1::ScanResponse page = std::move(*answer.mutable_scan());
  bool enough = request_.limit() != 0 && page.count() >= request_.limit();
  if (as_of_now_ && page.rest_elsewhere() && !enough) {
    // The page was read as of when its own group is: all of it is read again.
    at_ = Timestamp(page.read_timestamp());
    probe_ = request_;
    probe_.set_probe(true);
    return Probe();
  }
  as_of_now_ = false;
  rows_ += page.count();
  if (request_.limit() != 0) {
    request_.set_limit(enough ? 0 : request_.limit() - page.count());
    if (enough) page.set_done(true);
  }
  if (enough && !page.rows().empty())
    page.set_next_page_token(PageTokenAfter(page.rows().rbegin()->key(), request_.reverse()));
  page.set_count(rows_);
  ContinueBehind(page, &request_);
  ReadAt(Timestamp(page.read_timestamp()));
  Finish(std::move(page));
}

}  // namespace kvd::service
