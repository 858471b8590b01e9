#include "server/cluster/bulk/stage_plan.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/collection/keys.h"
#include "proto/foundation/encoding/bytes.h"
#include "server/group/state/output_codec.h"

namespace kvd::node {

StagePlan::StagePlan(BulkRecord record) : record_(std::move(record)) {
  for (const std::string& prefix : record_.collections()) {
    collections_.insert(prefix);
    collection_bytes_ += prefix.size();
  }
  uint32_t index = 0;
  for (const BulkPart& part : record_.parts()) {
    for (const v1::KeyRange& range : part.served()) spans_.push_back({ToKeyRange(range), index});
    ++index;
  }
  std::sort(spans_.begin(), spans_.end(),
            [](const Span& a, const Span& b) { return a.range.start < b.range.start; });
}

absl::Status StagePlan::Add(std::string block) {
  size_t index = added_++;
  absl::Status status = Place(std::move(block));
  if (status.ok()) return status;
  return absl::InvalidArgumentError(absl::StrCat("blocks[", index, "]: ", status.message()));
}

void StagePlan::NoteCollection(std::string_view key) {
  if (collection_bytes_ >= kChangeCollectionBytesMax) return;
  const std::string_view prefix = collections::PrefixOfKey(key);
  if (prefix.empty() || collections_.contains(prefix)) return;
  collections_.insert(new_collections_.emplace_back(prefix));
  collection_bytes_ += prefix.size();
}

absl::Status StagePlan::Place(std::string block) {
  std::function<void(std::string_view)> visit;
  if (!RevertsRanges(record_)) visit = [this](std::string_view key) { NoteCollection(key); };
  auto checked = CheckBlock(std::move(block), visit);
  if (!checked.ok()) return checked.status();
  if (added_ > 1 && checked->first_key <= last_key_) {
    return absl::InvalidArgumentError(absl::StrCat("key ", Printable(checked->first_key),
                                                   " is not above the previous key, ",
                                                   Printable(last_key_)));
  }
  last_key_ = checked->last_key;
  auto span = SpanOf(checked->first_key);
  if (!span.ok()) return span.status();
  if (!(*span)->range.Contains(last_key_)) return Cut(checked->block);
  Append((*span)->part, *std::move(checked));
  return absl::OkStatus();
}

absl::StatusOr<const StagePlan::Span*> StagePlan::SpanOf(std::string_view key) const {
  auto after = std::partition_point(spans_.begin(), spans_.end(),
                                    [key](const Span& span) { return span.range.start <= key; });
  if (after != spans_.begin() && std::prev(after)->range.Contains(key)) return &*std::prev(after);
  return absl::InvalidArgumentError(
      absl::StrCat("key ", Printable(key), " is outside the ranges of the change"));
}

absl::Status StagePlan::Cut(const std::string& block) {
  RowBlockReader reader;
  absl::Status opened = reader.Open(block);
  if (!opened.ok()) return opened;
  for (bool more = reader.Next(); more;) {
    auto span = SpanOf(reader.row().key);
    if (!span.ok()) return span.status();
    RowBlockBuilder builder;
    for (; more && !builder.full() && (*span)->range.Contains(reader.row().key);
         more = reader.Next())
      builder.Add(reader.row());
    auto piece = CheckBlock(builder.Finish());
    if (!piece.ok()) return piece.status();
    Append((*span)->part, *std::move(piece));
  }
  return reader.status();
}

void StagePlan::Append(uint32_t part, CheckedBlock block) {
  Batch& batch = batches_[part];
  size_t bytes = block.block.size() + block.first_key.size() + block.last_key.size();
  if (batch.bytes + bytes > kStepBytes) Flush(part, &batch);
  batch.bytes += bytes;
  batch.blocks.push_back(std::move(block));
}

void StagePlan::Flush(uint32_t part, Batch* batch) {
  if (batch->blocks.empty()) return;
  const BulkPart& target = record_.parts(static_cast<int>(part));
  OutputStep step = BulkStep(OutputStepKind::kStage, record_, target);
  step.token = Timestamp(target.token());
  step.distinct = false;
  step.blocks = std::exchange(batch->blocks, {});
  step.range.start = std::exchange(batch->previous_key, step.blocks.back().last_key);
  batch->bytes = 0;
  steps_.push_back({part, shard::Encode(step)});
}

void StagePlan::Finish() {
  for (auto& [part, batch] : batches_) Flush(part, &batch);
}

}  // namespace kvd::node
