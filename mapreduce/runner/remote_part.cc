#include "mapreduce/runner/remote_part.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "absl/strings/str_cat.h"
#include "proto/foundation/runtime/backoff.h"

namespace kvd::jobs {
namespace {

using std::chrono::steady_clock;

// How long a store that does not answer is asked again, and how often.
constexpr std::chrono::seconds kPatience{5};
constexpr Backoff kFetchBackoff{milliseconds(20), milliseconds(500)};
// How often who waits for a piece looks whether it need not any more.
constexpr std::chrono::milliseconds kFetchLook{50};

bool IsFinal(const absl::Status& status) {
  return absl::IsNotFound(status) || absl::IsDataLoss(status) || absl::IsOutOfRange(status);
}

}  // namespace

struct PartStream::Piece {
  Mutex mutex;
  ConditionVariable changed;
  bool done ABSL_GUARDED_BY(mutex) = false;
  absl::StatusOr<std::string> bytes ABSL_GUARDED_BY(mutex);
};

void PartStream::Prefetch() {
  // Nobody would wait for it.
  if (coming_ != nullptr || reading_.silent->contains(store_)) return;
  coming_ = std::make_shared<Piece>();
  reading_.helpers->Post([piece = coming_, reading = reading_, store = store_, attempt = attempt_,
                          offset = came_upto_] {
    absl::StatusOr<std::string> bytes = absl::CancelledError("the attempt was cancelled");
    bool is_awaited = piece.use_count() > 1;
    if (is_awaited && !reading.cancellation->IsSet()) {
      bytes = reading.data->FetchPart(store, attempt, reading.partition, offset,
                                      reading.piece_bytes, reading.cancellation->flag());
    }
    MutexLock lock(&piece->mutex);
    piece->bytes = std::move(bytes);
    piece->done = true;
    piece->changed.NotifyAll();
  });
}

void PartStream::SetEnd(uint64_t end) {
  end_ = end;
  if (came_upto_ < end_) Prefetch();
}

absl::StatusOr<std::string> PartStream::Await() {
  Prefetch();
  std::shared_ptr<Piece> piece = std::exchange(coming_, nullptr);
  MutexLock lock(&piece->mutex);
  while (!piece->done && !reading_.cancellation->IsSet()) {
    piece->changed.WaitFor(&piece->mutex, kFetchLook);
  }
  if (reading_.cancellation->IsSet()) return absl::CancelledError("the attempt was cancelled");
  return std::move(piece->bytes);
}

absl::StatusOr<std::string> PartStream::NextPiece() {
  if (reading_.silent->contains(store_)) {
    return absl::UnavailableError(
        absl::StrCat("store ", store_.value(), " did not respond to an earlier request"));
  }
  steady_clock::time_point give_up = steady_clock::now() + kPatience;
  for (uint32_t retries = 0;; ++retries) {
    absl::StatusOr<std::string> bytes = Await();
    if (bytes.ok() || IsFinal(bytes.status()) || reading_.cancellation->IsSet()) return bytes;
    if (steady_clock::now() >= give_up) {
      reading_.silent->insert(store_);
      return absl::UnavailableError(absl::StrCat("store ", store_.value(), " was unavailable for ",
                                                 kPatience.count(),
                                                 " s: ", bytes.status().message()));
    }
    reading_.cancellation->WaitFor(std::chrono::ceil<milliseconds>(kFetchBackoff.Delay(retries)));
  }
}

absl::StatusOr<std::string_view> PartStream::Peek(size_t size) {
  while (bytes_.size() - taken_ < size) {
    absl::StatusOr<std::string> piece = NextPiece();
    if (!piece.ok()) return piece.status();
    if (piece->empty()) {
      return absl::DataLossError(absl::StrCat("it is truncated at ", came_upto_, " B"));
    }
    came_upto_ += piece->size();
    if (came_upto_ < end_) Prefetch();
    if (taken_ == bytes_.size()) {
      bytes_ = *std::move(piece);
    } else {
      bytes_.erase(0, taken_);
      bytes_ += *piece;
    }
    taken_ = 0;
  }
  return std::string_view(bytes_).substr(taken_, size);
}

std::string RemotePart::Where() const { return absl::StrCat(name_, " at offset ", at_); }

uint64_t RemotePart::block_bytes_max() {
  // Why there is no head is told by who reads.
  uint64_t most = Begin().ok() ? left_.block_bytes_max : mapreduce::kBlockBytesMax;
  return most + piece_bytes_;
}

const absl::Status& RemotePart::Begin() {
  if (!begun_) begun_ = ReadHead();
  return *begun_;
}

absl::Status RemotePart::ReadHead() {
  stream_->Prefetch();
  for (const auto& neighbour : next_) {
    if (auto stream = neighbour.lock()) stream->Prefetch();
  }
  auto bytes = stream_->Peek(kPartHeadBytes);
  if (!bytes.ok()) return bytes.status();
  auto head = DecodePartHead(*bytes);
  if (!head.ok()) return head.status();
  stream_->Skip(kPartHeadBytes);
  stream_->SetEnd(kPartHeadBytes + head->data_bytes);
  left_ = *head;
  return absl::OkStatus();
}

absl::StatusOr<mapreduce::RawBlock> RemotePart::ReadBlock() {
  auto bytes = stream_->Peek(mapreduce::kBlockHeaderBytes);
  if (!bytes.ok()) return bytes.status();
  mapreduce::BlockHeader header;
  absl::Status status = mapreduce::DecodeBlockHeader(*bytes, &header);
  if (!status.ok()) return status;
  size_t size = mapreduce::kBlockHeaderBytes + header.stored_bytes;
  if (size > left_.data_bytes || header.records > left_.records || header.partition != partition_) {
    return absl::DataLossError("the block does not belong to this partition");
  }
  bytes = stream_->Peek(size);
  if (!bytes.ok()) return bytes.status();
  mapreduce::RawBlock block;
  status = mapreduce::OpenBlock(*bytes, &header, &raw_, &block.bytes);
  if (!status.ok()) return status;
  block.records = header.records;
  block_bytes_ = size;
  left_.data_bytes -= size;
  left_.records -= header.records;
  return block;
}

absl::StatusOr<mapreduce::RawBlock> RemotePart::ReadNext() {
  if (!Begin().ok()) return Begin();
  if (left_.data_bytes > 0) return ReadBlock();
  stream_.reset();
  if (left_.records > 0) return absl::DataLossError("records are missing");
  return mapreduce::RawBlock{};
}

absl::StatusOr<mapreduce::RawBlock> RemotePart::Next() {
  // The block before is not looked at any more.
  if (stream_ != nullptr) stream_->Skip(block_bytes_);
  at_ += std::exchange(block_bytes_, 0);
  auto block = ReadNext();
  if (block.ok()) return block;
  return absl::Status(block.status().code(), absl::StrCat(Where(), ": ", block.status().message()));
}

}  // namespace kvd::jobs
