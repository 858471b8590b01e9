#include "mapreduce/sql/executor/unions.h"

#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "mapreduce/dataflow/files/shuffle_file.h"
#include "mapreduce/dataflow/merge.h"
#include "mapreduce/sql/program/row_codec.h"

namespace kvd::sql {
namespace {

class SpreadWriter final : public OutputConsumer {
 public:
  SpreadWriter(const TaskOptions& options, std::unique_ptr<mapreduce::ShuffleFileWriter> file)
      : output_(options.output),
        partition_((options.stage + options.task) % options.output.partitions),
        file_(std::move(file)) {}

  absl::Status Push(const Batch& batch) override {
    for (size_t row = 0; row < batch.rows; ++row) {
      row_.clear();
      for (const Value* column : batch.columns) AppendValue(column[row], &row_);
      // Rows without columns count too.
      bytes_ += row_.size() + 1;
      if (absl::Status added = file_->blocks()->Add(partition_, "", row_); !added.ok())
        return added;
    }
    if (bytes_ <= output_.output_bytes) return absl::OkStatus();
    return absl::ResourceExhaustedError(absl::StrCat(
        "the output of a task exceeds limits.output_bytes, which is ", output_.output_bytes));
  }

  absl::StatusOr<mapreduce::BlockFileInfo> Finish() override { return file_->Finish(output_.sync); }

 private:
  const mapreduce::MapOutputOptions& output_;
  const uint32_t partition_;
  const std::unique_ptr<mapreduce::ShuffleFileWriter> file_;
  std::string row_;
  uint64_t bytes_ = 0;
};

absl::Status CopyRows(std::unique_ptr<mapreduce::BlockSource> source, RowBuffer* rows,
                      Consumer* next) {
  mapreduce::SourcePairs in(std::move(source));
  absl::Status status;
  while (status.ok() && in.Next()) {
    status = rows->AddEncoded(in.value());
    if (status.ok() && rows->full()) status = rows->Flush(next);
  }
  return status.ok() ? in.status() : status;
}

}  // namespace

absl::StatusOr<std::unique_ptr<OutputConsumer>> MakeSink(const SpreadSink& /*sink*/,
                                                         TaskContext& task) {
  const mapreduce::MapOutputOptions& output = task.options.output;
  auto file = mapreduce::ShuffleFileWriter::Create(output.path, output.partitions, &task.disk);
  if (!file.ok()) return file.status();
  return std::make_unique<SpreadWriter>(task.options, *std::move(file));
}

absl::Status RunSource(const UnionSource& source, TaskContext& task, Consumer* next) {
  RowBuffer rows(source.width);
  for (uint32_t stage : source.stages) {
    auto outputs = task.options.open(stage);
    if (!outputs.ok()) return outputs.status();
    for (auto& output : *outputs) {
      if (absl::Status copied = CopyRows(std::move(output), &rows, next); !copied.ok())
        return copied;
    }
  }
  return rows.Flush(next);
}

}  // namespace kvd::sql
