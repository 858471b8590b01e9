// Collects the aggregates of one SELECT, and reduces them to the accumulators and ordered
// aggregates that a stage can compute.
#pragma once

#include <string>
#include <vector>

#include "mapreduce/sql/binder/typing.h"
#include "mapreduce/sql/logical/relation.h"

namespace kvd::sql {

struct AggregateCall {
  std::string name;
  Expressions arguments;
  std::vector<SortKey> order;
  ExpressionPtr filter;  // may be null
  bool star = false;
  bool distinct = false;
  bool within_group = false;
};

struct GroupingCall {
  const Syntax* at;
  Expressions arguments;
  uint32_t column;
};

bool IsSameSortKey(const SortKey& a, const SortKey& b);
bool IsAggregate(const std::string& name);

class Aggregates {
 public:
  // All outlive it.
  Aggregates(Typing* typing, ColumnCatalog* catalog, Diagnostics* diagnostics)
      : typing_(*typing), catalog_(*catalog), diagnostics_(*diagnostics) {}

  // Aggregates that depend on the order of their rows, and state none, use ImpliedOrder(input).
  void KeepOrderOf(RelationPtr input) { input_ = std::move(input); }
  // Returns the call's result, in terms of the columns that Group yields.
  ExpressionPtr Add(const Syntax& at, AggregateCall call);
  // Returns the column of a call of GROUPING, which the caller of Group must compute.
  ExpressionPtr AddGroupingCall(const Syntax& at, Expressions arguments);
  bool empty() const { return accumulated_.empty() && ordered_.empty() && grouping_calls_.empty(); }

  const Aggregation& aggregation() const { return aggregation_; }
  // The column of each accumulator.
  const std::vector<uint32_t>& accumulated() const { return accumulated_; }
  const std::vector<GroupingCall>& grouping_calls() const { return grouping_calls_; }

  // Groups `input`, and replaces each key by the column that has its value. Call it once.
  RelationPtr Group(RelationPtr input, Expressions* keys, std::vector<std::string> seeds = {});

 private:
  ExpressionPtr AddUnary(const Syntax& at, const AggregateCall& call, const ExpressionPtr& value);
  ExpressionPtr AddSum(const Syntax& at, const AggregateCall& call, const ExpressionPtr& value);
  ExpressionPtr AddVariance(const Syntax& at, const std::string& name, const ExpressionPtr& value);
  ExpressionPtr AddPercentile(const Syntax& at, const AggregateCall& call);
  ExpressionPtr AddMode(const Syntax& at, const AggregateCall& call);
  ExpressionPtr AddRegression(const Syntax& at, const AggregateCall& call);
  // Joins the texts in the call's order, or else in that of the input.
  ExpressionPtr AddJoined(const Syntax& at, AggregateCall call, const ExpressionPtr& text,
                          ExpressionPtr delimiter);
  ExpressionPtr AddStringAgg(const Syntax& at, AggregateCall call);
  ExpressionPtr AddJsonAgg(const Syntax& at, AggregateCall call);
  ExpressionPtr AddCount(const ExpressionPtr& value, bool distinct);
  ExpressionPtr Filtered(const Syntax& at, const AggregateCall& call, const ExpressionPtr& value);
  ExpressionPtr Mismatch(const Syntax& at, const AggregateCall& call);
  // Returns the accumulator's index.
  uint32_t Accumulate(Accumulator::Kind kind, const ExpressionPtr& argument);
  ExpressionPtr Accumulated(Accumulator::Kind kind, const ExpressionPtr& argument);
  ExpressionPtr AddOrdered(OrderedAggregate aggregate, const std::string& name, Type type);

  Typing& typing_;
  ColumnCatalog& catalog_;
  Diagnostics& diagnostics_;
  RelationPtr input_;  // may be null
  Aggregation aggregation_;
  // The columns of the accumulators, and of the ordered aggregates.
  std::vector<uint32_t> accumulated_;
  std::vector<uint32_t> ordered_;
  std::vector<GroupingCall> grouping_calls_;
};

}  // namespace kvd::sql
