#include "server/node/issued_timestamps.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/foundation/runtime/running_loop.h"
#include "shardctrler/state/settings.h"

namespace kvd::node {
namespace {

constexpr Duration kAskTimeout = milliseconds(1000);
// A group whose clock is ahead issues further timestamps after its store was heard: a counter's
// steps, of which a millisecond has 262,144, or as real time goes if its voters' clocks are ahead.
constexpr uint64_t kHeardMarginMillis = 10;

}  // namespace

Timestamp IssuedTimestamps::Highest() const {
  if (stopped_ || IsElsewhere(loop_)) return std::max(Heard(), highest_seen_);
  Timestamp highest = Heard();
  for (const auto& [id, local] : groups_->all())
    highest = std::max(highest, local.group->timestamps().IssuedHere());
  return highest;
}

void IssuedTimestamps::Hear(Timestamp issued) {
  if (issued <= Heard()) return;
  heard_ = issued.value();
  heard_at_ = loop_->Now();
}

Timestamp IssuedTimestamps::Issued() const {
  if (IsElsewhere(loop_)) return seen_;
  Timestamp highest = Highest();
  if (!Heard()) return highest;
  auto since = std::chrono::duration_cast<milliseconds>(loop_->Now() - heard_at_).count();
  uint64_t margin = static_cast<uint64_t>(since) + kHeardMarginMillis;
  return std::max(highest, Heard() + (margin << kTimestampCounterBits));
}

void IssuedTimestamps::Ask(std::function<void(absl::Status)> done) {
  if (IsElsewhere(loop_)) {
    // What was heard counts there by the time that it is told.
    auto home = ComesHome<absl::Status>(loop_, std::move(done));
    loop_->Post(lifetime_.Bind([this, home] {
      Ask([this, home](const absl::Status& told) {
        Look();
        home(told);
      });
    }));
    return;
  }
  next_.push_back(std::move(done));
  if (waiting_.empty()) BeginRound();
}

void IssuedTimestamps::BeginRound() {
  KVD_CHECK_LOOP(loop_);
  waiting_.swap(next_);
  ++round_;
  answered_ = {self_};
  calls_ = 0;
  setting_told_ = false;
  AskSetting();
  for (const auto& [store, known] : routing_->stores()) {
    if (known.gone || store == self_) continue;
    ++calls_;
    wire::StoreRequest request;
    request.mutable_issued();
    // Called back from within the call where the store's address is not known.
    caller_->ToStore(store, std::move(request), kAskTimeout,
                     [this, store = store, round = round_](auto answer) {
                       if (answer.ok()) Hear(Timestamp(answer->issued().issued()));
                       if (round != round_) return;
                       --calls_;
                       if (answer.ok() && answer->has_issued()) answered_.insert(store);
                       loop_->Post(lifetime_.Bind([this, round] {
                         if (round == round_) EndRoundIfTold();
                       }));
                     });
  }
  loop_->Post(lifetime_.Bind([this, round = round_] {
    if (round == round_) EndRoundIfTold();
  }));
}

// Stores have no other need of it: it is asked for when something is about to be refused by it.
void IssuedTimestamps::AskSetting() {
  ++calls_;
  wire::StoreRequest request;
  request.mutable_list_settings();
  caller_->ToLeader(shardctrler::kControllerGroup, std::move(request), kAskTimeout,
                    [this, round = round_](auto answer) {
                      if (answer.ok()) {
                        for (const auto& setting : answer->list_settings().settings()) {
                          if (setting.name() == shardctrler::kClientAheadSetting)
                            ahead_millis_max_ = setting.value();
                        }
                      }
                      if (round != round_) return;
                      --calls_;
                      setting_told_ = true;
                      loop_->Post(lifetime_.Bind([this, round] {
                        if (round == round_) EndRoundIfTold();
                      }));
                    });
}

GroupId IssuedTimestamps::Untold() const {
  for (const auto& [group, members] : routing_->groups()) {
    auto told = std::count_if(members.begin(), members.end(), [this](const auto& member) {
      return answered_.contains(member.store);
    });
    if (static_cast<size_t>(told) <= members.size() / 2 && !members.empty()) return group;
  }
  return GroupId();
}

void IssuedTimestamps::EndRoundIfTold() {
  GroupId untold = Untold();
  if (waiting_.empty() || (calls_ != 0 && (untold || !setting_told_))) return;
  absl::Status told;
  if (untold) {
    told = absl::UnavailableError(
        absl::StrCat("a majority of the stores of group ", untold.value(), " did not respond"));
  }
  std::vector<Done> waiting;
  waiting.swap(waiting_);
  ++round_;
  for (Done& done : waiting) done(told);
  if (waiting_.empty() && !next_.empty()) BeginRound();
}

}  // namespace kvd::node
