#include "server/etcd/api/watch_hub.h"

#include <algorithm>

#include "proto/foundation/base/budget.h"
#include "proto/types/error.h"
#include "server/admission/stream_memory.h"

namespace kvd::etcd {
namespace {

// Watches that read their own range at a time.
size_t ReadingWatchesMax() { return Budget<size_t>(16, 2); }
// No further read reserves room while the reservations have this size. It bounds the amount by
// which an owner can exceed its stream memory.
constexpr size_t kReservedBytesMax = 512 << 10;
constexpr Duration kFetchPause = milliseconds(100);

KeyRange RangeOf(const Watch& watch) {
  if (watch.range_end.empty()) return {watch.key, watch.key + '\0'};
  return {watch.key, watch.range_end == std::string(1, '\0') ? "" : watch.range_end};
}

size_t BytesOfEvents(const Events& events) {
  size_t bytes = 0;
  for (const mvccpb::Event* event : events)
    bytes +=
        event->kv().key().size() + event->kv().value().size() + event->prev_kv().value().size();
  return bytes;
}

}  // namespace

WatchId WatchHub::Add(Watch watch, int64_t revision) {
  WatchId id = next_id_++;
  auto entry = std::make_shared<Entry>();
  entry->range = RangeOf(watch);
  entry->watch = std::move(watch);
  entries_[id] = entry;
  Place(id, entry.get(), revision);
  return id;
}

void WatchHub::Place(WatchId id, Entry* entry, int64_t revision) {
  if (live_ == 0 && !following_) revision_ = std::max(revision_, revision);
  if (entry->watch.from > revision_) {
    entry->state = State::kLive;
    index_.Add(entry->range, id);
    ++live_;
    live_with_prev_kv_ += entry->watch.prev_kv ? 1 : 0;
  } else {
    entry->state = State::kBehind;
    behind_.push_back(id);
  }
  Schedule();
}

bool WatchHub::HasRoomFor(const Events& events, Entry* entry) {
  if (!entry->watch.has_room || events.empty()) return true;
  const size_t bytes = BytesOfEvents(events);
  bool has_room = entry->watch.has_room(bytes);
  entry->due_bytes = has_room ? 0 : bytes;
  return has_room;
}

void WatchHub::LeaveLive(WatchId id, Entry* entry) {
  index_.Remove(entry->range, id);
  --live_;
  live_with_prev_kv_ -= entry->watch.prev_kv ? 1 : 0;
}

void WatchHub::Remove(WatchId id) {
  auto entry = entries_.extract(id);
  if (entry && entry.mapped()->state == State::kLive) LeaveLive(id, entry.mapped().get());
}

void WatchHub::Resume(WatchId id) {
  auto entry = entries_.find(id);
  if (entry != entries_.end() && entry->second->state == State::kWaitsForRoom)
    Place(id, entry->second.get(), 0);
}

void WatchHub::Stop() {
  while (!entries_.empty()) Remove(entries_.begin()->first);
  after_delivery_.clear();
  retries_.clear();
}

int64_t WatchHub::Delivered(WatchId id) const {
  const Entry& entry = *entries_.at(id);
  return std::max(entry.watch.from - 1, entry.state == State::kLive ? revision_ : 0);
}

void WatchHub::Schedule() {
  if (std::exchange(scheduled_, true)) return;
  client_->loop()->Post([this] {
    scheduled_ = false;
    if (live_ != 0 && !following_) Follow();
    for (size_t slot = reading_; slot < ReadingWatchesMax() && !postponed_.empty(); ++slot)
      AwaitTurn(&postponed_);
    for (size_t due = behind_.size(); due > 0; --due) AwaitTurn(&behind_);
  });
}

void WatchHub::AwaitTurn(std::deque<WatchId>* queue) {
  WatchId id = queue->front();
  queue->pop_front();
  auto found = entries_.find(id);
  if (found == entries_.end()) return Schedule();
  EntryPtr entry = found->second;
  if (!entry->watch.run_in_turn) return CatchUp(id, entry);
  entry->watch.run_in_turn(lifetime_.Bind([this, id] {
    if (client_->stopped()) return;
    auto current = entries_.find(id);
    current != entries_.end() ? CatchUp(id, EntryPtr(current->second)) : Schedule();
  }));
}

void WatchHub::Fetch(const wire::EtcdQuery::Events& asked, const std::shared_ptr<Page>& page,
                     const PageCallback& done) {
  wire::EtcdQuery query;
  *query.mutable_events() = asked;
  auto take = [this, asked, page, done](absl::StatusOr<wire::EtcdAnswer>& answer) {
    if (client_->stopped()) return;
    if (ReasonOf(answer.status()) == ErrorReason::kReplaced) {
      EndReplaced(asked.from(), answer.status());
      page->set_upto(asked.from() - 1);
      return done(page.get(), page->upto());
    }
    if (!answer.ok()) {
      retries_.push_back(client_->loop()->After(kFetchPause, [this, asked, page, done] {
        auto ran = std::move(retries_.front());
        retries_.pop_front();
        Fetch(asked, page, done);
      }));
      return;
    }
    Page* part = answer->mutable_events();
    // The start of a revision that the page has only in part is dropped, unless it is all there is.
    bool progress = part->upto() >= asked.from();
    while (progress && !part->events().empty() &&
           part->events().rbegin()->kv().mod_revision() > part->upto())
      part->mutable_events()->RemoveLast();
    for (mvccpb::Event& event : *part->mutable_events()) page->add_events()->Swap(&event);
    page->set_upto(part->upto());
    page->set_compact_revision(part->compact_revision());
    if (progress || part->skipped() == 0) return done(page.get(), answer->revision());
    wire::EtcdQuery::Events rest = asked;
    rest.set_skipped(part->skipped());
    client_->loop()->Post([this, rest, page, done] { Fetch(rest, page, done); });
  };
  client_->Read(std::move(query), Freshness::kStale, take, asked.from());
}

void WatchHub::Follow() {
  following_ = true;
  wire::EtcdQuery::Events asked;
  asked.set_range_end(std::string(1, '\0'));
  asked.set_from(revision_ + 1);
  asked.set_prev_kv(live_with_prev_kv_ != 0);
  asked.set_live(true);
  Fetch(asked, std::make_shared<Page>(), [this, prev_kv = asked.prev_kv()](Page* page, int64_t) {
    if (page->compact_revision() != 0) {
      CancelLive(page->compact_revision());
    } else if (prev_kv || live_with_prev_kv_ == 0) {
      DeliverLive(*page, prev_kv);
    }
    // Else a watch that wants previous values has come meanwhile: the page is read again.
    following_ = false;
    NoteDelivery();
  });
}

void WatchHub::DeliverLive(const Page& page, bool prev_kv) {
  std::map<WatchId, Events> matches;
  std::deque<mvccpb::Event> without_prev_kv;
  for (const mvccpb::Event& event : page.events()) {
    const mvccpb::Event* plain = prev_kv && event.has_prev_kv() ? nullptr : &event;
    index_.Find(event.kv().key(), [&](WatchId id) {
      const Entry& entry = *entries_.at(id);
      if (event.kv().mod_revision() < entry.watch.from || !entry.range.Contains(event.kv().key()))
        return;
      if (!entry.watch.prev_kv && plain == nullptr) {
        mvccpb::Event& copy = without_prev_kv.emplace_back();
        copy.set_type(event.type());
        *copy.mutable_kv() = event.kv();
        plain = &copy;
      }
      matches[id].push_back(entry.watch.prev_kv ? &event : plain);
    });
  }
  revision_ = page.upto();
  for (const auto& [id, events] : matches) {
    auto found = entries_.find(id);
    if (found == entries_.end()) continue;
    EntryPtr entry = found->second;
    if (HasRoomFor(events, entry.get())) {
      entry->watch.on_events(events, revision_);
      continue;
    }
    LeaveLive(id, entry.get());
    entry->state = State::kWaitsForRoom;
    entry->watch.from = events.front()->kv().mod_revision();
  }
}

void WatchHub::CancelLive(int64_t compact_revision) {
  std::vector<WatchId> lost;
  for (const auto& [id, entry] : entries_) {
    if (entry->state == State::kLive && entry->watch.from < compact_revision) lost.push_back(id);
  }
  revision_ = compact_revision - 1;
  for (WatchId id : lost) Cancel(id, compact_revision);
}

void WatchHub::Cancel(WatchId id, int64_t compact_revision) {
  auto found = entries_.find(id);
  if (found == entries_.end()) return;
  EntryPtr entry = found->second;
  Remove(id);
  entry->watch.on_compacted(compact_revision);
}

void WatchHub::EndReplaced(int64_t revision, const absl::Status& error) {
  std::vector<std::pair<WatchId, EntryPtr>> ended;
  for (const auto& [id, entry] : entries_) {
    if (Delivered(id) + 1 >= revision) ended.emplace_back(id, entry);
  }
  for (const auto& [id, entry] : ended) {
    if (!entries_.contains(id)) continue;
    Remove(id);
    if (entry->watch.on_replaced) entry->watch.on_replaced(error);
  }
}

void WatchHub::CatchUp(WatchId id, const EntryPtr& entry) {
  // A watch that has room for large events reserves it, so that live watches cannot starve it.
  const size_t reserved =
      entry->due_bytes > admission::StreamMemory::kSmallResponseBytes ? entry->due_bytes : 0;
  if (reading_ == ReadingWatchesMax() || (reserved != 0 && reserved_bytes_ >= kReservedBytesMax))
    return postponed_.push_back(id);
  const Watch& watch = entry->watch;
  entry->state =
      !watch.has_room || watch.has_room(entry->due_bytes) ? State::kReading : State::kWaitsForRoom;
  // A postponed watch can use the read that this one does not.
  if (entry->state == State::kWaitsForRoom) return Schedule();
  ++reading_;
  reserved_bytes_ += reserved;
  wire::EtcdQuery::Events asked;
  asked.set_key(watch.key);
  asked.set_range_end(watch.range_end);
  asked.set_from(watch.from);
  asked.set_prev_kv(watch.prev_kv);
  Fetch(asked, std::make_shared<Page>(), [this, id, entry, reserved](Page* page, int64_t revision) {
    --reading_;
    reserved_bytes_ -= reserved;
    if (page->compact_revision() != 0) Cancel(id, page->compact_revision());
    if (!entries_.contains(id)) return NoteDelivery();
    Events events;
    for (const mvccpb::Event& event : page->events()) events.push_back(&event);
    if (BytesOfEvents(events) <= reserved || HasRoomFor(events, entry.get())) {
      entry->due_bytes = 0;
      entry->watch.from = page->upto() + 1;
      Place(id, entry.get(), revision);
      if (!events.empty()) entry->watch.on_events(events, page->upto());
    } else {
      entry->state = State::kWaitsForRoom;
    }
    NoteDelivery();
  });
}

void WatchHub::NoteDelivery() {
  for (const auto& f : std::exchange(after_delivery_, {})) f();
  Schedule();
}

}  // namespace kvd::etcd
