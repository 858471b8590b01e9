#include "proto/foundation/runtime/attempt.h"

#include <algorithm>

#include "proto/foundation/runtime/running_loop.h"

namespace kvd {
namespace {

// Of a thread.
struct DiskRules {
  Attempt* attempt = nullptr;
  int may_wait = 0;
};

constinit thread_local DiskRules rules;

}  // namespace

const Pieces::Piece* Pieces::LastUpTo(const Place& place) const {
  auto next = pieces_.upper_bound(place);
  if (next == pieces_.begin()) return nullptr;
  const Piece& piece = std::prev(next)->second;
  return piece.source.get() == place.first ? &piece : nullptr;
}

const Pieces::Piece* Pieces::Find(const PieceSource* source, uint64_t offset, size_t bytes) const {
  const Piece* piece = LastUpTo({source, offset});
  bool has = piece != nullptr && piece->fetched && offset + bytes <= piece->offset + piece->bytes;
  return has ? piece : nullptr;
}

void Pieces::Note(const std::shared_ptr<const PieceSource>& source, uint64_t offset, size_t bytes) {
  const Piece* before = LastUpTo({source.get(), offset});
  uint64_t end = offset + bytes;
  if (before != nullptr && !before->fetched && end <= before->offset + before->bytes) return;
  uint64_t before_ends = before == nullptr ? 0 : before->offset + before->bytes;
  size_t neighbour = before != nullptr && before_ends >= offset ? before->bytes : 0;
  auto behind = pieces_.find({source.get(), end});
  if (behind != pieces_.end()) neighbour = behind->second.bytes;
  size_t wanted = std::max({bytes, bytes_min_, std::min(2 * neighbour, kReadAheadMax)});
  if (behind != pieces_.end()) {
    // Read backwards, the bytes before these are needed next. Not those of the piece before: Find
    // would see that one alone.
    uint64_t ahead = std::min<uint64_t>(offset, wanted - bytes);
    offset = std::max(offset - ahead, std::min(before_ends, offset));
    wanted = end - offset;
  }
  pieces_[{source.get(), offset}] = {source, offset, wanted};
}

std::vector<Pieces::Piece*> Pieces::Missing() {
  std::vector<Piece*> missing;
  for (auto& [place, piece] : pieces_) {
    if (!piece.fetched) missing.push_back(&piece);
  }
  return missing;
}

void Pieces::Absorb(Pieces* other) {
  for (auto& [place, piece] : other->pieces_) {
    if (piece.fetched) pieces_.insert_or_assign(place, std::move(piece));
  }
  other->pieces_.clear();
}

size_t Pieces::bytes() const {
  size_t bytes = 0;
  for (const auto& [place, piece] : pieces_) bytes += piece.data.size();
  return bytes;
}

Attempt::Attempt(std::shared_ptr<Pieces>* pieces, size_t bytes_min, bool missed)
    : pieces_(pieces),
      bytes_min_(bytes_min),
      outer_(rules.attempt),
      again_(*pieces != nullptr),
      missed_(missed) {
  rules.attempt = this;
}

Attempt::~Attempt() { rules.attempt = outer_; }

Attempt* Attempt::Current() { return rules.may_wait == 0 ? rules.attempt : nullptr; }

bool Attempt::HasMissed() {
  const Attempt* current = Current();
  return current != nullptr && current->missed_;
}

bool Attempt::IsAgain() {
  const Attempt* current = Current();
  return current != nullptr && current->again_;
}

void Attempt::CountBytes(size_t bytes) {
  if (Attempt* current = Current()) current->bytes_ += bytes;
}

void Attempt::Miss(const std::shared_ptr<const PieceSource>& source, uint64_t offset,
                   size_t bytes) {
  missed_ = true;
  if (*pieces_ == nullptr) *pieces_ = std::make_shared<Pieces>(bytes_min_);
  (*pieces_)->Note(source, offset, bytes);
}

bool IsHeldUpByDisk() { return RunsLoop::Current() != nullptr && rules.may_wait == 0; }

MayWaitForDisk::MayWaitForDisk() { ++rules.may_wait; }
MayWaitForDisk::~MayWaitForDisk() { --rules.may_wait; }

}  // namespace kvd
