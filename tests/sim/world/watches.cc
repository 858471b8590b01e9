#include "tests/sim/world/watches.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/check.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/types/own_keys.h"
#include "tests/sim/world/world.h"

namespace kvd::sim {
namespace {

constexpr Duration kSilenceMax = std::chrono::seconds(5);

}  // namespace

watch::WatchBudgets SmallWatchBudgets(size_t log_bytes) {
  watch::WatchBudgets budgets;
  // With a small log, nearly every change takes a search of the whole range.
  budgets.step_versions_max = log_bytes < 1'000 ? 256 : 64;
  budgets.steps_max = 2;
  budgets.search_bytes_max = 4'000;
  budgets.searches_bytes_max = 16'000;
  budgets.page_versions_max = 7;
  budgets.page_bytes_max = 500;
  budgets.read_ahead_bytes_max = 500;
  return budgets;
}

Watches::Watches(World* world, WorldReport* report, uint64_t seed, const std::string& prefix)
    : world_(world), report_(report), random_(seed) {
  const std::vector<KeyRange> ranges = {
      {"", ""}, {prefix + "1", prefix + "4"}, {prefix + "2", prefix + "3"}};
  for (const KeyRange& range : ranges) {
    auto watch = std::make_unique<Watch>();
    watch->request.mutable_range()->set_start(range.start);
    watch->request.mutable_range()->set_end(range.end);
    watch->request.set_progress_ms(random_.Between(100, 1000));
    watch->request.set_page_bytes(1024);
    watch->request.set_previous(random_.Chance(0.3));
    watches_.push_back(std::move(watch));
  }
  // Equal watches share a reader whenever they are at the same store.
  watches_.push_back(std::make_unique<Watch>(*watches_[random_.Below(ranges.size())]));
}

void Watches::Start() { Tick(); }

void Watches::AddFinite(Kind kind, Timestamp after) {
  auto watch = std::make_unique<Watch>();
  watch->kind = kind;
  watch->since = watch->resolved = after;
  watch->until = positions_.back();
  watch->request.set_after(after.value());
  watch->request.set_progress_ms(100);
  watch->request.set_own_keys(kind == Kind::kBackup);
  if (kind == Kind::kHistory) {
    watch->request.set_previous(random_.Chance(0.3));
    if (random_.Chance(0.3)) watch->request.mutable_range()->set_start("k2");
  }
  watches_.push_back(std::move(watch));
}

void Watches::StartFiniteWatches() {
  Timestamp now = watches_.front()->resolved;
  if (last_started_ || !now) return;
  if (positions_.empty() || now > positions_.back()) positions_.push_back(now);
  auto runs = [this](Kind kind) {
    return std::any_of(watches_.begin(), watches_.end(),
                       [kind](const auto& watch) { return watch->kind == kind && !watch->ended; });
  };
  if (random_.Chance(0.01) && !runs(Kind::kHistory))
    AddFinite(Kind::kHistory, positions_[random_.Below(positions_.size())]);
  // A full backup is a scan, and scans have a workload of their own.
  if (!backed_up_) backed_up_ = positions_.back();
  if (random_.Chance(0.03) && backed_up_ < now && !runs(Kind::kBackup))
    AddFinite(Kind::kBackup, backed_up_);
}

void Watches::ReadAllHistory() {
  last_started_ = true;
  if (positions_.empty()) return;
  AddFinite(Kind::kHistory, positions_.front());
  AddFinite(Kind::kHistory, positions_[positions_.size() / 2]);
  if (backed_up_) AddFinite(Kind::kBackup, backed_up_);
}

void Watches::End(Watch* watch, bool complete) {
  watch->ended = true;
  watch->reader = nullptr;
  if (watch->kind == Kind::kBackup) backed_up_ = complete ? watch->until : Timestamp();
  if (!complete) return;
  ++(watch->kind == Kind::kBackup ? report_->incremental_backups : report_->history_watches);
}

void Watches::Tick() {
  if (stopped_) return;
  StartFiniteWatches();
  for (auto& watch : watches_) {
    if (watch->ended) continue;
    auto store = world_->stores().find(watch->store);
    bool there = store != world_->stores().end() && store->second->running() &&
                 store->second->starts() == watch->starts;
    bool silent = world_->scheduler().now() - watch->heard > kSilenceMax;
    // A new connection restarts a search, so the final reads of all history keep theirs.
    if (!there || silent || (!last_started_ && random_.Chance(0.01))) Connect(watch.get());
  }
  world_->scheduler().After(milliseconds(50), [this] { Tick(); });
}

void Watches::Connect(Watch* watch) {
  std::vector<NodeStore*> running;
  for (auto& [id, store] : world_->stores()) {
    if (store->running()) running.push_back(store.get());
  }
  ++watch->number;
  if (running.empty()) return;
  NodeStore& store = *running[random_.Below(running.size())];
  watch->store = store.id();
  watch->starts = store.starts();
  watch->heard = world_->scheduler().now();
  NodeProcess& process = store.process();
  process.loop->Post([this, watch, &process, number = watch->number] {
    if (watch->number != number) return;
    process.subscriptions.push_back(std::make_shared<watch::Subscription>(
        process.loop.get(), &process.node->dispatcher(), process.watch_directory, watch->request));
    watch->reader = process.subscriptions.back();
    Next(watch);
  });
}

void Watches::Next(Watch* watch) {
  // The process, and with it the reader, may end before there is an answer.
  std::shared_ptr<watch::Subscription> reader = std::exchange(watch->reader, nullptr);
  reader->Next([this, watch, weak = std::weak_ptr<watch::Subscription>(reader),
                number = watch->number](const auto& page) {
    if (stopped_ || watch->number != number) return;
    watch->reader = weak.lock();
    page.ok() ? Take(watch, (*page)->response) : Take(watch, page.status());
  });
}

void Watches::Take(Watch* watch, absl::StatusOr<v1::WatchResponse> page) {
  watch->heard = world_->scheduler().now();
  if (absl::IsOutOfRange(page.status())) {
    // It has slept for longer than history is kept.
    ++report_->watches_too_late;
    if (watch->kind != Kind::kLive) return End(watch, /*complete=*/false);
    watch->seen.clear();
    watch->request.clear_resume();
    watch->since = watch->resolved = Timestamp();
    watch->last = {};
    return Connect(watch);
  }
  if (!page.ok()) {
    KVD_CHECK_MSG(!absl::IsInvalidArgument(page.status()), std::string(page.status().ToString()));
    watch->heard = kLongAgo;
    return;
  }
  Timestamp resolved(page->resolved());
  KVD_CHECK(resolved >= watch->resolved);
  if (!watch->since) watch->since = resolved;
  KVD_CHECK_MSG(page->events().empty() || watch::PointOf(page->events(0)).at > watch->last.at,
                absl::StrCat("the changes at ", watch->last.at.value(), " are in two messages"));
  for (const v1::WatchEvent& event : page->events()) {
    watch::ChangePoint point = watch::PointOf(event);
    KVD_CHECK_MSG(point > watch->last && point.at > watch->resolved,
                  absl::StrCat("key ", Printable(point.key), " was told of twice, or late, at ",
                               point.at.value(), "; ", Describe()));
    watch->last = point;
    if (IsOwnKey(event.key())) continue;
    auto& value = watch->seen[event.key()][point.at];
    if (!event.deleted()) value = event.version().value();
    ++report_->changes_watched;
  }
  watch->resolved = resolved;
  watch->request.clear_after();
  watch->request.set_resume(page->resume());
  if (watch->kind != Kind::kLive && resolved >= watch->until) return End(watch, /*complete=*/true);
  // Some read no further until they are taken for lost: what they have not seen may be forgotten.
  if (!random_.Chance(0.002)) Next(watch);
}

bool Watches::HaveTold(const std::function<Timestamp(const KeyRange&)>& last_change) const {
  return std::all_of(watches_.begin(), watches_.end(), [&](const auto& watch) {
    if (watch->kind != Kind::kLive) return watch->ended;
    const v1::KeyRange& range = watch->request.range();
    return watch->resolved && watch->resolved >= last_change({range.start(), range.end()});
  });
}

void Watches::Check(const Versions& written, Timestamp forgotten) const {
  for (const auto& watch : watches_) {
    Compare(written, *watch, std::max(watch->since, forgotten), watch->resolved);
    // The first one's range has all keys. What the stores have forgotten since then counts too.
    const Watch& all = *watches_.front();
    Compare(all.seen, *watch, std::max(watch->since, all.since),
            std::min(watch->resolved, all.resolved));
  }
}

void Watches::Compare(const Versions& expected, const Watch& watch, Timestamp after,
                      Timestamp upto) const {
  KeyRange range{watch.request.range().start(), watch.request.range().end()};
  auto changes = [&](const Versions& all) {
    std::vector<std::tuple<std::string, Timestamp, std::optional<std::string>>> found;
    for (const auto& [key, versions] : all) {
      if (!range.Contains(key)) continue;
      for (const auto& [at, value] : versions) {
        if (at > after && at <= upto) found.emplace_back(key, at, value);
      }
    }
    return found;
  };
  auto there = changes(expected);
  auto told = changes(watch.seen);
  for (size_t i = 0; i < std::max(there.size(), told.size()); ++i) {
    bool same = i < there.size() && i < told.size() && there[i] == told[i];
    if (same) continue;
    const auto& other = i < there.size() ? there[i] : told[i];
    KVD_CHECK_MSG(same, absl::StrCat("told of ", told.size(), " changes, there were ", there.size(),
                                     ", first at ", Printable(std::get<0>(other)), " ",
                                     std::get<1>(other).value(), "; ", Describe()));
  }
}

std::string Watches::Describe() const {
  std::string out = "watches:";
  for (const auto& watch : watches_) {
    absl::StrAppend(&out, " [", Printable(watch->request.range().start()), " since ",
                    watch->since.value(), " up to ", watch->resolved.value(), " at store ",
                    watch->store.value(), watch->ended ? ", ended]" : "]");
  }
  return out;
}

}  // namespace kvd::sim
