// Keeps the large responses that their callers fetch in pieces: see piece_caller.h. Lives on the
// store's loop.
#pragma once

#include <map>
#include <string>

#include "proto/foundation/runtime/loop.h"
#include "server/cluster/routing/store_caller.h"

namespace kvd::node {

class KeptResponses {
 public:
  explicit KeptResponses(Loop* loop) : loop_(loop) {}

  // Returns the response if it has at most `piece_bytes`. Otherwise keeps it, and returns its first
  // piece.
  wire::StoreResponse Cut(wire::StoreResponse response, uint64_t piece_bytes);
  // UNAVAILABLE if the response is no longer kept.
  absl::StatusOr<wire::StoreResponse> Serve(const wire::PieceRequest& request);
  // Drops the responses whose callers have gone silent.
  void Tick();

 private:
  struct Kept {
    std::string bytes;
    MonotonicTime used_at;
  };
  using Map = std::map<uint64_t, Kept>;

  Map::iterator Drop(Map::iterator kept);

  Loop* const loop_;
  Map kept_;  // by ID
  size_t bytes_ = 0;
};

}  // namespace kvd::node
