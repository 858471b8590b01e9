// Takes commands and queries from one of a store's loops to the group of etcd's keyspace. As etcd
// does, it waits for a leader: whatever was certainly not executed is sent again.
#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "kvd/internal/v1/etcd.pb.h"
#include "proto/foundation/base/ids.h"
#include "proto/foundation/runtime/lifetime.h"
#include "proto/foundation/runtime/loop.h"
#include "proto/items/kv_operations.h"
#include "proto/types/etcd_keyspace.h"
#include "server/admission/ticket.h"

namespace kvd::etcd {

namespace pb = etcdserverpb;
namespace wire = internal::v1;

// What a store has learnt of the keyspace, shared by its loops. Thread-safe.
struct KeyspaceView {
  ClusterId cluster;
  StoreId store;
  // The store's loop updates it while the other loops are paused. The name and ID are constant.
  KeyspaceSpec spec;
  std::string prefix{kEtcdPrefix};
  // Since the metrics were last collected.
  std::atomic<uint64_t> calls{0}, failed_calls{0};
  // The highest revision that the store has told to anybody. No later answer is older.
  std::atomic<int64_t> revision{1};
  // The revision of the latest compaction that the store has acknowledged. As in etcd, the store
  // serves no older revision afterwards, even if its replica has not applied the compaction yet.
  std::atomic<int64_t> compacted{-1};
  std::atomic<uint64_t> term{0};
  std::atomic<bool> leases_have_owners{false};  // from cluster version 25
  // When the group was last seen to have a leader.
  std::atomic<MonotonicTime> led_at{};
};

// The store's dispatcher, as a KeyspaceClient needs it.
struct KeyspacePort {
  std::function<void(RequestItem, std::function<void(ResponseItem)>)> execute;
  // The store that is believed to lead the group; 0: none.
  std::function<StoreId(const std::string& prefix)> leader;
};

enum class Freshness : uint8_t {
  kLinearizable,
  kStale,          // any replica that has reached KeyspaceView::revision
  kBestAvailable,  // linearizable, but any replica if the group has no leader
};

class KeyspaceClient {
 public:
  // The errors are etcd's. The function may move from the answer.
  using Done = std::function<void(absl::StatusOr<wire::EtcdAnswer>&)>;

  // etcd's own default.
  static constexpr Duration kRequestTimeout = std::chrono::seconds(7);

  // `loop` and `view` outlive it.
  KeyspaceClient(Loop* loop, KeyspacePort port, KeyspaceView* view)
      : loop_(loop), port_(std::move(port)), view_(view) {}

  // Both call back once, perhaps at once. A forwarded request uses the share of the owner of
  // `ticket`.
  void Write(const wire::EtcdCommand& command, Done done, admission::TicketPtr ticket = nullptr);
  // Waits up to a second for `await_revision`.
  void Read(wire::EtcdQuery query, Freshness freshness, Done done, int64_t await_revision = 0,
            admission::TicketPtr ticket = nullptr);
  // Raises KeyspaceView::compacted. Call it before a compaction is acknowledged.
  void NoteCompacted(int64_t revision);
  // Fails all that is under way, and all that comes.
  void Stop(const absl::Status& reason);

  // `revision` 0: the highest that is known; negative: none.
  void FillHeader(int64_t revision, pb::ResponseHeader* header) const;
  // Whether no leader has been seen for several election timeouts.
  bool leaderless() const;
  bool stopped() const { return !stop_reason_.ok(); }
  const absl::Status& stop_reason() const { return stop_reason_; }
  Loop* loop() const { return loop_; }
  KeyspaceView& view() const { return *view_; }

 private:
  struct Pending {
    Done done;
    admission::TicketPtr ticket;
    std::string command;  // empty: it is a read
    wire::EtcdQuery query;
    int64_t await_revision = 0;
    Freshness freshness = Freshness::kLinearizable;
    MonotonicTime deadline;
    StoreId leader;        // when it was sent last
    absl::Status refusal;  // of the last attempt; OK while that is under way
    std::unique_ptr<Timer> timer;
  };

  void Begin(Pending pending);
  void Send(uint64_t id);
  void OnAnswer(uint64_t id, const ResponseItem& item);
  void OnFailure(uint64_t id, const absl::Status& status);
  void OnTimer(uint64_t id);
  void Finish(uint64_t id, absl::StatusOr<wire::EtcdAnswer> answer);

  Loop* const loop_;
  const KeyspacePort port_;
  KeyspaceView* const view_;
  std::map<uint64_t, Pending> pending_;
  uint64_t next_id_ = 1;
  absl::Status stop_reason_;
  Lifetime lifetime_;
};

}  // namespace kvd::etcd
