#include "server/node/background_pacer.h"

#include <algorithm>

#include "server/backup/agent/agent.h"

namespace kvd::node {

bool BackgroundPacer::ServesRequests() {
  // The periodic tasks of an idle group stay below this number in a second.
  constexpr uint64_t kBusyRequests = 50;
  if (node_.loop->Now() < next_request_count_) return serves_requests_;
  next_request_count_ = node_.loop->Now() + std::chrono::seconds(1);
  uint64_t requests = 0;
  for (const auto& [id, local] : node_.groups->all()) requests += local.group->TakeRequests();
  return serves_requests_ = requests >= kBusyRequests;
}

void BackgroundPacer::Pace(Importer* importer, backup::Agent* backups) {
  raft::CopyDemand copies;
  for (size_t i = 0; i < node_.host->size(); ++i) node_.host->host(i)->AddCopyDemand(&copies);
  size_t balancing = copies.balance_snapshots + (importer->active() ? 1 : 0);
  uint64_t rate = node_.options.background_bytes_per_second;
  budget_ = DivideBudget(rate != 0 ? rate : DefaultBackgroundRate(node_.options.cores),
                         {.serves_requests = ServesRequests(),
                          .compaction_debt = node_.host->host(0)->pressure().compaction_debt,
                          .cpu_pressure = node_.options.cpu_pressure(),
                          .repair = copies.repair_snapshots > 0,
                          .backup = backups != nullptr && backups->scans(),
                          .balance = balancing > 0,
                          .catching_up = copies.catching_up});
  auto each = [](uint64_t share, size_t count) { return share / std::max<size_t>(count, 1) + 1; };
  uint64_t repair = each(budget_.repair, copies.repair_snapshots);
  uint64_t balance = each(budget_.balance_snapshots, balancing);
  for (size_t i = 0; i < node_.host->size(); ++i)
    node_.host->host(i)->PaceSnapshots(repair, balance);
  importer->SetShare(each(budget_.balance, balancing));
  if (backups != nullptr) backups->SetShare(budget_.backup);
}

}  // namespace kvd::node
