#include "server/daemon/disk/state_rebuild.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "proto/foundation/runtime/attempt.h"
#include "server/daemon/identity/ending.h"

namespace kvd::server {
namespace {

// No more states are given up for an hour after so many in one: a disk that goes on decaying, or a
// value that is wrong on every replica, is not helped by more.
constexpr uint64_t kRebuildsAnHourMax = 10;

}  // namespace

StateRebuild::StateRebuild(Loop* loop, raft::HostSet* host, Worker* worker, Options options)
    : options_(std::move(options)),
      files_(options_.directory),
      worker_(worker),
      rebuilder_(loop, host),
      waiting_(options_.given_up) {
  StateFiles::Record record = files_.Rebuilds(loop->WallMillis() / 1000);
  total_ = record.total;
  old_state_kept_ = files_.HasOld() && !files_.KeepsOld();
  if (record.last_hour >= kRebuildsAnHourMax) rebuilder_.Forbid(std::chrono::hours(1));
  rebuilder_.on_damage = [this](const std::string& damage) {
    spdlog::error("the state is corrupt: {}; {}", damage,
                  rebuilder_.Possible()
                      ? "it will be rebuilt from the other replicas"
                      : "requests for corrupt data fail with DATA_LOSS, because no other replica "
                        "can provide it, or it was rebuilt too often in the last hour");
  };
  rebuilder_.on_waiting = [](const std::string& damage) {
    spdlog::error(
        "the state is corrupt: {}; it cannot be rebuilt until another replica with an intact state "
        "is the leader, and enough other replicas have their state",
        damage);
  };
  rebuilder_.go_out = [this](const std::string& damage) { GoOut(damage); };
}

void StateRebuild::GoOut(const std::string& damage) const {
  MayWaitForDisk nothing_is_served_any_more;
  absl::Status noted = files_.Condemn(damage);
  if (noted.ok()) {
    spdlog::error("restarting without the corrupt state: {}", damage);
    ReplaceProcess(options_.start_anew);
  }
  EndProcess(kExitBroken,
             absl::StrCat("the state is corrupt and this process cannot restart itself (",
                          noted.ok() ? std::strerror(errno) : std::string(noted.message()),
                          "); restart it"));
}

void StateRebuild::Watch(const std::vector<GroupView>& groups) {
  auto any = [&groups](bool GroupView::*needs) {
    return std::any_of(groups.begin(), groups.end(),
                       [needs](const GroupView& group) { return group.*needs; });
  };
  if (any(&GroupView::needs_state)) {
    waiting_ = true;
    if (++seconds_waiting_ % 10 == 0) {
      spdlog::warn("the state has been missing for {} s: no other replica has sent a snapshot yet",
                   seconds_waiting_);
    }
    return;
  }
  if (any(&GroupView::needs_repair)) return;
  if (waiting_) spdlog::info("the state has been rebuilt");
  waiting_ = false;
  seconds_waiting_ = 0;
  if (!std::exchange(old_state_kept_, false)) return;
  worker_->Run(MakeJob([files = files_] { files.RemoveOld(); }));
}

void StateRebuild::Collect(service::Metrics* metrics) const {
  metrics->SetTotal("kvd_state_rebuilds_total",
                    "Corrupt states discarded and rebuilt since the store was created",
                    static_cast<double>(total_));
  metrics->SetTotal("kvd_state_damage_reports_total",
                    "Times that corruption was detected in the state",
                    static_cast<double>(rebuilder_.reports()));
}

}  // namespace kvd::server
