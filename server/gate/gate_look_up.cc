// Requests that name a job or a lease by its id: the rights that they need depend on its keys.
#include "absl/strings/str_cat.h"
#include "server/access/rules.h"
#include "server/gate/gate.h"
#include "server/node/calls/group_caller.h"
#include "server/request/dispatcher.h"
#include "shardctrler/types.h"

namespace kvd::service {
namespace {

absl::Status CheckJob(const acl::Rights& user, const v1::JobStatus& job) {
  if (job.spec().submitter() == user.name()) return user.Check(acl::NeedOf(job.spec()));
  return absl::PermissionDeniedError(
      absl::StrCat("user ", user.name(), " has not submitted job ", job.job_id()));
}

absl::Status CheckLease(const acl::Rights& user, acl::Right right, const v1::LeaseResponse& shown) {
  for (const auto& lease : shown.leases()) {
    acl::Need need{.level = acl::Level::kUser};
    for (const std::string& key : lease.keys())
      need.uses.push_back({right, acl::Use::Shape::kKey, key});
    if (lease.more_keys()) need.uses.push_back({right, acl::Use::Shape::kPrefix, ""});
    if (user.Check(need).ok()) continue;
    // The user must not learn the key.
    return absl::PermissionDeniedError(absl::StrCat(
        "user ", user.name(), " has no ", acl::kRightNames[static_cast<size_t>(right)],
        " right on ", lease.more_keys() ? "all keys, as is needed for over 1,000 keys" : "a key",
        " of lease ", lease.lease_id()));
  }
  return absl::OkStatus();
}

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
  RequestItem show;
  show.mutable_lease()->add_lease_ids(need.lease);
  show.mutable_lease()->set_keys(true);
  acl::Right right = need.changes ? acl::Right::kWrite : acl::Right::kRead;
  dispatcher_->Execute(
      std::move(show), [user = peer->rights, right, decided, done](const ResponseItem& told) {
        told.has_error() ? done(ErrorOf(told)) : decided(CheckLease(*user, right, told.lease()));
      });
}

}  // namespace kvd::service
