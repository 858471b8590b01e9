#include "client/lib/bulk/bulk_change.h"

#include <future>
#include <thread>
#include <tuple>
#include <utility>

#include "absl/strings/cord.h"
#include "absl/strings/str_cat.h"
#include "proto/foundation/encoding/utf8.h"
#include "proto/foundation/runtime/random_id.h"
#include "proto/types/error.h"
#include "proto/types/error_rules.h"

namespace kvd::client {
namespace {

using BulkClock = std::chrono::steady_clock;

// A store may need this long for one call.
constexpr CallOptions kBulkCall{.takes = std::chrono::seconds(10)};
constexpr std::chrono::milliseconds kBulkRetryPause{50};
// A sixth of the cluster's default timeout of a change.
constexpr std::chrono::seconds kKeepChangeInterval{5};
constexpr size_t kStageRequestBytes = 1 << 20;
constexpr size_t kDescriptionBytesMax = 256;
constexpr uint64_t kRoundsMax = 100;

}  // namespace

absl::Status BulkChange::CheckCancelled() const {
  if (!cancelled_ && (options_.cancel == nullptr || !*options_.cancel)) return absl::OkStatus();
  return absl::CancelledError("the bulk change was cancelled");
}

template <class Request>
BulkChange::Response BulkChange::Call(Method<Request> method, const Request& request) {
  auto end = BulkClock::now() + AtMostTimeMax(options_.retry_timeout);
  while (true) {
    Response response = connection_->stores.Call(method, request, kBulkCall);
    if (response.ok() || !IsRetryable(response.status())) return response;
    if (absl::Status cancelled = CheckCancelled(); !cancelled.ok()) return cancelled;
    // Without the detail: a request of an undecided change has no outcome to be unknown.
    if (BulkClock::now() >= end)
      return absl::Status(response.status().code(), response.status().message());
    std::this_thread::sleep_for(kBulkRetryPause);
  }
}

absl::Status BulkChange::Accept(Response response) {
  if (!response.ok()) return response.status();
  state_ = *std::move(response);
  if (state_.over_quota()) return QuotaError(state_.reason());
  if (state_.state() == v1::ChangeResponse::CANCELLED) {
    return absl::AbortedError(
        absl::StrCat("bulk change ", state_.change_id(), " was cancelled: ", state_.reason()));
  }
  if (state_.round() <= progress_.round || state_.state() == v1::ChangeResponse::COMMITTED)
    return absl::OkStatus();
  absl::Status moved = absl::AbortedError(
      absl::StrCat("a shard has moved during round ", progress_.round, " of bulk change ",
                   state_.change_id(), "; nothing was changed"));
  if (options_.exclusive) moved.SetPayload(kBulkStaleUrl, absl::Cord());
  return moved;
}

absl::Status BulkChange::Begin(uint64_t rows, uint64_t bytes) {
  v1::BeginChangeRequest request;
  request.set_request_id(RandomId());
  for (const BulkRange& range : options_.ranges) {
    v1::ChangeRange* added = request.add_ranges();
    added->mutable_range()->set_start(range.start);
    added->mutable_range()->set_end(range.end);
    added->set_replace(range.replace);
  }
  request.set_kind(ToUtf8(options_.kind));
  request.set_description(CutUtf8(ToUtf8(options_.description), kDescriptionBytesMax));
  request.set_expected_rows(rows);
  request.set_expected_bytes(bytes);
  request.set_exclusive(options_.exclusive);
  auto end = BulkClock::now() + AtMostTimeMax(options_.conflict_timeout);
  auto report_at = BulkClock::now() + std::chrono::seconds(1);
  while (true) {
    if (absl::Status cancelled = CheckCancelled(); !cancelled.ok()) return cancelled;
    Response response = Call(&Stub::BeginChange, request);
    if (response.ok()) progress_ = {response->change_id(), response->round()};
    if (!absl::IsAborted(response.status()) || BulkClock::now() >= end) {
      if (absl::Status begun = Accept(std::move(response)); !begun.ok()) return begun;
      break;
    }
    if (options_.waiting && BulkClock::now() >= report_at) {
      options_.waiting(response.status());
      report_at = BulkClock::time_point::max();
    }
    std::this_thread::sleep_for(kBulkRetryPause);
  }
  keeper_ = std::make_unique<PeriodicThread>(
      kKeepChangeInterval, kKeepChangeInterval,
      [this, id = state_.change_id(), open = true]() mutable { open = open && KeepAlive(id); });
  return absl::OkStatus();
}

bool BulkChange::KeepAlive(uint64_t id) {
  if (!CheckCancelled().ok()) {
    // An idle exclusive change would block other writers until its timeout.
    v1::CancelChangeRequest cancel;
    cancel.set_change_id(id);
    return !connection_->stores.Call(&Stub::CancelChange, cancel).ok();
  }
  v1::KeepChangeRequest request;
  request.set_change_id(id);
  // The next request of the change reports any failure.
  connection_->stores.Call(&Stub::KeepChange, request).IgnoreError();
  return true;
}

void BulkChange::Report() const {
  if (options_.progress) options_.progress(progress_);
}

// One request is in flight while the next one is assembled.
absl::Status BulkChange::Stage(const BlockSource& source) {
  v1::StageBlocksRequest request;
  size_t bytes = 0;
  uint64_t rows = 0;
  uint64_t rows_in_flight = 0;
  std::future<Response> in_flight;
  auto await = [&] {
    if (!in_flight.valid()) return CheckCancelled();
    if (absl::Status staged = Accept(in_flight.get()); !staged.ok()) return staged;
    progress_.rows_sent += rows_in_flight;
    Report();
    return CheckCancelled();
  };
  auto send = [&] {
    if (absl::Status status = await(); !status.ok()) return status;
    request.set_change_id(progress_.change_id);
    request.set_round(progress_.round);
    in_flight = std::async(std::launch::async, [this, sent = std::exchange(request, {})] {
      return Call(&Stub::StageBlocks, sent);
    });
    rows_in_flight = std::exchange(rows, 0);
    bytes = 0;
    return absl::OkStatus();
  };
  absl::Status status = source(state_.opened(), [&](std::string block, uint64_t block_rows) {
    // A store decodes all rows of a request, however well they are compressed.
    bytes += std::max(block.size(), kRowBlockBytes / 4);
    rows += block_rows;
    request.add_blocks(std::move(block));
    return bytes >= kStageRequestBytes ? send() : absl::OkStatus();
  });
  if (status.ok() && rows > 0) status = send();
  return status.ok() ? await() : status;
}

absl::Status BulkChange::Publish() {
  v1::CommitChangeRequest request;
  request.set_change_id(progress_.change_id);
  request.set_round(progress_.round);
  request.set_rows(progress_.rows_sent);
  progress_.committing = true;
  while (true) {
    Response response = Call(&Stub::CommitChange, request);
    if (!response.ok()) return Resolve(response.status());
    absl::Status status = Accept(std::move(response));
    if (!status.ok() || state_.state() == v1::ChangeResponse::COMMITTED) return status;
    Report();
    if (absl::Status cancelled = CheckCancelled(); !cancelled.ok()) return Resolve(cancelled);
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }
}

// An earlier attempt of the commit may have arrived, so only the cluster knows the outcome.
absl::Status BulkChange::Resolve(const absl::Status& error) {
  auto end = BulkClock::now() + kBulkCall.takes;
  do {
    Response response = SendCancel();
    if (!response.ok()) break;
    state_ = *std::move(response);
    if (state_.state() == v1::ChangeResponse::COMMITTED) return absl::OkStatus();
    if (state_.state() == v1::ChangeResponse::CANCELLED) return error;
    std::this_thread::sleep_for(kBulkRetryPause);
  } while (BulkClock::now() < end);
  return OutcomeUnknownError(
      absl::StrCat("bulk change ", progress_.change_id,
                   " takes effect entirely or not at all: ", error.message()));
}

absl::StatusOr<BulkResult> BulkChange::Commit(const BlockSource& source, uint64_t rows) {
  while (true) {
    progress_ = {state_.change_id(), state_.round(), 0, rows, false};
    absl::Status status = Stage(source);
    if (status.ok() && options_.before_commit) status = options_.before_commit();
    if (status.ok()) status = CheckCancelled();
    if (status.ok()) status = Publish();
    if (status.ok()) break;
    bool restage = absl::IsAborted(status) && state_.round() > progress_.round &&
                   state_.state() != v1::ChangeResponse::CANCELLED;
    if (!restage || options_.exclusive || state_.round() > kRoundsMax) return status;
  }
  return BulkResult{state_.committed(), progress_.rows_sent, 0,
                    std::chrono::seconds(state_.undo_seconds())};
}

BulkChange::Response BulkChange::SendCancel() {
  cancel_sent_ = true;
  v1::CancelChangeRequest request;
  request.set_change_id(state_.change_id());
  return connection_->stores.Call(&Stub::CancelChange, request);
}

void BulkChange::Close() {
  // After a fork the thread is the parent's, and cannot be joined.
  if (process_.forked()) std::ignore = keeper_.release();
  if (keeper_ == nullptr) return;
  bool over = state_.state() == v1::ChangeResponse::COMMITTED ||
              state_.state() == v1::ChangeResponse::CANCELLED;
  // If the request fails, the change ends at its timeout.
  if (!over && !cancel_sent_) SendCancel().IgnoreError();
  keeper_.reset();
}

}  // namespace kvd::client
