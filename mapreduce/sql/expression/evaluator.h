// Evaluates an expression over a batch of rows. Used by one thread.
#pragma once

#include <cstddef>
#include <memory>
#include <vector>

#include "mapreduce/sql/expression/expression.h"

namespace kvd::sql {

inline constexpr size_t kBatchRowsMax = 1024;
// Of the intermediate results of one batch.
inline constexpr size_t kBatchArenaBytesMax = 256 << 20;

// Rows in columns of `rows` values each. It owns nothing.
struct Batch {
  size_t rows = 0;
  std::vector<const Value*> columns;
};

class Evaluator {
 public:
  explicit Evaluator(ExpressionPtr expression);
  Evaluator(Evaluator&&) noexcept;
  ~Evaluator();

  // Returns one value for each row, valid until the next call and as long as the batch and the
  // context's arena. They are meaningless if the context has failed.
  const Value* Evaluate(const Batch& batch, Context& context);

 private:
  class Node;
  std::unique_ptr<Node> root_;
  std::vector<uint32_t> all_rows_;
};

}  // namespace kvd::sql
