// What a query makes of the rows of one group. Used by one thread.
#pragma once

#include <set>
#include <span>

#include "absl/container/flat_hash_set.h"
#include "mapreduce/dataflow/aggregate/wide_decimal.h"
#include "mapreduce/functions/query/compiler.h"
#include "proto/foundation/encoding/codec.h"

namespace kvd::mapreduce {

// An item of `select`.
struct Item {
  enum class Kind { kKey, kCount, kDistinct, kSum, kAverage, kMin, kMax, kPercentile, kTop };
  Kind kind = Kind::kKey;
  double constant = 0;          // kPercentile: the percent; kTop: how many
  std::vector<Operand> inputs;  // one; of kTop also the labels

  // Whether a state of a fixed size stands for any number of rows.
  bool HasSubtotals() const {
    return kind != Kind::kDistinct && kind != Kind::kPercentile && kind != Kind::kTop;
  }
};

Item CompileItem(const Syntax& syntax, Compiler* compiler);

class Total {
 public:
  // `item` outlives it.
  explicit Total(const Item* item) : item_(item) {}

  // The item's inputs of one row. A null is left out.
  absl::Status Add(std::span<const std::string> inputs);
  // Both require Item::HasSubtotals. False: the subtotal is malformed.
  void WriteSubtotal(Writer& w) const;
  bool AddSubtotal(Reader& r);
  // The cells of each row of the result: one row, but of kTop.
  std::vector<std::vector<std::string>> Finish();
  // Of the values that it holds.
  size_t bytes() const { return bytes_; }

 private:
  using Ranked = std::pair<ExactNumber, std::vector<std::string>>;
  // The greatest number first; equal ones by their labels.
  struct Higher {
    bool operator()(const Ranked& a, const Ranked& b) const;
  };
  void Rank(const ExactNumber& number, std::span<const std::string> inputs);
  double Percentile();

  const Item* item_;
  uint64_t count_ = 0;
  size_t bytes_ = 0;
  WideDecimal sum_;
  std::pair<ExactNumber, std::string> extreme_;
  std::vector<double> numbers_;
  absl::flat_hash_set<std::string> texts_;
  std::multiset<Ranked, Higher> top_;
};

}  // namespace kvd::mapreduce
