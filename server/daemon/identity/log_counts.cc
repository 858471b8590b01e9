#include "server/daemon/identity/log_counts.h"

#include <spdlog/spdlog.h>

#include <functional>
#include <memory>
#include <utility>

#include "server/datadir/number_file.h"

namespace kvd::server {
namespace {

constexpr char kCounts[] = "COUNTS";

class WriteCounts : public Job {
 public:
  WriteCounts(std::string directory, NumberRows rows, std::function<void()> done)
      : directory_(std::move(directory)), rows_(std::move(rows)), done_(std::move(done)) {}
  bool Step() override {
    absl::Status written = WriteNumbers(directory_, kCounts, rows_);
    if (!written.ok()) spdlog::error("{}", std::string(written.message()));
    done_();
    return false;
  }

 private:
  const std::string directory_;
  const NumberRows rows_;
  const std::function<void()> done_;
};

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
  worker_.Run(std::make_unique<WriteCounts>(directory_, std::move(rows), [this, counts] {
    loop_->Post([this, counts] {
      writing_ = false;
      kept_ = counts;
    });
  }));
}

}  // namespace kvd::server
