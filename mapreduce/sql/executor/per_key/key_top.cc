#include "mapreduce/sql/executor/per_key/key_top.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "mapreduce/sql/program/row_codec.h"

namespace kvd::sql {
namespace {

// Of the selected rows and their keys.
constexpr size_t kTopBytesMax = 128 << 20;

Expressions KeysOf(const ShuffleSink& sink) {
  Expressions keys;
  for (const SortKey& key : sink.keys) keys.push_back(key.expression);
  return keys;
}

}  // namespace

KeyTop::KeyTop(const ShuffleSink* sink, KeyTask* task)
    : sink_(*sink),
      keys_(KeysOf(*sink), task->context()),
      columns_(sink->columns, task->context()),
      rows_(sink->limit) {}

absl::Status KeyTop::Push(const Batch& batch) {
  absl::Status status = keys_.Evaluate(batch);
  if (status.ok()) status = columns_.Evaluate(batch);
  if (!status.ok()) return status;
  const std::vector<const Value*>& keys = keys_.result().columns;
  for (size_t row = 0; row < batch.rows; ++row) {
    if (keys[0][row].is_null()) continue;
    key_.clear();
    for (size_t i = 0; i < keys.size(); ++i)
      AppendKey(sink_.keys[i].expression->type, keys[i][row], sink_.keys[i].order, &key_);
    if (!rows_.Admits(key_)) continue;
    value_.clear();
    for (const Value* column : columns_.result().columns) AppendValue(column[row], &value_);
    rows_.Add(key_, value_);
  }
  if (rows_.bytes() > kTopBytesMax) rows_.Select();
  if (rows_.bytes() <= kTopBytesMax) return status;
  return absl::ResourceExhaustedError(
      absl::StrCat("the rows of top need more than ", kTopBytesMax, " B, the limit per group"));
}

absl::Status KeyTop::EndGroup(RowBuffer* out) {
  LeastPairs::Pairs rows = std::exchange(rows_, LeastPairs(sink_.limit)).Take();
  std::sort(rows.begin(), rows.end());
  for (const auto& [key, row] : rows) {
    if (absl::Status added = out->AddEncoded(row); !added.ok()) return added;
  }
  return absl::OkStatus();
}

}  // namespace kvd::sql
