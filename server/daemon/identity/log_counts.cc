#include "server/daemon/identity/log_counts.h"

#include <spdlog/spdlog.h>

#include <functional>
#include <memory>
#include <utility>

#include "server/datadir/number_file.h"

namespace kvd::server {
namespace {

constexpr char kCounts[] = "COUNTS";

}  // namespace

LogCounts::LogCounts(Loop* loop, std::string directory, raft::StoreCopies* copies)
    : loop_(loop), directory_(std::move(directory)), copies_(copies) {
  for (const auto& row : ReadNumbers(directory_, kCounts, 3))
    kept_[StoreId(row[0])] = {row[1], row[2]};
  copies_->Remember(kept_);
}

void LogCounts::Keep() {
  std::map<StoreId, raft::StoreCopies::LastHeard> counts = copies_->All();
  if (writing_ || counts == kept_) return;
  writing_ = true;
  NumberRows rows;
  for (const auto& [store, last] : counts)
    rows.push_back({store.value(), last.log_count, last.life});
  worker_.Run(MakeJob([this, directory = directory_, rows = std::move(rows), counts] {
    absl::Status written = WriteNumbers(directory, kCounts, rows);
    if (!written.ok()) spdlog::error("{}", std::string(written.message()));
    loop_->Post([this, counts] {
      writing_ = false;
      kept_ = counts;
    });
  }));
}

}  // namespace kvd::server
