// Reads the outputs of other tasks, here and on other stores.
#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "mapreduce/runner/attempt.h"
#include "mapreduce/runner/remote_part.h"

namespace kvd::jobs {
namespace {

// The number of further parts whose first piece is prefetched when a part is opened.
constexpr size_t kPartsAhead = 16;
constexpr uint64_t kPieceBytesMin = 64 << 10;
constexpr uint64_t kPieceBytesMax = 1 << 20;

uint64_t BlockBytesMax(const mapreduce::PartitionBlocks& partition) {
  uint64_t most = 0;
  for (const auto& block : partition.blocks) most = std::max<uint64_t>(most, block.raw_bytes);
  return most;
}

}  // namespace

// Counts what is read, and notes whose file can't be.
class AttemptRunner::TrackedSource final : public mapreduce::BlockSource {
 public:
  TrackedSource(AttemptRunner* attempt, const Source& source,
                std::unique_ptr<mapreduce::BlockSource> blocks)
      : attempt_(attempt), source_(source), blocks_(std::move(blocks)) {}

  absl::StatusOr<mapreduce::RawBlock> Next() override {
    auto block = blocks_->Next();
    if (!block.ok()) {
      attempt_->NoteLost(source_, block.status());
      return block;
    }
    attempt_->source_rows_ += block->records;
    attempt_->source_bytes_ += block->bytes.size();
    absl::Status status = attempt_->AddProgress(block->bytes.size());
    if (!status.ok()) return status;
    return block;
  }
  uint64_t block_bytes_max() override { return blocks_->block_bytes_max(); }
  std::string Where() const override { return blocks_->Where(); }

 private:
  AttemptRunner* const attempt_;
  const Source source_;
  const std::unique_ptr<mapreduce::BlockSource> blocks_;
};

void AttemptRunner::NoteLost(const Source& source, const absl::Status& status) {
  if (absl::IsCancelled(status)) return;
  bool damaged = absl::IsNotFound(status) || absl::IsDataLoss(status) || absl::IsOutOfRange(status);
  lost_.push_back({source.number, source.attempt, damaged, source.phase});
}

// Null: there is nothing in it.
absl::StatusOr<std::unique_ptr<mapreduce::BlockSource>> AttemptRunner::OpenLocal(
    const Source& source, uint32_t partition) {
  AttemptId of{assignment_.id.job, source.task(), source.attempt};
  auto file = shop_.files->Read(of);
  if (!file.ok()) return file.status();
  const auto& partitions = (*file)->info().partitions;
  if (partition >= partitions.size()) {
    return absl::DataLossError(absl::StrCat((*file)->data().path(), " has ", partitions.size(),
                                            " partitions, but partition ", partition,
                                            " was requested"));
  }
  if (partitions[partition].records == 0) return nullptr;
  return mapreduce::LocalPartition(
      shop_.files->PathOf(of), partition, BlockBytesMax(partitions[partition]),
      [files = shop_.files, of](const std::string&) { return files->Read(of); });
}

absl::StatusOr<AttemptRunner::Sources> AttemptRunner::OpenSources(const std::vector<Source>& all,
                                                                  uint32_t partition) {
  uint64_t together = std::clamp<uint64_t>(all.size(), 1, mapreduce::kMergeSourcesMax);
  uint64_t memory_bytes = std::min(assignment_.limits.memory_bytes, shop_.memory_max);
  PartReading reading{shop_.data, shop_.helpers, cancellation_, partition,
                      std::clamp(memory_bytes / (8 * together), kPieceBytesMin, kPieceBytesMax)};
  std::vector<std::shared_ptr<PartStream>> streams;
  std::vector<size_t> stream_of(all.size());
  for (size_t i = 0; i < all.size(); ++i) {
    stream_of[i] = streams.size();
    if (all[i].store == shop_.store) continue;
    AttemptId of{assignment_.id.job, all[i].task(), all[i].attempt};
    streams.push_back(std::make_shared<PartStream>(reading, all[i].store, of));
  }
  Sources sources;
  absl::Status first;
  for (size_t i = 0; i < all.size(); ++i) {
    std::unique_ptr<mapreduce::BlockSource> blocks;
    if (all[i].store == shop_.store) {
      auto local = OpenLocal(all[i], partition);
      // All that are lost are told together.
      if (!local.ok()) {
        NoteLost(all[i], local.status());
        first.Update(local.status());
        continue;
      }
      blocks = *std::move(local);
    } else {
      size_t at = stream_of[i];
      size_t end = std::min(at + 1 + kPartsAhead, streams.size());
      RemotePart::Neighbours next(streams.begin() + static_cast<ptrdiff_t>(at) + 1,
                                  streams.begin() + static_cast<ptrdiff_t>(end));
      blocks = std::make_unique<RemotePart>(
          streams[at], reading.partition, reading.piece_bytes,
          absl::StrCat(ToString(all[i].task()), " on store ", all[i].store.value()),
          std::move(next));
    }
    if (blocks == nullptr) continue;
    sources.push_back(std::make_unique<TrackedSource>(this, all[i], std::move(blocks)));
  }
  if (!first.ok()) return first;
  return sources;
}

}  // namespace kvd::jobs
