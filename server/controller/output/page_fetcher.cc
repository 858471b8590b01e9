#include "server/controller/output/page_fetcher.h"

#include <algorithm>

#include "kvd/internal/v1/bulk_store.pb.h"

namespace kvd::node {
namespace {

constexpr Duration kPageTimeout = milliseconds(10'000);
constexpr size_t kPagesInFlightMax = 16;
constexpr size_t kPageBytesMin = 1 << 10;

}  // namespace

PageFetcher::PageFetcher(Loop* loop, GroupCaller* caller,
                         const std::vector<jobs::Port::Winner>& files, std::string prefix,
                         size_t budget_bytes, OnPage on_page)
    : loop_(loop),
      caller_(caller),
      prefix_(std::move(prefix)),
      budget_bytes_(budget_bytes),
      on_page_(std::move(on_page)) {
  for (const jobs::Port::Winner& file : files) {
    queued_.push_back(static_cast<uint32_t>(files_.size()));
    files_.push_back({.source = file});
  }
  SendQueued();
}

void PageFetcher::Fetch(uint32_t file, bool urgent) {
  File& state = files_.at(file);
  if (state.done || std::exchange(state.requested, true)) return;
  if (!std::exchange(state.active, true)) ++active_;
  if (urgent) return Send(file, /*urgent=*/true);
  queued_.push_back(file);
  SendQueued();
}

void PageFetcher::SendQueued() {
  for (; !queued_.empty() && in_flight_ < kPagesInFlightMax; queued_.pop_front())
    Send(queued_.front(), /*urgent=*/false);
}

void PageFetcher::Send(uint32_t index, bool urgent) {
  const File& file = files_[index];
  const jobs::AttemptId& attempt = file.source.attempt;
  wire::OutputPageRequest page;
  page.set_job_id(attempt.job.value());
  page.set_phase(static_cast<uint32_t>(attempt.task.phase));
  page.set_task(attempt.task.number);
  page.set_attempt(attempt.number);
  page.set_from(file.rows);
  page.set_last_key(file.last_key);
  page.set_prefix(prefix_);
  size_t share = budget_bytes_ / (file.active ? active_ : files_.size());
  page.set_bytes_max(static_cast<uint32_t>(std::max(share, kPageBytesMin)));
  page.set_at_least_one(urgent);
  wire::StoreRequest request;
  request.set_output_page(page.SerializeAsString());
  ++in_flight_;
  caller_->ToStore(file.source.store, std::move(request), kPageTimeout,
                   [this, alive = lifetime_.Observe(), index](const auto& response) {
                     if (alive.expired()) return;
                     if (response.ok()) return OnResponse(index, response);
                     // An error can be reported before ToStore has returned.
                     loop_->Post(alive.Bind(
                         [this, index, status = response.status()] { OnResponse(index, status); }));
                   });
}

void PageFetcher::OnResponse(uint32_t index, const absl::StatusOr<wire::StoreResponse>& response) {
  // The callback may destroy this object.
  OnPage on_page = on_page_;
  --in_flight_;
  if (!response.ok()) return on_page(index, response.status());
  wire::OutputPageResponse page;
  if (!response->has_output_page() || !page.ParseFromString(response->output_page()))
    return on_page(index, absl::InternalError("a page of a job's output is malformed"));
  File& file = files_[index];
  file.rows += page.count();
  file.last_key = page.last_key();
  file.requested = false;
  file.done = !page.has_next_key();
  if (file.done && file.active) --active_;
  SendQueued();
  OutputMerger::Page rows{.file = index, .rows = std::move(*page.mutable_rows())};
  if (!file.done) rows.next_key = page.next_key();
  on_page(index, std::move(rows));
}

}  // namespace kvd::node
