#include "server/request/watch/history_searches.h"

#include <algorithm>
#include <bit>
#include <chrono>

namespace kvd::watch {
namespace {

constexpr Duration kSearchIdleMax = std::chrono::seconds(30);
constexpr Duration kIdleCheckInterval = std::chrono::seconds(5);

}  // namespace

std::shared_ptr<HistoryScan> HistorySearches::FindOrStart(const Owner& owner, uint64_t shards,
                                                          const KeyRange& range,
                                                          const ChangePoint& from, Timestamp upto) {
  auto found = searches_.find(owner);
  if (found != searches_.end()) {
    Search& search = found->second;
    if (search.shards == shards && search.scan->from() <= from && from < search.scan->end()) {
      search.used = loop_->Now();
      return search.scan;
    }
    searches_.erase(found);
  }
  Share(searches_.size() + 1);
  auto scan = std::make_shared<HistoryScan>(range, from, upto, share_bytes_);
  searches_[owner] = {shards, scan, loop_->Now()};
  if (timer_ == nullptr) timer_ = loop_->After(kIdleCheckInterval, [this] { RemoveIdle(); });
  return scan;
}

void HistorySearches::Share(size_t count) {
  // Rounded, so that the existing searches are visited only when their number has doubled.
  size_t share =
      std::min(budgets_.search_bytes_max, budgets_.searches_bytes_max / std::bit_ceil(count));
  if (share < share_bytes_) {
    for (auto& [owner, search] : searches_) search.scan->Limit(share);
  }
  share_bytes_ = share;
}

void HistorySearches::RemoveIdle() {
  timer_.reset();
  std::erase_if(searches_, [now = loop_->Now()](const auto& entry) {
    bool requested = entry.second.scan.use_count() > 1;
    return !requested && now - entry.second.used >= kSearchIdleMax;
  });
  if (!searches_.empty()) timer_ = loop_->After(kIdleCheckInterval, [this] { RemoveIdle(); });
}

}  // namespace kvd::watch
