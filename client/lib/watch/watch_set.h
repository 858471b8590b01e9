// Keeps all watches of a client running at one store, and resumes them at another one when that
// store fails or falls silent. Lives on its loop.
#pragma once

#include <map>
#include <memory>
#include <unordered_map>

#include "client/lib/connection/liveness_check.h"
#include "client/lib/session/surveyor.h"
#include "client/lib/watch/store_list.h"
#include "client/lib/watch/watch_feed.h"
#include "client/lib/watch/watch_link.h"
#include "proto/foundation/runtime/grpc/channel.h"
#include "proto/network/grpc/grpc_network.h"

namespace kvd::client {

class WatchSet : private WatchLink::Handler {
 public:
  // Operations in progress keep a copy of `loop`, also after the set is destroyed.
  WatchSet(std::shared_ptr<CqLoop> loop, std::vector<std::string> addresses, uint64_t cluster_id,
           Security security, const SharedChoice& choice = nullptr);
  ~WatchSet() override;

  void Add(uint64_t key, v1::WatchRequest request, std::shared_ptr<WatchFeed> feed);
  // The watch's feed has room again.
  void Continue(uint64_t key);
  void Remove(uint64_t key);

 private:
  struct Watch {
    uint64_t key = 0;
    v1::WatchRequest request;  // with the position after the last response
    std::shared_ptr<WatchFeed> feed;
    uint64_t id = 0;         // on the link; 0: not started there
    bool responded = false;  // since that start
    int unacknowledged = 0;
    MonotonicTime active_at;  // of its last start, response or acknowledgement
    absl::Status refusal;     // it ends with it, unless the next survey finds a fail-over
  };

  void OnResponse(uint64_t id, const v1::WatchResponse& response) override;
  void OnAnnounced(uint64_t bytes) override;
  void OnWatchEnded(uint64_t id, const absl::Status& status) override;
  void OnLinkEnded(const absl::Status& status) override;

  // Starts the watch or acknowledges its responses, if its feed has room.
  void Advance(Watch& watch);
  void AdvanceAll();
  void Stop(Watch& watch);
  void Connect();
  void Disconnect();
  void ChangeStore();
  void RetrySoon();
  void CheckSilence();
  void CheckLiveness();
  // Applies a change of the choice. Returns whether there is a cluster to connect to.
  bool FollowChoice();
  void OnSurveyed();

  const std::shared_ptr<CqLoop> loop_;
  const Security security_;
  StoreList stores_;
  GrpcNetwork surveys_;
  std::optional<Surveyor> surveyor_;  // set if there is a choice
  Binding binding_;
  std::map<uint64_t, Watch> watches_;             // by key
  std::unordered_map<uint64_t, Watch*> started_;  // by ID
  uint64_t last_id_ = 0;
  std::shared_ptr<grpc::Channel> channel_;
  std::shared_ptr<WatchLink> link_;
  MonotonicTime connected_at_;
  MonotonicTime last_opened_ = kLongAgo;  // the latest first response of a watch on this link
  Duration open_timeout_;
  std::optional<MonotonicTime> announced_until_;  // set while a large message arrives
  std::unique_ptr<Timer> retry_;
  std::unique_ptr<Timer> check_;
  std::optional<LivenessCheck> liveness_;  // since the first poll after a response
  std::unique_ptr<Timer> liveness_poll_;
  Lifetime lifetime_;
};

}  // namespace kvd::client
