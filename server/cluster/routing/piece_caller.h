// Calls stores over a link that may be slow. A large response arrives in pieces that each take
// about a second, so a transfer fails only if the store is silent, and delays other calls only
// briefly. Lives on the store's loop.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "proto/foundation/runtime/lifetime.h"
#include "proto/foundation/runtime/loop.h"
#include "server/cluster/routing/store_caller.h"

namespace kvd::node {

class PieceCaller {
 public:
  // Both outlive it.
  PieceCaller(Loop* loop, StoreCaller* caller) : loop_(loop), caller_(caller) {}

  // `timeout` applies to the first piece. Calls back once, unless this is closed by then.
  void Call(const std::string& address, wire::StoreRequest request, Duration timeout,
            StoreDone done);
  void Close() { lifetime_.End(); }

 private:
  struct Link;
  struct Transfer;
  using SharedTransfer = std::shared_ptr<Transfer>;

  // Asks for the next missing pieces, or completes the transfer.
  void Continue(const SharedTransfer& transfer);
  void Fetch(const SharedTransfer& transfer, uint64_t offset, uint64_t bytes);
  void Finish(const SharedTransfer& transfer, absl::StatusOr<wire::StoreResponse> outcome);

  Loop* const loop_;
  StoreCaller* const caller_;
  std::map<std::string, std::shared_ptr<Link>> links_;  // by address
  Lifetime lifetime_;
};

}  // namespace kvd::node
