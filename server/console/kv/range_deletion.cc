#include "server/console/kv/range_deletion.h"

#include <algorithm>
#include <string>

#include "absl/strings/str_cat.h"
#include "kvd/v1/bulk.pb.h"
#include "proto/foundation/runtime/random_id.h"
#include "proto/types/error.h"
#include "proto/types/error_rules.h"
#include "server/console/kv/reads.h"
#include "server/console/kv/responses.h"

namespace kvd::console {
namespace {

// Begins the change, commits it, and counts the keys that existed just before the commit.
class RangeDeletion final : public KvExchange {
 public:
  explicit RangeDeletion(const KeyRange& range) : count_(ScanRequestFor(range)) {
    begin_.set_request_id(RandomId());
    begin_.set_kind("delete");
    v1::ChangeRange* deleted = begin_.add_ranges();
    *deleted->mutable_range() = count_.range();
    deleted->set_replace(true);
  }

  KvCall Begin() override { return {"Bulk/BeginChange", &begin_, &change_}; }

  KvStep OnSuccess() override {
    if (counting_) return Result(absl::StrCat(counted_.count()));
    if (change_.state() == v1::ChangeResponse::CANCELLED)
      return KvFailure{absl::AbortedError("the deletion was cancelled: " + change_.reason())};
    if (change_.state() != v1::ChangeResponse::COMMITTED) return Commit("it is in progress", 0);
    counting_ = true;
    count_.set_count_only(true);
    count_.mutable_read()->set_consistency(v1::ReadOptions::SNAPSHOT);
    count_.mutable_read()->set_timestamp(change_.committed() - 1);
    return KvCall{"Kv/Scan", &count_, &counted_};
  }

  KvStep OnError(const absl::Status& error) override {
    // The keys are deleted even if, for example, the user may not read them.
    if (counting_) return Result("null");
    if (commits_ == 0) return KvFailure{error};
    if (IsRetryable(error)) return Commit(error.message(), InfoOf(error).retry_after_ms);
    return commits_ == 1 ? KvFailure{error} : Undecided(error.message());
  }

 private:
  // The call is idempotent. `cause` explains why earlier calls have not finished the change.
  KvStep Commit(absl::string_view cause, uint64_t retry_after_ms) {
    constexpr int kCommitsMax = 30;
    if (commits_ == kCommitsMax) return Undecided(cause);
    commit_.set_change_id(change_.change_id());
    commit_.set_round(change_.round());
    const uint64_t delay_ms = commits_++ == 0 ? 0 : std::clamp<uint64_t>(retry_after_ms, 200, 2000);
    return KvCall{"Bulk/CommitChange", &commit_, &change_, std::chrono::milliseconds(delay_ms)};
  }

  KvFailure Undecided(absl::string_view cause) const {
    return {OutcomeUnknownError(absl::StrCat("the deletion, operation ", change_.change_id(),
                                             " of kvctl op list, is not confirmed: ", cause))};
  }

  service::HttpResponse Result(const std::string& count) const {
    return JsonObjectResponse(absl::StrCat(R"("deleted":)", count, ",",
                                           JsonVersionMember(change_.committed()),
                                           R"(,"undo_to":")", change_.committed() - 1, "\""));
  }

  v1::BeginChangeRequest begin_;
  v1::CommitChangeRequest commit_;
  v1::ChangeResponse change_;
  v1::ScanRequest count_;
  v1::ScanResponse counted_;
  int commits_ = 0;
  bool counting_ = false;
};

}  // namespace

KvExchangePtr MakeRangeDeletion(const KeyRange& range) {
  return std::make_unique<RangeDeletion>(range);
}

}  // namespace kvd::console
