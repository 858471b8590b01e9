#include "mapreduce/sql/executor/window/partition_rows.h"

#include <utility>

#include "mapreduce/sql/program/row_codec.h"
#include "proto/foundation/base/check.h"

namespace kvd::sql {

const Value* PartitionRows::Cursor::ReadSpilled(int64_t position) {
  KVD_CHECK(position < rows_.size_ && rows_.spilled_.has_value());
  if (spilled_ == nullptr) {
    spilled_ = std::make_unique<mapreduce::SourcePairs>(rows_.spilled_->Partition(0));
    next_ = rows_.in_memory_;
  }
  if (position + 1 == next_) return row_.data();
  KVD_CHECK(position >= next_);
  row_.assign(rows_.width_ + 1, {});
  while (next_ <= position && spilled_->Next()) ++next_;
  if (next_ <= position) {
    rows_.status_.Update(spilled_->status());
    rows_.status_.Update(MalformedRow());
    return row_.data();
  }
  Reader reader(spilled_->value());
  for (Value& value : row_) value = TakeValue(reader);
  if (!reader.Done()) rows_.status_.Update(MalformedRow());
  return row_.data();
}

absl::Status PartitionRows::Add(std::string_view encoded, int64_t peer_group) {
  ++size_;
  size_t bytes = arena_.used_bytes() + values_.size() * sizeof(Value);
  if (bytes <= task_.settings.memory_bytes / 4) {
    Reader reader(encoded);
    for (size_t i = 0; i < width_; ++i) values_.push_back(arena_.Keep(TakeValue(reader)));
    values_.push_back(Value::Integer(peer_group));
    ++in_memory_;
    return reader.Done() ? absl::OkStatus() : MalformedRow();
  }
  if (spill_ == nullptr) {
    auto writer = mapreduce::RunWriter::Create(task_.options.output.directory, 1, &task_.disk);
    if (!writer.ok()) return writer.status();
    spill_ = *std::move(writer);
  }
  spilled_row_ = encoded;
  AppendValue(Value::Integer(peer_group), &spilled_row_);
  return spill_->blocks()->Add(0, "", spilled_row_);
}

absl::Status PartitionRows::Seal() {
  if (spill_ == nullptr) return absl::OkStatus();
  auto run = std::exchange(spill_, nullptr)->Finish();
  if (!run.ok()) return run.status();
  spilled_ = *std::move(run);
  return absl::OkStatus();
}

void PartitionRows::Clear() {
  size_ = in_memory_ = 0;
  values_.clear();
  arena_.Clear();
  if (spilled_) task_.disk.Give(spilled_->info.bytes);
  spilled_.reset();
}

}  // namespace kvd::sql
