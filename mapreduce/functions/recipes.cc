#include "mapreduce/functions/recipes.h"

namespace kvd::mapreduce {

std::vector<Recipe> Recipes() {
  using Order = Recipe::Order;
  constexpr AggregatorSpec kSum{AggregatorKind::kSum};
  constexpr AggregatorSpec kDifferent{AggregatorKind::kHll};
  return {
      {"copy", "a copy of the records", "identity"},
      {"count-distinct", "the approximate number of distinct values of a field for each key",
       "fields", nullptr, kDifferent, nullptr, Order::kWithinPartition},
      {"grep", "lines that match", "grep"},
      {"group-by", "the sum (or another aggregate) of one field for each value of another",
       "fields", nullptr, kSum, nullptr, Order::kWithinPartition},
      {"inverted-index",
       "for each word, the keys of the records that contain it",
       "word-keys",
       "distinct",
       {},
       "unique",
       Order::kWithinPartition},
      {"join",
       "a join of the rows of two prefixes",
       "join-sides",
       nullptr,
       {},
       "join-pairs",
       Order::kWithinPartition},
      {"join-tables", "a join of two tables, as a table", "table-sides", nullptr, std::nullopt,
       "table-pairs", Order::kWithinPartition},
      {"query", "counts, sums, averages, percentiles and more by any columns, as a table", "select",
       "subtotals", std::nullopt, "totals", Order::kTotal},
      {"sample", "a repeatable sample of the records", "sample"},
      {"sizes", "a histogram of key and value sizes", "sizes", nullptr, kSum, nullptr,
       Order::kTotal},
      {"sort-by-value",
       "value and key of each record, sorted by value",
       "invert",
       nullptr,
       {},
       nullptr,
       Order::kTotal},
      {"word-count", "the frequency of each word", "words", nullptr, kSum, nullptr,
       Order::kWithinPartition},
  };
}

}  // namespace kvd::mapreduce
