// Applies the store's BackgroundBudget to the work in progress.
#include <algorithm>

#include "server/backup/agent/agent.h"
#include "server/node/node.h"

namespace kvd::node {

bool Node::ServesRequests() {
  // The periodic tasks of an idle group stay below this number in a second.
  constexpr uint64_t kBusyRequests = 50;
  if (loop_->Now() < next_request_count_) return serves_requests_;
  next_request_count_ = loop_->Now() + std::chrono::seconds(1);
  uint64_t requests = 0;
  for (const auto& [id, local] : groups_->all()) requests += local.group->TakeRequests();
  return serves_requests_ = requests >= kBusyRequests;
}

void Node::PaceBackgroundWork() {
  raft::CopyDemand copies;
  for (size_t i = 0; i < host_->size(); ++i) host_->host(i)->AddCopyDemand(&copies);
  size_t balancing = copies.balance_snapshots + (importer_->active() ? 1 : 0);
  uint64_t rate = options_.background_bytes_per_second;
  budget_ = DivideBudget(rate != 0 ? rate : DefaultBackgroundRate(options_.cores),
                         {.serves_requests = ServesRequests(),
                          .compaction_debt = host_->host(0)->pressure().compaction_debt,
                          .repair = copies.repair_snapshots > 0,
                          .backup = backup_agent_ != nullptr && backup_agent_->scans(),
                          .balance = balancing > 0,
                          .catching_up = copies.catching_up});
  auto each = [](uint64_t share, size_t count) { return share / std::max<size_t>(count, 1) + 1; };
  uint64_t repair = each(budget_.repair, copies.repair_snapshots);
  uint64_t balance = each(budget_.balance_snapshots, balancing);
  for (size_t i = 0; i < host_->size(); ++i) host_->host(i)->PaceSnapshots(repair, balance);
  importer_->SetShare(each(budget_.balance, balancing));
  if (backup_agent_ != nullptr) backup_agent_->SetShare(budget_.backup);
}

}  // namespace kvd::node
