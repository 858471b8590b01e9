#include "server/recipes/census.h"

#include <algorithm>

#include "proto/types/error_rules.h"
#include "server/request/protocol/translate.h"

namespace kvd::served {
namespace {

constexpr size_t kSubjectsMax = 1'000;  // of each kind
constexpr Duration kRoundTime = std::chrono::seconds(3);
constexpr Duration kEmptyQueueKept = std::chrono::minutes(5);
// A count reads every key of its queue. This keeps the counts at 2% of the time.
constexpr int kPausePerWork = 50;
constexpr Duration kPauseMax = std::chrono::minutes(5);

}  // namespace

void Census::Note(Subject subject) {
  size_t& count = counts_[subject.first];
  if (count >= kSubjectsMax && !findings_.contains(subject)) return;
  auto [entry, added] = findings_.try_emplace(std::move(subject));
  count += added ? 1 : 0;
  entry->second.active_at = context_.loop->Now();
  if (!std::exchange(running_, true)) InspectAfter(kRoundTime);
}

void Census::InspectAfter(Duration pause) {
  timer_ = context_.loop->After(pause, [this] {
    auto next = findings_.upper_bound(current_);
    current_ = (next == findings_.end() ? findings_.begin() : next)->first;
    began_ = context_.loop->Now();
    Inspect("");
  });
}

void Census::Inspect(const std::string& page_token) {
  RequestItem request;
  if (current_.first == Kind::kQueue) {
    request.mutable_get_queue()->set_name(current_.second);
    request.mutable_get_queue()->set_page_token(page_token);
  } else {
    request.mutable_get_collection()->set_name(current_.second);
  }
  context_.execute(std::move(request),
                   lifetime_.Bind([this](const ResponseItem& response) { OnResponse(response); }));
}

void Census::OnResponse(const ResponseItem& response) {
  const v1::GetQueueResponse& queue = response.get_queue();
  if (!queue.next_page_token().empty()) return Inspect(queue.next_page_token());
  const MonotonicTime now = context_.loop->Now();
  const absl::Status error = service::ErrorOf(response);
  Finding& finding = findings_.at(current_);
  finding.response = response;
  if (queue.ready() + queue.taken() + queue.delayed() > 0 || !error.ok()) finding.active_at = now;
  const bool kept = !error.ok()                ? IsRetryable(error) || absl::IsOutOfRange(error)
                    : response.has_get_queue() ? now < finding.active_at + kEmptyQueueKept
                                               : response.get_collection().needs_repair();
  if (!kept) {
    findings_.erase(current_);
    --counts_[current_.first];
  }
  running_ = !findings_.empty();
  if (!running_) return;
  const Duration share = kRoundTime / std::ssize(findings_);
  // The time of a failure is mostly a wait for a leader.
  InspectAfter(error.ok() ? std::clamp((now - began_) * kPausePerWork, share, kPauseMax) : share);
}

std::map<std::string, v1::GetQueueResponse> Census::Queues() const {
  std::map<std::string, v1::GetQueueResponse> queues;
  for (const auto& [subject, finding] : findings_) {
    if (finding.response.has_get_queue()) queues[subject.second] = finding.response.get_queue();
  }
  return queues;
}

std::vector<std::string> Census::DamagedCollections() const {
  std::vector<std::string> names;
  for (const auto& [subject, finding] : findings_) {
    if (finding.response.get_collection().needs_repair()) names.push_back(subject.second);
  }
  return names;
}

}  // namespace kvd::served
