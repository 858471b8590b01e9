#include "server/watch/history_room.h"

#include <algorithm>
#include <utility>

namespace kvd::watch {
namespace {

constexpr size_t kTurnsMax = 2;
constexpr size_t kKeptMax = 4;
constexpr Duration kKeptFor = std::chrono::seconds(30);

}  // namespace

HistoryRoom::~HistoryRoom() {
  for (auto& begin : std::exchange(turns_->waiting, {})) begin(nullptr);
}

void HistoryRoom::AwaitTurn(std::function<void(Turn)> begin) {
  turns_->waiting.push_back(std::move(begin));
  Next(turns_);
}

void HistoryRoom::Next(const std::shared_ptr<Turns>& turns) {
  if (turns->waiting.empty() || turns->taken >= kTurnsMax) return;
  ++turns->taken;
  Turn turn(nullptr, [weak = std::weak_ptr<Turns>(turns)](void*) {
    std::shared_ptr<Turns> left = weak.lock();
    if (left == nullptr) return;
    --left->taken;
    Next(left);
  });
  turns->loop->Post([begin = std::move(turns->waiting.front()), turn] { begin(turn); });
  turns->waiting.pop_front();
}

void HistoryRoom::Keep(const Owner& owner, std::shared_ptr<const HistoryScan> scan) {
  if (owner.watch == 0) return;
  kept_.remove_if([&](const Kept& kept) {
    return kept.owner.group == owner.group && kept.owner.watch == owner.watch;
  });
  if (kept_.size() >= kKeptMax) kept_.pop_front();
  kept_.push_back({owner, std::move(scan), turns_->loop->Now()});
  if (timer_ == nullptr) timer_ = turns_->loop->After(kKeptFor, [this] { DropOld(); });
}

void HistoryRoom::DropOld() {
  Loop* loop = turns_->loop;
  loop->Post([ended = std::shared_ptr<Timer>(std::move(timer_))] {});
  while (!kept_.empty() && loop->Now() >= kept_.front().since + kKeptFor) kept_.pop_front();
  if (!kept_.empty())
    timer_ = loop->After(kept_.front().since + kKeptFor - loop->Now(), [this] { DropOld(); });
}

std::shared_ptr<const HistoryScan> HistoryRoom::Take(const Owner& owner, const ChangePoint& from) {
  auto kept = std::find_if(kept_.begin(), kept_.end(),
                           [&](const Kept& entry) { return entry.owner == owner; });
  if (kept == kept_.end()) return nullptr;
  std::shared_ptr<const HistoryScan> scan = std::move(kept->scan);
  kept_.erase(kept);
  return scan->from() <= from && from < scan->end() ? scan : nullptr;
}

}  // namespace kvd::watch
