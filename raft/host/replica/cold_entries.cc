#include "raft/host/replica/cold_entries.h"

#include <utility>

namespace kvd::raft {

ColdEntries::ColdEntries(const LogStore* log_store, GroupId group, const LoopDisk& disk,
                         std::function<void()> on_there)
    : log_store_(log_store), group_(group), disk_(disk), on_there_(std::move(on_there)) {}

std::optional<std::vector<EntryPtr>> ColdEntries::Read(Index from, Index end, size_t bytes_max) {
  if (look_ups_.size() >= kLookUpsMax && !look_ups_.contains(from)) {
    // Those that nobody came back for: the follower turned out to need other entries.
    std::erase_if(look_ups_, [](const auto& item) { return !item.second.fetching(); });
    // The end of another fetch makes all ask again.
    if (look_ups_.size() >= kLookUpsMax) return std::nullopt;
  }
  auto look_up = look_ups_.try_emplace(from, kReadBytes).first;
  std::vector<EntryPtr> entries;
  bool there = look_up->second.Try(
      disk_, [&] { entries = log_store_->Read(group_, from, end, bytes_max); },
      [this] { on_there_(); });
  if (!there) return std::nullopt;
  look_ups_.erase(look_up);
  return entries;
}

}  // namespace kvd::raft
