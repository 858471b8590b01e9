#include "server/cluster/routing/piece_caller.h"

#include <algorithm>
#include <utility>

#include "proto/foundation/base/budget.h"
#include "proto/types/error_rules.h"

namespace kvd::node {
namespace {

uint64_t PieceBytesMin() { return Budget<uint64_t>(16 << 10, 512); }
uint64_t PieceBytesFirst() { return Budget<uint64_t>(64 << 10, 1 << 10); }
uint64_t PieceBytesMax() { return Budget<uint64_t>(4 << 20, 2 << 10); }
constexpr uint64_t kResponseBytesMax = 64 << 20;
// The second piece keeps the link busy during the round trip of the first.
constexpr int kPiecesInFlight = 2;
constexpr Duration kQuickPiece = milliseconds(600);
constexpr Duration kSlowPiece = milliseconds(1'500);
constexpr Duration kPieceTimeout = std::chrono::seconds(6);
// After a link has slowed down, the pieces in flight can take several times their timeout.
constexpr Duration kSilenceMax = 3 * kPieceTimeout;

bool HasTimedOut(const absl::Status& status) {
  return !status.ok() && RuleFor(status).outcome == WriteOutcome::kUnknown;
}

}  // namespace

struct PieceCaller::Link {
  void Adapt(uint64_t asked_with, Duration latency) {
    if (latency < kQuickPiece)
      piece_bytes = std::clamp(2 * asked_with, piece_bytes, PieceBytesMax());
    if (latency > kSlowPiece)
      piece_bytes = std::clamp(asked_with / 2, PieceBytesMin(), piece_bytes);
  }
  void NoteTimeout() { piece_bytes = std::min(piece_bytes, PieceBytesFirst()); }

  uint64_t piece_bytes = PieceBytesFirst();
  MonotonicTime heard_at = kLongAgo;
};

struct PieceCaller::Transfer {
  std::string address;
  std::shared_ptr<Link> link;
  wire::StoreRequest request;  // for a piece
  StoreDone done;              // null after it has run
  std::string whole;
  std::map<uint64_t, uint64_t> missing;  // the offsets and sizes that are not in flight
  int in_flight = 0;
};

void PieceCaller::Call(const std::string& address, wire::StoreRequest request, Duration timeout,
                       StoreDone done) {
  std::shared_ptr<Link>& link = links_[address];
  if (link == nullptr) link = std::make_shared<Link>();
  auto transfer = std::make_shared<Transfer>(Transfer{address, link, {}, std::move(done)});
  transfer->request.set_cluster_id(request.cluster_id());
  *transfer->request.mutable_who() = request.who();
  request.set_piece_bytes(link->piece_bytes);
  auto take = [this, transfer](absl::StatusOr<wire::StoreResponse> response) {
    if (HasTimedOut(response.status())) transfer->link->NoteTimeout();
    if (!response.ok() || !response->has_piece()) return transfer->done(std::move(response));
    wire::Piece& first = *response->mutable_piece();
    const uint64_t received = first.data().size();
    if (first.total_bytes() <= received || first.total_bytes() > kResponseBytesMax)
      return transfer->done(absl::InternalError("the first piece of a response is malformed"));
    transfer->link->heard_at = loop_->Now();
    transfer->request.mutable_piece()->set_id(first.id());
    transfer->whole = std::move(*first.mutable_data());
    transfer->whole.resize(first.total_bytes());
    transfer->missing[received] = first.total_bytes() - received;
    Continue(transfer);
  };
  caller_->Call(address, std::move(request), timeout, lifetime_.Bind(std::move(take)));
}

void PieceCaller::Continue(const SharedTransfer& transfer) {
  while (transfer->done && transfer->in_flight < kPiecesInFlight && !transfer->missing.empty()) {
    const auto [offset, left] = *transfer->missing.begin();
    const uint64_t bytes = std::min(left, transfer->link->piece_bytes);
    transfer->missing.erase(offset);
    if (bytes < left) transfer->missing[offset + bytes] = left - bytes;
    Fetch(transfer, offset, bytes);
  }
  if (!transfer->done || transfer->in_flight != 0) return;
  wire::StoreResponse response;
  if (response.ParseFromString(transfer->whole)) return Finish(transfer, std::move(response));
  Finish(transfer, absl::InternalError("the pieces of a response are malformed"));
}

void PieceCaller::Fetch(const SharedTransfer& transfer, uint64_t offset, uint64_t bytes) {
  wire::StoreRequest request = transfer->request;
  request.mutable_piece()->set_offset(offset);
  request.mutable_piece()->set_bytes(bytes);
  ++transfer->in_flight;
  auto take = [this, transfer, offset, bytes, asked_at = loop_->Now(),
               asked_with = transfer->link->piece_bytes](
                  const absl::StatusOr<wire::StoreResponse>& response) {
    --transfer->in_flight;
    if (!transfer->done) return;
    Link& link = *transfer->link;
    const MonotonicTime now = loop_->Now();
    if (HasTimedOut(response.status()) && now < link.heard_at + kSilenceMax) {
      link.NoteTimeout();
      transfer->missing[offset] = bytes;
    } else if (!response.ok()) {
      return Finish(transfer, response.status());
    } else if (response->piece().data().size() != bytes) {
      return Finish(transfer, absl::InternalError("a piece of a response has the wrong size"));
    } else {
      link.heard_at = now;
      link.Adapt(asked_with, now - asked_at);
      transfer->whole.replace(offset, bytes, response->piece().data());
    }
    Continue(transfer);
  };
  caller_->Call(transfer->address, std::move(request), kPieceTimeout,
                lifetime_.Bind(std::move(take)));
}

void PieceCaller::Finish(const SharedTransfer& transfer,
                         absl::StatusOr<wire::StoreResponse> outcome) {
  // A request without a size releases the response.
  caller_->Call(transfer->address, transfer->request, kPieceTimeout, [](const auto&) {});
  transfer->whole = {};
  std::exchange(transfer->done, nullptr)(std::move(outcome));
}

}  // namespace kvd::node
