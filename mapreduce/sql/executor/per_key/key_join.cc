#include "mapreduce/sql/executor/per_key/key_join.h"

#include "mapreduce/sql/executor/join_matcher.h"
#include "mapreduce/sql/executor/merge_join.h"
#include "mapreduce/sql/program/row_codec.h"

namespace kvd::sql {
namespace {

class WithOneKey final : public mapreduce::PairStream {
 public:
  explicit WithOneKey(mapreduce::PairStream* in) : in_(in) { key_ = "key"; }

  bool Next() override {
    if (!in_->Next()) return Fail(in_->status());
    value_ = in_->value();
    return true;
  }

 private:
  mapreduce::PairStream* const in_;
};

}  // namespace

KeyJoin::KeyJoin(const Join* join, KeyTask* task, Consumer* next)
    : sorter_(task->space()), join_(MakeMergeJoin(*join, task->context(), next)) {}

absl::Status KeyJoin::AddRow(bool right, std::span<const Value> row) {
  row_.assign(1, right ? kRightTag : kLeftTag);
  for (const Value& value : row) AppendValue(value, &row_);
  return sorter_.Add(right ? "0" : "1", row_);
}

absl::Status KeyJoin::EndKey() {
  return sorter_.Drain([this](mapreduce::PairStream* sorted) {
    WithOneKey rows(sorted);
    return join_(&rows);
  });
}

}  // namespace kvd::sql
