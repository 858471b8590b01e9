#include "server/request/watch/change_poll.h"

#include <algorithm>

#include "proto/foundation/runtime/attempt.h"
#include "proto/types/error.h"
#include "server/request/etcd/etcd_lease_note.h"
#include "server/request/protocol/translate.h"

namespace kvd::watch {

ChangePolls::Poll::Poll(GroupId group, v1::ChangesRequest asked, Done done,
                        const WatchBudgets& budgets)
    : budgets(budgets),
      group(group),
      request(std::move(asked)),
      range{request.watch().range().start(), request.watch().range().end()},
      filter(request.watch()),
      done(std::move(done)),
      from{Timestamp(request.from()), request.from_key()} {}

v1::ChangesResponse ChangePolls::Poll::Position() const {
  v1::ChangesResponse response;
  response.set_shards(request.shards());
  response.set_upto(from.at.value());
  response.set_upto_key(from.key);
  response.set_searching(searched);
  return response;
}

Timestamp ChangePolls::Poll::SettledUpto(const shard::DataGroup& here) const {
  return here.meta().SettledUpto(range);
}

void ChangePolls::Poll::SkipWhatIsKnown(Timestamp settled) {
  if (id == 0 || skipped) return;
  from = std::max(from, untold <= settled ? ChangePoint{untold, ""} : ChangePoint::After(settled));
}

bool ChangePolls::Poll::Add(const shard::DataGroup& here, const ChangePoint& point,
                            const storage::Version& version, PageBound* bound,
                            v1::ChangesResponse* response, absl::Status* failed) const {
  if (here.meta().shards.Serving(point.key) == nullptr) return true;
  const v1::WatchRequest& watch = request.watch();
  v1::WatchEvent event;
  event.set_key(point.key);
  event.set_deleted(version.kind == storage::VersionKind::kTombstone);
  service::ToVersion(point.at, version, watch.keys_only(), event.mutable_version());
  if (watch.own_keys()) service::NoteEtcdLease(here.meta().etcd, version, event.mutable_version());
  if (watch.previous()) {
    auto before = here.reader().Get(point.key, point.at - 1);
    if (!before.ok()) {
      *failed = before.status();
      return false;
    }
    if (before->has_value()) {
      service::ToVersion((*before)->timestamp, (*before)->version, watch.keys_only(),
                         event.mutable_previous());
    }
  }
  if (!bound->HasRoomFor(event)) return false;
  response->add_events()->Swap(&event);
  return true;
}

ChangePoint ChangePolls::Poll::FillFromHistory(const shard::DataGroup& here, PageBound* bound,
                                               v1::ChangesResponse* response,
                                               absl::Status* failed) const {
  // Each version takes a read of its own, so a page is bounded to let the loop serve others.
  auto versions_max = static_cast<ptrdiff_t>(budgets.page_versions_max);
  const std::vector<ChangePoint>& found = history->found();
  auto next = std::lower_bound(found.begin(), found.end(), from);
  auto end = next + std::min(versions_max, found.end() - next);
  for (; next != end; ++next) {
    // The versions of a shard that has moved away may have been removed since the search.
    if (!here.meta().shards.Serving(next->key)) continue;
    auto version = here.reader().At(next->key, next->at);
    if (version.ok() && !version->has_value() && !Attempt::HasMissed())
      version = CorruptionError("an expected version is missing", next->key);
    if (!version.ok()) *failed = version.status();
    if (!failed->ok()) break;
    if (version->has_value() && !Add(here, *next, (*version)->version, bound, response, failed))
      break;
  }
  return next == found.end() ? history->end() : *next;
}

absl::StatusOr<Timestamp> ChangePolls::Poll::Fill(const shard::DataGroup& here, Timestamp settled,
                                                  v1::ChangesResponse* response) const {
  using Change = shard::ChangeLog::Change;
  response->clear_events();
  PageBound bound(budgets.page_bytes_max);
  ChangePoint upto = ChangePoint::After(settled);
  Timestamp later = untold;
  absl::Status failed;
  if (history != nullptr) {
    upto = FillFromHistory(here, &bound, response, &failed);
  } else {
    std::vector<const Change*> changes;
    later = kTimestampMax;
    const shard::ChangeLog& log = here.changes();
    for (auto it = log.From(from.at); it != log.changes().end(); ++it) {
      if (!range.Contains(it->key)) continue;
      if (it->at > settled) {
        later = it->at;
        break;
      }
      if (it->at > from.at || it->key >= from.key) changes.push_back(&*it);
    }
    std::sort(changes.begin(), changes.end(), [](const Change* a, const Change* b) {
      return std::tie(a->at, a->key) < std::tie(b->at, b->key);
    });
    const Change* last = nullptr;
    for (const Change* change : changes) {
      // A key whose time to live is over may have been deleted twice at once.
      bool again = last != nullptr && last->at == change->at && last->key == change->key;
      last = change;
      auto version = storage::DecodeVersion(change->version);
      if (again || !version || !filter.Wants(*version)) continue;
      ChangePoint point{change->at, std::string(change->key)};
      if (Add(here, point, *version, &bound, response, &failed)) continue;
      upto = point;
      break;
    }
  }
  if (!failed.ok()) return failed;
  LeaveCutTimestamp(response->mutable_events(), &upto);
  response->set_upto(upto.at.value());
  response->set_upto_key(upto.key);
  return later;
}

}  // namespace kvd::watch
