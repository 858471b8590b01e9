// Requests that name a job or a lease by its id: the permissions that they need depend on its
// owner and its keys.
#include <memory>
#include <vector>

#include "absl/strings/str_cat.h"
#include "proto/types/error.h"
#include "proto/types/error_rules.h"
#include "server/auth/rules.h"
#include "server/cluster/routing/group_caller.h"
#include "server/grpc/auth/gate.h"
#include "server/grpc/auth/lease_access.h"
#include "server/request/dispatcher.h"
#include "shardctrler/state/types.h"

namespace kvd::service {
namespace {

absl::Status CheckJob(const acl::Rights& user, const v1::JobStatus& job) {
  if (user.Is(job.spec().submitter(), job.spec().submitter_id()))
    return user.Check(acl::NeedOf(job.spec()));
  return absl::PermissionDeniedError(
      absl::StrCat("user ", user.name(), " has not submitted job ", job.job_id()));
}

// Reads the leases of one request, and the keys of those for which access depends on them.
class LeaseLookUp : public std::enable_shared_from_this<LeaseLookUp> {
 public:
  // Calls one of `decided` and `failed`, once.
  LeaseLookUp(Dispatcher* dispatcher, std::shared_ptr<const acl::Rights> user, acl::LeaseUse use,
              Gate::Done decided, Gate::Done failed)
      : dispatcher_(dispatcher),
        user_(std::move(user)),
        use_(use),
        decided_(std::move(decided)),
        failed_(std::move(failed)) {}

  void Show(const std::vector<uint64_t>& ids, bool keys) {
    RequestItem show;
    show.mutable_lease()->mutable_lease_ids()->Add(ids.begin(), ids.end());
    show.mutable_lease()->set_keys(keys);
    dispatcher_->Execute(std::move(show),
                         [self = shared_from_this(), keys](const ResponseItem& response) {
                           self->OnShown(response, keys);
                         });
  }

 private:
  void OnShown(const ResponseItem& response, bool with_keys) {
    absl::Status error = ErrorOf(response);
    // A redirect concerns the group of the leases, which need not be the group of the request.
    if (ActionFor(error) == ErrorAction::kRedirect)
      return failed_(BusyError(FromAbsl(error.message()), 50));
    if (!error.ok()) return failed_(error);
    for (const auto& lease : response.lease().leases()) {
      if (!with_keys && AccessDependsOnKeys(*user_, use_, lease)) {
        need_keys_.push_back(lease.lease_id());
        continue;
      }
      absl::Status allowed = CheckLeaseAccess(*user_, use_, lease);
      if (!allowed.ok()) return decided_(allowed);
    }
    if (need_keys_.empty()) return decided_(absl::OkStatus());
    uint64_t next = need_keys_.back();
    need_keys_.pop_back();
    Show({next}, /*keys=*/true);
  }

  Dispatcher* const dispatcher_;
  const std::shared_ptr<const acl::Rights> user_;
  const acl::LeaseUse use_;
  const Gate::Done decided_;
  const Gate::Done failed_;
  std::vector<uint64_t> need_keys_;
};

}  // namespace

void Gate::LookUp(Peer* peer, const Message& request, const Done& done) {
  acl::Need need = acl::NeedOf(request);
  auto decided = [this, peer, need, done](const absl::Status& verdict) {
    Record(*peer, need, nullptr, verdict);
    done(verdict);
  };
  if (need.job != 0) {
    internal::v1::StoreRequest get;
    get.mutable_get_job()->set_job_id(need.job);
    return caller_->ToLeader(shardctrler::kControllerGroup, std::move(get), milliseconds(3000),
                             [user = peer->rights, decided, done](const auto& told) {
                               told.ok() ? decided(CheckJob(*user, told->get_job().job()))
                                         : done(told.status());
                             });
  }
  std::make_shared<LeaseLookUp>(dispatcher_, peer->rights, need.lease_use, decided, done)
      ->Show(need.leases, /*keys=*/false);
}

}  // namespace kvd::service
