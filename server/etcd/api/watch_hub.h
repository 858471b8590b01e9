// All watches of one loop. Those that have kept up share one read of each new revision; one that
// is behind, or whose client is slow, reads its own range until it has caught up. So a slow client
// costs no more memory than its queue.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "proto/foundation/runtime/lifetime.h"
#include "server/etcd/api/keyspace_client.h"
#include "server/request/watch/range_index.h"

namespace kvd::etcd {

using WatchId = uint64_t;
using Events = std::vector<const mvccpb::Event*>;

// The functions may remove watches and add others.
struct Watch {
  std::string key;
  std::string range_end;
  int64_t from = 0;  // the next revision to deliver
  bool prev_kv = false;
  // For events of about this size. False: nothing is delivered until WatchHub::Resume. Null:
  // always.
  std::function<bool(size_t bytes)> has_room;
  // Events of whole revisions, in order. `revision`: none up to there is missing.
  std::function<void(const Events&, int64_t revision)> on_events;
  // The history begins only at this revision. The watch has been removed.
  std::function<void(int64_t)> on_compacted;
  // Runs a read of this watch alone in a turn of its owner. Null: reads need no turn.
  std::function<void(Task)> run_in_turn = nullptr;
  // The cluster has been replaced, and has no further events. The watch has been removed.
  std::function<void(const absl::Status&)> on_replaced = nullptr;
};

class WatchHub {
 public:
  // `client` outlives it.
  explicit WatchHub(KeyspaceClient* client) : client_(client) {}

  // `revision`: one that the keyspace has reached lately. Delivers nothing before it returns.
  WatchId Add(Watch watch, int64_t revision);
  // An unknown id is ignored.
  void Remove(WatchId id);
  void Resume(WatchId id);
  void Stop();

  // The revision up to which the watch has all of its events.
  int64_t Delivered(WatchId id) const;
  // The same of the watches that have kept up.
  int64_t revision() const { return revision_; }
  // Calls `f` once, after the next delivery.
  void AfterDelivery(std::function<void()> f) { after_delivery_.push_back(std::move(f)); }

 private:
  enum class State : uint8_t { kLive, kBehind, kReading, kWaitsForRoom };
  struct Entry {
    Watch watch;
    KeyRange range;  // of etcd's keys
    State state = State::kBehind;
    size_t due_bytes = 0;  // of the events that were last held back; 0 after a delivery
  };
  using EntryPtr = std::shared_ptr<Entry>;
  using Page = wire::EtcdAnswer::Events;
  using PageCallback = std::function<void(Page*, int64_t revision)>;

  // Reads until the page ends with a whole revision; asks again after a failure.
  void Fetch(const wire::EtcdQuery::Events& asked, const std::shared_ptr<Page>& page,
             const PageCallback& done);
  void Place(WatchId id, Entry* entry, int64_t revision);
  static bool HasRoomFor(const Events& events, Entry* entry);
  void LeaveLive(WatchId id, Entry* entry);
  // Begins the reads that are due, in a later task.
  void Schedule();
  void Follow();
  void DeliverLive(const Page& page, bool prev_kv);
  void CancelLive(int64_t compact_revision);
  // Takes the first watch of the queue.
  void AwaitTurn(std::deque<WatchId>* queue);
  void CatchUp(WatchId id, const EntryPtr& entry);
  void Cancel(WatchId id, int64_t compact_revision);
  // Ends the watches that have all events before the revision.
  void EndReplaced(int64_t revision, const absl::Status& error);
  void NoteDelivery();

  KeyspaceClient* const client_;
  std::map<WatchId, EntryPtr> entries_;
  WatchId next_id_ = 1;
  watch::RangeIndex index_;  // of the live ones
  size_t live_ = 0;
  size_t live_with_prev_kv_ = 0;
  int64_t revision_ = 0;
  bool following_ = false;  // a read of the next revision is under way
  bool scheduled_ = false;
  std::deque<WatchId> behind_;
  std::deque<WatchId> postponed_;  // too many watches were reading in their turn
  size_t reading_ = 0;
  size_t reserved_bytes_ = 0;  // of the events that those reads deliver without another check
  std::vector<std::function<void()>> after_delivery_;
  std::deque<std::unique_ptr<Timer>> retries_;
  Lifetime lifetime_;
};

}  // namespace kvd::etcd
