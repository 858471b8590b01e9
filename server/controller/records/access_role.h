// The part of the controller's leader in access control: it logs changes of users and roles, gives
// them to stores that poll, and checks invitations. Lives on the store's loop.
#pragma once

#include <map>
#include <memory>
#include <vector>

#include "server/auth/access_machine.h"
#include "server/auth/rules.h"
#include "server/controller/jobs/jobs_role.h"
#include "server/controller/role/leader_role.h"
#include "server/controller/role/machine_log.h"

namespace kvd::node {

// The reason with which a job is cancelled when its submitter no longer has a permission it needs.
std::string LostPermissionReason(const std::string& user);

// The limit of a job's submitter in bytes per second; 0: none.
uint64_t ByteRateOf(const acl::AccessMachine* machine, const std::string& submitter);

class AccessRole : public LeaderRole {
 public:
  // All given outlive it.
  AccessRole(Loop* loop, shard::DataGroup* group, const acl::AccessMachine* machine,
             const shardctrler::State* cluster, JobsRole* jobs)
      : loop_(loop),
        group_(group),
        machine_(machine),
        cluster_(cluster),
        jobs_(jobs),
        log_(loop, group, cluster) {}

  // Several times a second.
  void Tick() override;
  // A serialized AccessRequest. Requires: the group is ready.
  void Handle(const std::string& request, const StoreDone& done);
  // The store enforces the quotas of this revision.
  void NoteQuotaRevision(StoreId store, uint64_t revision) { quota_revisions_[store] = revision; }
  // OK if the store takes the place of a member, or has an invitation, which is used up then.
  void CheckInvitation(const wire::JoinStoreRequest& join, const MachineLog::Done& done);

 private:
  struct Poll {
    MonotonicTime at;
    uint64_t revision = 0;
    bool requires_tls = false;
  };

  void Read(const wire::AccessRequest& request, const StoreDone& done);
  void Change(const wire::AccessCommand& command, const StoreDone& done);
  // Answers once all stores have the record as it is now, or with those that lack it.
  void AwaitStores(bool quotas, const StoreDone& done);
  std::vector<uint64_t> StoresWithOldQuotas(uint64_t revision) const;
  // Members that have not polled lately, or whose last poll is not `good`.
  std::vector<uint64_t> StoresWithout(const std::function<bool(const Poll&)>& good) const;
  void CancelJobsWithoutRights();

  Loop* const loop_;
  shard::DataGroup* const group_;
  const acl::AccessMachine* const machine_;
  const shardctrler::State* const cluster_;
  JobsRole* const jobs_;
  std::map<StoreId, Poll> polls_;
  std::map<StoreId, uint64_t> quota_revisions_;
  std::unique_ptr<acl::Rules> rules_;  // by which jobs were last checked
  MonotonicTime next_job_check_ = kLongAgo;
  MachineLog log_;  // destroyed first: its callbacks use the other members
};

}  // namespace kvd::node
