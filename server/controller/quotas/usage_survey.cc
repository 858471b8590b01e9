#include "server/controller/quotas/usage_survey.h"

#include <algorithm>

#include "proto/foundation/runtime/backoff.h"
#include "proto/types/error.h"

namespace kvd::node {

UsageSurvey::UsageSurvey(Loop* loop, GroupCaller* caller, Query query, Done done)
    : loop_(loop), caller_(caller), done_(std::move(done)), result_{std::move(query.table)} {
  for (auto& entry : *result_.table.mutable_entries()) {
    result_.effects[entry.prefix()] = {};
    for (internal::v1::GroupUsage& usage : *entry.mutable_groups()) {
      Call& call = calls_[GroupId(usage.group_id())];
      call.request.add_prefixes(entry.prefix());
      call.usages.push_back(&usage);
    }
  }
  for (auto& [group, call] : calls_) {
    call.request.set_group_id(group.value());
    call.request.set_request_id(loop_->random().Next());
    call.request.set_exact(query.exact);
    for (auto [it, end] = query.tokens.equal_range(group); it != end; ++it)
      call.request.add_tokens(it->second);
    call.timer = loop_->After(Duration::zero(), [this, group = group] { Ask(group); });
  }
  if (calls_.empty()) Finish(result_);
}

void UsageSurvey::Ask(GroupId group) {
  wire::StoreRequest request;
  request.set_usage(calls_.at(group).request.SerializeAsString());
  caller_->ToLeader(group, std::move(request), milliseconds(1'000),
                    lifetime_.Bind([this, group](const auto& response) {
                      if (calls_.contains(group)) OnResponse(group, response);
                    }));
}

void UsageSurvey::OnResponse(GroupId group, const absl::StatusOr<wire::StoreResponse>& response) {
  Call& call = calls_.at(group);
  internal::v1::UsageResponse parsed;
  bool valid = response.ok() && parsed.ParseFromString(response->usage()) &&
               parsed.entries_size() == call.request.prefixes_size();
  bool has_rows = !call.request.tokens().empty();
  if (has_rows && (absl::IsNotFound(response.status()) || absl::IsDataLoss(response.status())))
    return Finish(response.status());
  if (!valid && (has_rows || ReasonOf(response.status()) == ErrorReason::kBusy)) {
    constexpr Backoff kSurveyBackoff{milliseconds(4), milliseconds(100)};
    call.timer = loop_->After(kSurveyBackoff.Delay(call.retries++), [this, group] { Ask(group); });
    return;
  }
  for (int i = 0; i < call.request.prefixes_size(); ++i) {
    internal::v1::GroupUsage& usage = *call.usages[static_cast<size_t>(i)];
    usage.set_complete(false);
    if (!valid) continue;
    if (parsed.entries(i).has_usage()) usage = parsed.entries(i).usage();
    shard::ChangeEffect& effect = result_.effects[call.request.prefixes(i)];
    effect.added += parsed.entries(i).added();
    effect.removed += parsed.entries(i).removed();
  }
  calls_.erase(group);
  if (calls_.empty()) Finish(result_);
}

void UsageSurvey::Finish(const absl::StatusOr<Result>& result) {
  calls_.clear();
  loop_->Post(lifetime_.Bind([done = std::move(done_), result] { done(result); }));
}

}  // namespace kvd::node
