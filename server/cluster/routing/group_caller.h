// Asks a group's leader, or a store, for something. Where the leader is is guessed from what is
// known; who is asked wrongly says where to go. For calls that may be asked again. Lives on the
// store's loop.
#pragma once

#include <memory>
#include <set>
#include <vector>

#include "proto/foundation/runtime/lifetime.h"
#include "proto/foundation/runtime/loop.h"
#include "proto/types/error.h"
#include "server/cluster/routing/piece_caller.h"
#include "server/cluster/routing/routing.h"
#include "server/cluster/routing/store_caller.h"

namespace kvd::node {

class GroupCaller {
 public:
  using Handler = std::function<void(wire::StoreRequest, StoreDone)>;

  // All given outlive it. What is for `self` goes to `here`. `leader_here`: who leads a group, as
  // its replica on this store knows, if there is one.
  GroupCaller(Loop* loop, client::Routing* routing, StoreCaller* caller, ClusterId cluster,
              StoreId self, Handler here, std::function<StoreId(GroupId)> leader_here)
      : loop_(loop),
        routing_(routing),
        caller_(caller),
        cluster_(cluster),
        self_(self),
        here_(std::move(here)),
        leader_here_(std::move(leader_here)) {}

  // Calls back once, unless this is gone by then. UNAVAILABLE if the store can't be reached.
  void ToStore(StoreId store, wire::StoreRequest request, Duration timeout, StoreDone done);
  // To the store at an address, whichever of the cluster it is.
  void ToAddress(const std::string& address, wire::StoreRequest request, Duration timeout,
                 StoreDone done);
  // To a store of another cluster. The request keeps its cluster ID, and `timeout` applies to the
  // first piece of the response.
  void ToOtherCluster(const std::string& address, wire::StoreRequest request, Duration timeout,
                      StoreDone done) {
    pieces_.Call(address, std::move(request), timeout, std::move(done));
  }
  // To whoever leads. `timeout` is for each store that is asked on the way. `once`: it must not be
  // carried out twice, so nobody else is asked after one that did not answer.
  void ToLeader(GroupId group, wire::StoreRequest request, Duration timeout, StoreDone done,
                bool once = false);
  // Adds to each request who the sender is.
  void set_who(std::function<void(wire::Who*)> who) { who_ = std::move(who); }
  // Nobody is called back any more.
  void Close() {
    lifetime_.End();
    pieces_.Close();
    timer_.reset();
  }

 private:
  // A search for a group's leader.
  struct Search {
    GroupId group;
    wire::StoreRequest request;
    Duration timeout;
    StoreDone done;
    bool once = false;
    std::set<StoreId> asked;
    StoreId hint;         // by who was asked last
    int unreachable = 0;  // of those asked
    absl::Status last;
  };
  // A call to one of the group's stores.
  struct Call {
    GroupId group;
    StoreId store;
    StoreId believed;  // the leader when the call began
    StoreDone done;    // null after it has run
    int ticks = 0;
  };
  // Wraps `done`, so that it runs early if another store takes over the group.
  StoreDone UntilDeposed(const Search& search, StoreId store, StoreDone done);
  void AbandonDeposed();
  StoreId BelievedLeader(GroupId group) const;
  void ProbeController(const std::shared_ptr<Search>& search);
  void Try(const std::shared_ptr<Search>& search);
  // `done`, unless this is gone by then.
  StoreDone Guard(StoreDone done) const;
  StoreId NextFor(const Search& search) const;

  Loop* const loop_;
  client::Routing* const routing_;
  StoreCaller* const caller_;
  const ClusterId cluster_;
  const StoreId self_;
  const Handler here_;
  const std::function<StoreId(GroupId)> leader_here_;
  std::function<void(wire::Who*)> who_;
  std::vector<std::weak_ptr<Call>> calls_;
  std::unique_ptr<Timer> timer_;
  PieceCaller pieces_{loop_, caller_};
  Lifetime lifetime_;
};

}  // namespace kvd::node
