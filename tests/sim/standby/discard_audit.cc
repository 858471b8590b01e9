#include "tests/sim/standby/discard_audit.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/check.h"
#include "proto/types/own_keys.h"
#include "server/controller/standby/standby_role.h"
#include "tests/sim/harness/sim_session.h"
#include "tests/sim/standby/standby_traffic.h"

namespace kvd::sim {

void DiscardAudit::Follow(NodeStore& store) {
  if (world_.state() == nullptr) return;
  const node::StandbyRecord& record = world_.Leader()->node().standby()->record();
  // A deposed leader has an earlier record, and is the only one after its successor's crash.
  if (record.discarded_upto() < discarded_upto_) return;
  if (record.discarded_upto() > discarded_upto_) {
    discarded_upto_ = record.discarded_upto();
    Discard& discard = discards_.emplace_back();
    for (const auto& [key, versions] : fenced_.versions()) {
      const auto after = versions.upper_bound(fenced_at_);
      if (after == versions.begin() || IsOwnKey(key)) continue;
      const auto& [timestamp, value] = *std::prev(after);
      if (value && timestamp.value() > record.discarded_after())
        discard.keys[key] = {timestamp, *value};
    }
    discard.window_s = window_s_;
    if (!record.saved().empty() && record.saved().rbegin()->timestamp() > fenced_at_.value()) {
      discard.saved_at = record.saved().rbegin()->timestamp();
      discard.until = record.saved().rbegin()->until();
    }
  }
  for (Discard& discard : discards_) {
    if (discard.saved_at == 0 || discard.ended ||
        std::ranges::count(record.saved(), discard.saved_at,
                           &v1::StandbyStatus::Discarded::timestamp) != 0)
      continue;
    // A clock that was ahead may have been set back since.
    discard.ended = true;
    KVD_CHECK_MSG(world_.report().disks_filled + world_.report().clock_jumps != 0 ||
                      world_.Leader()->node().standby()->Describe().now() >= discard.until,
                  "an undo window has ended early");
  }
  if (!record.has_intent() || record.role().mode() != internal::v1::GroupRole::STANDBY) {
    if (record.discarded_upto() == discarded_upto_ && record.role().follows()) fenced_ = {};
    return;
  }
  if (std::exchange(fenced_at_, Timestamp(record.role().replicated())) !=
      Timestamp(record.role().replicated()))
    fenced_ = {};
  fenced_.CopyLed(store);
  window_s_ =
      std::min(window_s_, world_.state()->settings()[shardctrler::Setting::kUndoWindowSeconds]);
}

void DiscardAudit::Check() {
  constexpr Node kAuditNode = 2600;
  SimLoop loop(&world_.scheduler(), 1.0, 0);
  SimCaller caller(&world_.network(), &loop, kAuditNode);
  client::SessionOptions options = SessionOptionsFor(0);
  for (const auto& [id, store] : world_.stores()) options.addresses.push_back(store->address());
  client::Session session(&loop, &caller, options);
  for (const Discard& discard : discards_) {
    if (discard.window_s < kLongWindowSeconds || discard.ended) continue;
    client::RequestItem item;
    v1::ScanRequest& scan = *item.mutable_scan();
    scan.set_discarded(true);
    scan.mutable_read()->set_consistency(v1::ReadOptions::SNAPSHOT);
    scan.mutable_read()->set_timestamp(discard.saved_at);
    Keys found;
    for (bool done = discard.saved_at == 0; !done;) {
      std::optional<absl::StatusOr<client::ResponseItem>> page;
      session.Submit(item, loop.Now() + std::chrono::seconds(60),
                     [&page](auto response) { page = std::move(response); });
      KVD_CHECK(world_.Await([&page] { return page.has_value(); }, std::chrono::seconds(90)));
      KVD_CHECK_MSG(page->ok(), page->status().ToString());
      for (const v1::ScanResponse::Row& row : (*page)->scan().rows())
        found[row.key()] = {Timestamp(row.version().version()), row.version().value()};
      done = (*page)->scan().done();
      scan.mutable_range()->set_start((*page)->scan().resume_key());
    }
    for (const auto& [key, version] : discard.keys) {
      // An expired key is not saved, even if its tombstone has not been written yet.
      if (!found.contains(key) && version.second.starts_with(StandbyTraffic::kExpiring)) continue;
      KVD_CHECK_MSG(found.contains(key) && found[key] == version,
                    absl::StrCat("the discarded write of ", key, " at ", version.first.value(),
                                 ", \"", version.second, "\", exists nowhere; saved at ",
                                 discard.saved_at, " is its version ", found[key].first.value()));
    }
    report_.Count(StandbyReport::kSavedKey, discard.keys.size());
  }
}

}  // namespace kvd::sim
