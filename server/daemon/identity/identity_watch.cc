#include "server/daemon/identity/identity_watch.h"

#include <spdlog/spdlog.h>

#include <chrono>
#include <utility>

#include "absl/strings/str_cat.h"
#include "proto/foundation/runtime/attempt.h"
#include "server/daemon/identity/ending.h"

namespace kvd::server {
namespace {

constexpr Duration kStrangerLogged = std::chrono::minutes(1);
constexpr size_t kStrangersMax = 100;

}  // namespace

IdentityWatch::IdentityWatch(Environment environment) : environment_(std::move(environment)) {
  node::Node* node = environment_.node;
  node->on_removed = [this] { EndRemoved(); };
  node->on_old_copy = [this](uint64_t log_count) { GiveUpOldCopy(log_count); };
  node->on_second_copy = [this] { EndSecondCopy(); };
  node->on_stranger = [this](const std::string& why) { MeetStranger(why); };
  environment_.transport->set_on_stranger([this](const std::string& why) { MeetStranger(why); });
}

// Its replicas are nobody's any more, and could only do harm. What it was told is final.
void IdentityWatch::EndRemoved() const {
  if (stopped_) return;
  const StoreFiles& files = *environment_.files;
  EndProcess(
      kExitRemoved,
      absl::StrCat(
          "store=", files.identity().store.value(),
          " was removed from the cluster: exiting; its data is stale and no longer used; empty ",
          files.path(), " to join as a new store"));
}

// Its replicas have forgotten what they promised since the copy was made: they are lost, and the
// store joins anew in their place.
void IdentityWatch::GiveUpOldCopy(uint64_t log_count) const {
  if (stopped_) return;
  MayWaitForDisk nothing_is_served_any_more;
  environment_.writer->Stop();
  absl::Status given_up = environment_.files->GiveUpReplicas(
      absl::StrCat("it is an old copy of the store's data: its Raft log had ",
                   environment_.log->LogCount(), " syncs, but other stores have seen ", log_count));
  if (given_up.ok()) ReplaceProcess(environment_.start_anew);
  EndProcess(kExitBroken, given_up.ok() ? "restart the store: it will rejoin the cluster"
                                        : std::string(given_up.message()));
}

void IdentityWatch::EndSecondCopy() const {
  if (stopped_) return;
  const StoreFiles& files = *environment_.files;
  EndProcess(kExitRemoved,
             absl::StrCat("store=", files.identity().store.value(),
                          " is also running as another process, on a copy of ", files.path(),
                          ": this process started later or has the older data, and exits; a data "
                          "directory belongs to one store: empty this one to join as a new store"));
}

// A store that founded its cluster by itself, and is alone in it, was most likely started as before
// after it had lost its disk: whoever asks it gets "no such key" for data that the other cluster
// has.
void IdentityWatch::MeetStranger(const std::string& why) {
  if (stopped_) return;
  const StoreFiles& files = *environment_.files;
  size_t stores = 0;
  for (const auto& [store, known] : environment_.node->routing().stores())
    stores += known.gone ? 0 : 1;
  if (stores <= 1 && files.identity().store == StoreId(1)) {
    EndProcess(
        kExitRemoved,
        absl::StrCat(
            why, "; ", files.path(), " was empty and started a new cluster, ",
            files.identity().cluster.value(),
            ", which has no other store: exiting. To replace the store that was here, empty ",
            files.path(),
            " and start with --join HOST:PORT of the other cluster; to keep the new cluster, give "
            "this store another address, or remove the old store from the other cluster: kvctl "
            "store remove N --lost"));
  }
  MonotonicTime now = environment_.loop->Now();
  auto [logged, is_new] = strangers_.emplace(why, now);
  if (!is_new && now - logged->second < kStrangerLogged) return;
  logged->second = now;
  if (strangers_.size() > kStrangersMax) strangers_.clear();
  spdlog::warn("{}", why);
}

}  // namespace kvd::server
