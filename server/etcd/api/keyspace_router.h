// Selects the keyspace of each call on one loop, and passes the call to that keyspace's Api.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "server/etcd/api/api.h"
#include "server/etcd/api/token_uses.h"

namespace kvd::etcd {

using ViewPtr = std::shared_ptr<KeyspaceView>;

// The keyspaces that a store serves. The store's loop changes it while the other loops are paused.
struct KeyspaceDirectory {
  std::map<std::string, ViewPtr> views;  // always has the default keyspace
  bool complete = false;                 // the controller has sent the list
  TokenUses tokens;
};

class KeyspaceRouter : public CallServer {
 public:
  using MakeApi = std::function<std::unique_ptr<Api>(KeyspaceView*)>;

  // `guard` may be null. The arguments outlive it.
  KeyspaceRouter(Loop* loop, admission::RequestQueue* requests, KeyspaceDirectory* directory,
                 Guard* guard, MakeApi make)
      : loop_(loop),
        requests_(requests),
        directory_(directory),
        guard_(guard),
        make_(std::move(make)) {}

  // The caller's keyspace, or etcd's error. Never substitutes the default for a missing keyspace.
  absl::StatusOr<ViewPtr> Select(Caller* caller);
  std::shared_ptr<Call> Begin(Method method, Caller caller, std::shared_ptr<Reply> reply) override;

  // Creates it at the first use. Requires: `view` is in the directory.
  Api& ApiOf(const ViewPtr& view);
  Api& default_api() { return ApiOf(directory_->views.at(kDefaultKeyspace)); }

  // Ends the calls of a keyspace that has left the directory.
  void Remove(const ViewPtr& view);
  // Ends all calls, and refuses further ones.
  void Stop();

  bool stopped() const { return stopped_; }
  Loop* loop() const { return loop_; }

 private:
  using Apis = std::map<ViewPtr, std::unique_ptr<Api>>;

  void Identify(service::Peer* peer);

  Loop* const loop_;
  admission::RequestQueue* const requests_;
  KeyspaceDirectory* const directory_;
  Guard* const guard_;
  const MakeApi make_;
  Apis apis_;
  // Stopped, but calls and posted tasks may still refer to them.
  std::vector<Apis::node_type> removed_;
  MonotonicTime removed_at_ = kLongAgo;
  bool stopped_ = false;
};

}  // namespace kvd::etcd
