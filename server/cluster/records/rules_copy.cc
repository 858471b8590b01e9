#include "server/cluster/records/rules_copy.h"

#include "shardctrler/state/types.h"

namespace kvd::node {

void AskAccess(GroupCaller* caller, const wire::AccessRequest& request, Duration timeout,
               std::function<void(absl::StatusOr<wire::AccessResponse>)> done) {
  wire::StoreRequest wrapped;
  wrapped.set_access(request.SerializeAsString());
  auto unwrap = [done = std::move(done)](const absl::StatusOr<wire::StoreResponse>& told) {
    if (!told.ok()) return done(told.status());
    wire::AccessResponse answer;
    if (!told->has_access() || !answer.ParseFromString(told->access()))
      return done(absl::DataLossError("the controller's response is malformed"));
    done(std::move(answer));
  };
  caller->ToLeader(shardctrler::kControllerGroup, std::move(wrapped), timeout, std::move(unwrap),
                   /*once=*/request.has_command());
}

RulesCopy::RulesCopy(Loop* loop, GroupCaller* caller, Options options)
    : loop_(loop),
      caller_(caller),
      options_(std::move(options)),
      trusted_until_(options_.known_off ? MonotonicTime::max() : kLongAgo),
      rules_(std::make_shared<acl::Rules>(wire::AccessRecord())) {}

void RulesCopy::Poll() {
  constexpr Duration kInterval = milliseconds(300);
  timer_.reset();
  wire::AccessRequest request;
  request.set_store_id(options_.store.value());
  request.set_requires_tls(options_.requires_tls);
  if (revision_) request.set_revision(*revision_);
  AskAccess(caller_, request, std::chrono::seconds(2),
            [this, kInterval, sent = loop_->Now()](const auto& answer) {
              // The next poll confirms a new revision, for which the author of the change waits.
              bool news = answer.ok() && Take(*answer, sent);
              timer_ = loop_->After(news ? Duration::zero() : kInterval, [this] { Poll(); });
            });
}

bool RulesCopy::Take(const wire::AccessResponse& answer, MonotonicTime sent) {
  epoch_ = loop_->Now() - milliseconds(answer.now_ms());
  if (answer.has_record()) {
    auto rules = std::make_shared<acl::Rules>(answer.record());
    MutexLock lock(&mutex_);
    rules_ = std::move(rules);
    ++generation_;
  }
  bool enabled = rules()->enabled();
  trusted_until_ = enabled ? sent + kTrustedFor : MonotonicTime::max();
  if (!answer.has_record() || !options_.note(enabled).ok()) return false;
  revision_ = answer.record().revision();
  return true;
}

std::shared_ptr<const acl::Rules> RulesCopy::rules() const {
  MutexLock lock(&mutex_);
  return rules_;
}

uint64_t RulesCopy::MillisAt(MonotonicTime when) const {
  return static_cast<uint64_t>((when - epoch_.load()) / milliseconds(1));
}

}  // namespace kvd::node
