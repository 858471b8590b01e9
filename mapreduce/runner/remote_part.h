// A partition that another store has, read over the network as blocks: the next piece travels while
// the one before is worked on, and after a failure it goes on where it was.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "mapreduce/dataflow/files/block.h"
#include "mapreduce/dataflow/files/block_source.h"
#include "mapreduce/runner/cluster_data.h"
#include "mapreduce/runner/part.h"
#include "mapreduce/runner/resources/cancellation.h"
#include "mapreduce/runner/resources/helpers.h"

namespace kvd::jobs {

// What all parts that an attempt reads have in common.
struct PartReading {
  ClusterData* data = nullptr;
  Helpers* helpers = nullptr;
  // Outlives every call that is under way.
  std::shared_ptr<Cancellation> cancellation;
  uint32_t partition = 0;
  uint64_t piece_bytes = 0;
  // Stores that were asked in vain: they are not waited for once more for each of their files.
  std::shared_ptr<std::set<StoreId>> silent = std::make_shared<std::set<StoreId>>();
};

// The bytes of one part, from front to end. Used by one thread.
class PartStream {
 public:
  PartStream(PartReading reading, StoreId store, const AttemptId& attempt)
      : reading_(std::move(reading)), store_(store), attempt_(attempt) {}

  // Has the next piece come, unless it is on its way.
  void Prefetch();
  // The next `size` bytes, valid until the next call, without going on. DATA_LOSS, if there are
  // fewer or the store says so; NOT_FOUND; UNAVAILABLE after some seconds of trying; CANCELLED.
  absl::StatusOr<std::string_view> Peek(size_t size);
  // Goes on by what was peeked at.
  void Skip(size_t size) { taken_ += size; }
  // How many bytes there are in all: until then one piece comes at a time, and no piece that would
  // be empty is asked for.
  void SetEnd(uint64_t end);

 private:
  // A piece on its way, which may come when nobody waits for it any more.
  struct Piece;

  // The piece that is coming, or what came instead.
  absl::StatusOr<std::string> Await();
  // The same, with patience.
  absl::StatusOr<std::string> NextPiece();

  const PartReading reading_;
  const StoreId store_;
  const AttemptId attempt_;
  std::shared_ptr<Piece> coming_;
  uint64_t came_upto_ = 0;
  uint64_t end_ = 0;  // 0: not known yet
  std::string bytes_;
  size_t taken_ = 0;
};

class RemotePart final : public mapreduce::BlockSource {
 public:
  // Those that will be read next begin to come when this is; may be gone by then.
  using Neighbours = std::vector<std::weak_ptr<PartStream>>;
  RemotePart(std::shared_ptr<PartStream> stream, uint32_t partition, uint64_t piece_bytes,
             std::string name, Neighbours next)
      : stream_(std::move(stream)),
        partition_(partition),
        piece_bytes_(piece_bytes),
        name_(std::move(name)),
        next_(std::move(next)) {}

  absl::StatusOr<mapreduce::RawBlock> Next() override;
  // With the piece that waits beside a block. Waits for the store to tell.
  uint64_t block_bytes_max() override;
  std::string Where() const override;

 private:
  // Once.
  const absl::Status& Begin();
  absl::Status ReadHead();
  absl::StatusOr<mapreduce::RawBlock> ReadNext();
  absl::StatusOr<mapreduce::RawBlock> ReadBlock();

  std::shared_ptr<PartStream> stream_;
  const uint32_t partition_;
  const uint64_t piece_bytes_;
  const std::string name_;
  const Neighbours next_;
  std::optional<absl::Status> begun_;
  PartHead left_;
  uint64_t at_ = 0;
  size_t block_bytes_ = 0;  // of the block that was given last
  mapreduce::Buffer raw_;
};

}  // namespace kvd::jobs
