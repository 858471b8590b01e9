#include "server/group/overdue_search.h"

#include <algorithm>

#include "proto/foundation/base/budget.h"
#include "proto/foundation/runtime/loop_worker.h"

namespace kvd::shard {

bool OverdueSearch::IsNeeded() const {
  constexpr uint64_t kDayMillis = uint64_t{24} * 3600 * 1000;
  const GroupMeta& meta = replica_.meta;
  const Timestamp promoted = meta.standby.role.promoted;
  // A standby consumes no hint, so the interval that its promotion hides does not count.
  auto is_rollback = [promoted](const TimeInterval& one) {
    return one.after && one.upto + 1 != promoted;
  };
  return meta.expiring.millis != 0 && meta.standby.writable() &&
         MillisOf(meta.clock) < MillisOf(promoted) + kDayMillis &&
         std::ranges::any_of(meta.standby.discarded, is_rollback);
}

void OverdueSearch::Run() {
  if (scanning_ || !replica_.ready() || !replica_.EngineIsCurrent() || !IsNeeded()) return;
  const std::pair pass(replica_.term, replica_.meta.standby.role.epoch);
  if (std::exchange(pass_, pass) != pass) next_ = "";
  if (!next_) return;
  scanning_ = true;
  auto page = std::make_shared<Page>();
  const storage::ScanOptions options{.range = {*next_, ""},
                                     .at = replica_.meta.clock,
                                     .fill_cache = false,
                                     .examined_max = Budget<uint64_t>(50'000, 32),
                                     .examined_unit_bytes = 1 << 10};
  auto scan = [engine = replica_.shared_engine, page, options,
               view = std::shared_ptr(replica_.engine->Snapshot()),
               now_ms = replica_.meta.expiring.millis]() mutable {
    MayWaitForDisk even_without_a_worker;
    page->next =
        storage::MvccReader(view.get(), engine->group())
            .Scan(options, [&](const std::string& key, Timestamp, const storage::Version& version) {
              const uint64_t end_ms = storage::EndOf(version.expiry);
              if (end_ms != 0 && end_ms <= now_ms) page->overdue.emplace_back(key, version.expiry);
              return true;
            });
    view = nullptr;
    return false;
  };
  LoopWorker(replica_.loop, replica_.options.layer_worker)
      .Run(std::move(scan), replica_.lifetime.Bind([this, page] { Take(*page); }));
}

// A page is scanned again until its overdue keys are gone.
void OverdueSearch::Take(const Page& page) {
  scanning_ = false;
  if (!replica_.ready() || pass_.first != replica_.term) return;
  if (!page.next.ok()) return replica_.Unread(page.next.status());
  bool clean = true;
  for (const auto& [key, expiry] : page.overdue) {
    if (replica_.meta.shards.Serving(key) == nullptr) continue;
    clean = false;
    expiry_->MustAwait(key, {.expiry = expiry});
  }
  if (clean) next_ = *page.next;
}

}  // namespace kvd::shard
