// Checks the net effect of a staged bulk change against its quotas. Lives on the store's loop.
#pragma once

#include <functional>
#include <memory>

#include "server/controller/quotas/usage_survey.h"

namespace kvd::node {

class ChangeCheck {
 public:
  // RESOURCE_EXHAUSTED if the change does not fit, and NOT_FOUND if its rows are lost.
  using Done = std::function<void(const absl::Status&)>;

  // The pointers outlive it.
  ChangeCheck(Loop* loop, GroupCaller* caller, UsageSurvey::Query query, Done done)
      : loop_(loop), caller_(caller), query_(std::move(query)), done_(std::move(done)) {}

  // Calls back once, later, unless it is destroyed first.
  void Start();
  bool started() const { return survey_ != nullptr; }
  const internal::v1::QuotaTable& quotas() const { return query_.table; }

 private:
  void Decide(const absl::StatusOr<UsageSurvey::Result>& result);

  Loop* const loop_;
  GroupCaller* const caller_;
  UsageSurvey::Query query_;
  Done done_;
  std::unique_ptr<UsageSurvey> survey_;
};

}  // namespace kvd::node
