#include "server/cluster/routing/kept_responses.h"

#include <iterator>

namespace kvd::node {
namespace {

constexpr Duration kKeptWhileSilent = std::chrono::seconds(30);
// Beyond it, a response is sent whole. Dropping another one would restart its transfer.
constexpr size_t kKeptBytesMax = 128 << 20;

wire::StoreResponse PieceOf(uint64_t id, const std::string& whole, uint64_t offset,
                            uint64_t bytes) {
  wire::StoreResponse response;
  response.mutable_piece()->set_id(id);
  response.mutable_piece()->set_total_bytes(whole.size());
  response.mutable_piece()->set_data(whole.substr(offset, bytes));
  return response;
}

}  // namespace

wire::StoreResponse KeptResponses::Cut(wire::StoreResponse response, uint64_t piece_bytes) {
  const size_t size = response.ByteSizeLong();
  if (size <= piece_bytes || bytes_ + size > kKeptBytesMax) return response;
  const auto [kept, added] = kept_.try_emplace(loop_->random().Next());
  if (!added) return response;
  kept->second = {response.SerializeAsString(), loop_->Now()};
  bytes_ += size;
  return PieceOf(kept->first, kept->second.bytes, 0, piece_bytes);
}

absl::StatusOr<wire::StoreResponse> KeptResponses::Serve(const wire::PieceRequest& request) {
  const auto kept = kept_.find(request.id());
  if (kept == kept_.end())
    return absl::UnavailableError("the store no longer has the rest of its response");
  if (request.bytes() == 0) {
    Drop(kept);
    return wire::StoreResponse();
  }
  if (request.offset() >= kept->second.bytes.size())
    return absl::InvalidArgumentError("piece.offset: is beyond the end of the response");
  kept->second.used_at = loop_->Now();
  return PieceOf(kept->first, kept->second.bytes, request.offset(), request.bytes());
}

void KeptResponses::Tick() {
  for (auto kept = kept_.begin(); kept != kept_.end();)
    kept = loop_->Now() < kept->second.used_at + kKeptWhileSilent ? std::next(kept) : Drop(kept);
}

KeptResponses::Map::iterator KeptResponses::Drop(Map::iterator kept) {
  bytes_ -= kept->second.bytes.size();
  return kept_.erase(kept);
}

}  // namespace kvd::node
