#include "tests/sim/standby/standby_report.h"

#include "absl/strings/str_cat.h"

namespace kvd::sim {
namespace {

constexpr const char* kStandbyEventNames[] = {
    "planned promotions",
    "forced promotions",
    "promotions under faults",
    "promotions during a copy",
    "aborted promotions",
    "replaced primaries",
    "pairs of primaries",
    "exchanged addresses",
    "lost writes",
    "saved keys",
    "rollbacks",
    "repeated copies",
    "reads of a standby",
    "reads of a primary",
    "refused writes",
    "deduplicated retries",
    "inherited expiries",
    "bulk changes",
    "moves",
    "crashes",
    "lost disks",
    "damaged states",
    "full disks",
    "slow links",
    "clock jumps",
    "early ends",
};
static_assert(std::size(kStandbyEventNames) == StandbyReport::kEventCount);

}  // namespace

std::string StandbyReport::ToString() const {
  std::string text;
  for (size_t i = 0; i < counts_.size(); ++i)
    absl::StrAppend(&text, i == 0 ? "" : ", ", counts_[i], " ", kStandbyEventNames[i]);
  return text;
}

std::string StandbyReport::Missing() const {
  std::string text;
  for (size_t i = 0; i < counts_.size(); ++i) {
    if (counts_[i] == 0) absl::StrAppend(&text, text.empty() ? "" : ", ", kStandbyEventNames[i]);
  }
  return text;
}

}  // namespace kvd::sim
