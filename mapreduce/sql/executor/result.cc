#include "mapreduce/sql/executor/result.h"

#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "mapreduce/dataflow/files/shuffle_file.h"
#include "mapreduce/sql/executor/base/group_row_key.h"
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

absl::Status FormatResultRow(const ResultSink& sink, const Batch& batch, size_t row,
                             const Context& context, std::string* out) {
  out->clear();
  for (size_t i = 0; i < sink.types.size() && out->size() <= kValueBytesMax; ++i) {
    if (i > 0) out->push_back(',');
    const Value& value = batch.columns[i][row];
    Type type = sink.types[i];
    if (value.is_null()) continue;
    bool is_text = type == Type::kText || type == Type::kJson;
    is_text ? AppendCsvText(value.bytes(), out) : AppendText(type, value, context, out);
  }
  if (out->size() <= kValueBytesMax) return absl::OkStatus();
  return absl::ResourceExhaustedError(
      absl::StrCat("a row of the result exceeds ", kValueBytesMax, " bytes, the limit of a value"));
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
      absl::Status status = FormatResultRow(sink_, batch, row, context_, &row_);
      if (status.ok()) status = Write();
      if (!status.ok()) return status;
    }
    return absl::OkStatus();
  }

  absl::StatusOr<mapreduce::BlockFileInfo> Finish() override { return file_->Finish(output_.sync); }

 private:
  absl::Status Write() {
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

// Equal numbers, such as 2.5 and 2.50, are one group, and so must have one key.
void NormalizeNumber(Type type, std::string* text) {
  if (type == Type::kDouble && *text == "-0") *text = "0";
  if (type != Type::kNumeric || text->find('.') == text->npos) return;
  text->resize(text->find_last_not_of('0') + 1);
  if (text->ends_with('.')) text->pop_back();
}

class KeyedResultWriter final : public OutputConsumer {
 public:
  KeyedResultWriter(const KeyedResultSink& sink, const TaskContext& task,
                    std::unique_ptr<mapreduce::MapOutput> output)
      : sink_(sink), context_(task.NewContext()), output_(std::move(output)) {}

  absl::Status Push(const Batch& batch) override {
    absl::Status status;
    for (size_t row = 0; row < batch.rows && status.ok(); ++row) {
      parts_.clear();
      for (uint32_t column : sink_.key) {
        const Value& value = batch.columns[column][row];
        std::optional<std::string>& part = parts_.emplace_back();
        if (value.is_null()) continue;
        AppendText(sink_.result.types[column], value, context_, &part.emplace());
        NormalizeNumber(sink_.result.types[column], &*part);
      }
      status = FormatResultRow(sink_.result, batch, row, context_, &row_);
      if (status.ok()) status = output_->Emit(GroupRowKey(parts_), row_);
    }
    return status;
  }

  absl::StatusOr<mapreduce::BlockFileInfo> Finish() override { return output_->Finish(); }

 private:
  const KeyedResultSink& sink_;
  const Context context_;
  const std::unique_ptr<mapreduce::MapOutput> output_;
  std::vector<std::optional<std::string>> parts_;
  std::string row_;
};

}  // namespace

absl::StatusOr<std::unique_ptr<OutputConsumer>> MakeSink(const ResultSink& sink,
                                                         TaskContext& task) {
  auto file = mapreduce::ShuffleFileWriter::Create(task.options.output.path, 1, &task.disk);
  if (!file.ok()) return file.status();
  return std::make_unique<ResultWriter>(sink, task, *std::move(file));
}

absl::StatusOr<std::unique_ptr<OutputConsumer>> MakeSink(const KeyedResultSink& sink,
                                                         TaskContext& task) {
  auto output = mapreduce::MapOutput::Create(task.options.output);
  if (!output.ok()) return output.status();
  return std::make_unique<KeyedResultWriter>(sink, task, *std::move(output));
}

}  // namespace kvd::sql
