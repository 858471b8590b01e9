// The controller leader's part in storage quotas: it passes the usage of each group to the others,
// and checks bulk changes. Lives on the store's loop.
#pragma once

#include <list>
#include <memory>
#include <string>

#include "kvd/internal/v1/bulk_store.pb.h"
#include "server/controller/quotas/change_check.h"
#include "server/controller/quotas/quota_ledger.h"
#include "server/controller/role/leader_role.h"
#include "server/controller/role/machine_log.h"
#include "server/group/data_group.h"

namespace kvd::node {

class QuotaRole : public LeaderRole {
 public:
  // All given outlive it. `group` is the controller's.
  QuotaRole(Loop* loop, shard::DataGroup* group, GroupCaller* caller,
            const acl::AccessMachine* access, const shardctrler::State* cluster,
            const QuotaTotalsMachine* totals)
      : loop_(loop),
        group_(group),
        caller_(caller),
        cluster_(cluster),
        totals_(totals),
        ledger_(access, cluster, totals),
        log_(loop, group, cluster) {}
  ~QuotaRole() override;

  // Several times a second.
  void Tick() override;

  // The functions below require that the group is ready.
  // Takes a store's report, and returns the serialized table of all quotas.
  const std::string& Exchange(const internal::v1::QuotaTable& report);
  // With the usage of the last reports.
  v1::ListQuotasResponse Reported() { return ledger_.ToList(ledger_.Table()); }
  // Asks the groups for their usage, and responds with the list.
  void List(const StoreDone& done);

  // Checks the staged rows; null if no quota applies. Later changes under the same quotas wait
  // until the check is destroyed, so keep it until the groups have committed.
  std::shared_ptr<ChangeCheck> CheckCommit(const internal::v1::BulkRecord& record,
                                           ChangeCheck::Done done);

 private:
  struct Listing {
    StoreDone done;
    std::unique_ptr<UsageSurvey> survey;
  };

  void StartChecks();

  Loop* const loop_;
  const shard::DataGroup* const group_;
  GroupCaller* const caller_;
  const shardctrler::State* const cluster_;
  const QuotaTotalsMachine* const totals_;
  QuotaLedger ledger_;
  QuotaTotalsSampler sampler_;
  MachineLog log_;
  // Shared by the reports of a short time.
  std::string table_;
  uint64_t table_revision_ = 0;
  MonotonicTime table_expires_ = kLongAgo;
  std::list<Listing> listings_;
  std::list<std::weak_ptr<ChangeCheck>> checks_;  // the oldest first
};

}  // namespace kvd::node
