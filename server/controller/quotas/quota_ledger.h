// The quotas of the cluster, with the usage that the groups' leaders have reported. Kept in memory
// by the controller's leader. Pure.
#pragma once

#include <map>
#include <string>

#include "server/auth/access_machine.h"
#include "server/cluster/quotas/quota_totals.h"
#include "server/cluster/quotas/usage_messages.h"
#include "shardctrler/state/state.h"

namespace kvd::node {

class QuotaLedger {
 public:
  // All outlive it.
  QuotaLedger(const acl::AccessMachine* access, const shardctrler::State* cluster,
              const QuotaTotalsMachine* totals)
      : access_(access), cluster_(cluster), totals_(totals) {}

  void Take(const internal::v1::QuotaTable& report);
  void Clear() { reported_.clear(); }

  // All quotas, including the history limits of keyspaces. Each lists the groups that serve or
  // receive its keys. Forgets the reports of other groups.
  internal::v1::QuotaTable Table();
  v1::ListQuotasResponse ToList(const internal::v1::QuotaTable& table) const;
  uint64_t revision() const { return access_->record().revision(); }

 private:
  std::map<std::string, StorageQuota> Quotas() const;

  const acl::AccessMachine* const access_;
  const shardctrler::State* const cluster_;
  const QuotaTotalsMachine* const totals_;
  std::map<std::string, std::map<GroupId, internal::v1::GroupUsage>> reported_;  // by prefix
};

}  // namespace kvd::node
