#include "server/daemon/identity/log_counts.h"

#include <utility>

#include "server/datadir/number_file.h"

namespace kvd::server {
namespace {

constexpr char kCounts[] = "COUNTS";

}  // namespace

LogCounts::LogCounts(FileWriter* writer, std::string directory, raft::StoreCopies* copies)
    : writer_(writer), directory_(std::move(directory)), copies_(copies) {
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
  writer_->Write([directory = directory_, rows] { return WriteNumbers(directory, kCounts, rows); },
                 [this, counts](bool /*written*/) {
                   writing_ = false;
                   kept_ = counts;
                 });
}

}  // namespace kvd::server
