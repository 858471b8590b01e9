// Collects the window functions of one SELECT, and reduces them to those that a stage can compute.
#pragma once

#include <string>
#include <vector>

#include "mapreduce/sql/binder/aggregates.h"

namespace kvd::sql {

struct WindowDefinition {
  Expressions partition;
  std::vector<SortKey> order;
  Frame frame;
};

// False for aggregates.
bool IsWindowFunction(const std::string& name);

class Windows {
 public:
  // All outlive it.
  Windows(Typing* typing, ColumnCatalog* catalog, Diagnostics* diagnostics)
      : typing_(*typing), catalog_(*catalog), diagnostics_(*diagnostics) {}

  // Returns the call's result, in terms of the columns that Apply adds.
  ExpressionPtr Add(const Syntax& at, const WindowDefinition& window, AggregateCall call);
  void VisitExpressions(const ExpressionVisitor& visit);
  RelationPtr Apply(RelationPtr input) const;

 private:
  // The call that is being added.
  struct Site {
    const Syntax& at;
    const WindowDefinition& window;
    AggregateCall call;
  };

  ExpressionPtr AddAggregate(const Site& site);
  ExpressionPtr AddRank(const Site& site);
  ExpressionPtr AddTile(const Site& site);
  ExpressionPtr AddNeighbour(const Site& site);
  ExpressionPtr AddValue(const Site& site);
  // The argument as an integer constant, or NULL.
  Value ConstantArgument(const Site& site, size_t index);
  ExpressionPtr Column(const Site& site, WindowFunction function, Type type = Type::kBigint);

  Typing& typing_;
  ColumnCatalog& catalog_;
  Diagnostics& diagnostics_;
  std::vector<Windowing> windows_;  // one for each partitioning and order, without inputs
};

}  // namespace kvd::sql
