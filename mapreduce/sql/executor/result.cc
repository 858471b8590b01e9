#include "mapreduce/sql/executor/result.h"

#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "mapreduce/dataflow/files/shuffle_file.h"
#include "mapreduce/sql/values/text_form.h"
#include "proto/foundation/base/limits.h"

namespace kvd::sql {
namespace {

void AppendCsvText(std::string_view text, std::string* out) {
  auto is_special = [](char c) { return c == ',' || c == '"' || c == '\r' || c == '\n'; };
  if (!text.empty() && std::none_of(text.begin(), text.end(), is_special)) {
    out->append(text);
    return;
  }
  out->push_back('"');
  for (char c : text) out->append(c == '"' ? 2 : 1, c);
  out->push_back('"');
}

class ResultWriter final : public OutputConsumer {
 public:
  ResultWriter(const ResultSink& sink, const TaskContext& task,
               std::unique_ptr<mapreduce::ShuffleFileWriter> file)
      : sink_(sink),
        output_(task.options.output),
        context_(task.NewContext()),
        file_(std::move(file)),
        key_(absl::StrCat(absl::Dec(task.options.task, absl::kZeroPad5), "/000000000000")) {}

  absl::Status Push(const Batch& batch) override {
    for (size_t row = 0; row < batch.rows; ++row) {
      row_.clear();
      for (size_t i = 0; i < sink_.types.size() && row_.size() <= kValueBytesMax; ++i) {
        if (i > 0) row_.push_back(',');
        const Value& value = batch.columns[i][row];
        Type type = sink_.types[i];
        if (value.is_null()) continue;
        bool is_text = type == Type::kText || type == Type::kJson;
        is_text ? AppendCsvText(value.bytes(), &row_) : AppendText(type, value, context_, &row_);
      }
      if (absl::Status status = Write(); !status.ok()) return status;
    }
    return absl::OkStatus();
  }

  absl::StatusOr<mapreduce::BlockFileInfo> Finish() override { return file_->Finish(output_.sync); }

 private:
  absl::Status Write() {
    if (row_.size() > kValueBytesMax) {
      return absl::ResourceExhaustedError(absl::StrCat(
          "a row of the result exceeds ", kValueBytesMax, " bytes, the limit of a value"));
    }
    bytes_ += key_.size() + row_.size();
    if (bytes_ > output_.output_bytes) {
      return absl::ResourceExhaustedError(absl::StrCat(
          "the result of a task exceeds limits.output_bytes, which is ", output_.output_bytes));
    }
    for (size_t at = key_.size() - 1; key_[at]++ == '9'; --at) key_[at] = '0';
    return file_->blocks()->Add(0, key_, row_);
  }

  const ResultSink& sink_;
  const mapreduce::MapOutputOptions& output_;
  const Context context_;
  const std::unique_ptr<mapreduce::ShuffleFileWriter> file_;
  std::string key_;  // of the last row
  std::string row_;
  uint64_t bytes_ = 0;
};

}  // namespace

absl::StatusOr<std::unique_ptr<OutputConsumer>> MakeSink(const ResultSink& sink,
                                                         TaskContext& task) {
  auto file = mapreduce::ShuffleFileWriter::Create(task.options.output.path, 1, &task.disk);
  if (!file.ok()) return file.status();
  return std::make_unique<ResultWriter>(sink, task, *std::move(file));
}

}  // namespace kvd::sql
