#include "server/node/background_budget.h"

#include <algorithm>

namespace kvd::node {

uint64_t DefaultBackgroundRate(uint32_t cores) {
  return uint64_t{std::max(cores, 4U)} * (12 << 20);
}

BackgroundBudget DivideBudget(uint64_t busy_rate, const BackgroundDemand& demand) {
  constexpr uint64_t kIdleRateMin = 768 << 20, kIdleFactor = 16;
  constexpr double kRepair = 16, kBackup = 4, kBalance = 1;
  bool idle = !demand.serves_requests && demand.compaction_debt == 0;
  uint64_t rate = idle ? std::max(kIdleRateMin, kIdleFactor * busy_rate) : busy_rate;
  // The highest pressure leaves a third, which is the floor of repair.
  if (!idle) rate -= static_cast<uint64_t>(static_cast<double>(rate) * demand.cpu_pressure * 2 / 3);
  double total = static_cast<double>(rate) * (1 - std::clamp(demand.compaction_debt, 0.0, 1.0));
  bool repair = demand.repair || demand.catching_up;
  auto share = [&](double weight, bool active, uint64_t floor, bool beside_repair) {
    double weights = (beside_repair ? kRepair : 0) + (demand.backup ? kBackup : 0) +
                     (demand.balance ? kBalance : 0) + (active ? 0 : weight);
    return std::max(floor, static_cast<uint64_t>(total * weight / weights));
  };
  auto balance = [&](bool beside_repair) {
    // A store receives two replicas at a time, and neither is urgent.
    return std::min(share(kBalance, demand.balance, busy_rate / 48, beside_repair),
                    idle ? rate : rate / 2);
  };
  return {.repair = share(kRepair, repair, busy_rate / 3, repair),
          .backup = share(kBackup, demand.backup, busy_rate / 12, repair),
          .balance = balance(repair),
          .balance_snapshots = balance(demand.repair),
          .throttles_jobs = repair || demand.compaction_debt > 0};
}

}  // namespace kvd::node
