// Resolves the names and types of a SELECT, and turns its subqueries into joins. Pure.
#pragma once

#include <string>
#include <vector>

#include "mapreduce/coordinator/state/graph.h"
#include "mapreduce/sql/binder/aggregates.h"
#include "mapreduce/sql/binder/scope.h"
#include "mapreduce/sql/binder/typing.h"
#include "mapreduce/sql/logical/relation.h"
#include "proto/types/table_descriptor.h"

namespace kvd::sql {

// Tables and subqueries of a statement, counting a WITH query at each use.
inline constexpr int kRelationsMax = 200;
inline constexpr size_t kResultColumnsMax = 1'600;

struct BinderOptions {
  absl::TimeZone zone;
  int64_t now = 0;
  bool continuous = false;  // the query is a materialized view
  bool allow_missing = false;
};

class Binder {
 public:
  // All outlive it.
  Binder(const jobs::Query* query, const std::vector<TablePart>* parts,
         const BinderOptions& options, Diagnostics* diagnostics)
      : query_(*query),
        parts_(*parts),
        options_(options),
        diagnostics_(*diagnostics),
        typing_(diagnostics, options.zone, options.now) {}

  // The result is meaningless if the diagnostics have an error. The only call.
  LogicalQuery Bind(const Syntax& select);

 private:
  // The joins that the subqueries of an expression need, still without their left input.
  using PendingJoins = std::vector<Joined>;

  // The place of an expression.
  struct Place {
    const Scope* scope = nullptr;
    const Place* outer = nullptr;         // of the enclosing query
    const char* clause = "";              // for messages
    PendingJoins* joins = nullptr;        // null: subqueries are not allowed
    Aggregates* aggregates = nullptr;     // null: aggregates are not allowed
    PendingJoins* input_joins = nullptr;  // for the arguments of aggregates
    bool correlates = false;              // it may read the columns of `outer`
  };
  struct From {
    RelationPtr relation = MakeRelation(SingleRow());
    Scope scope;
  };
  enum class Use { kRows, kExists, kAny, kScalar };
  struct Selected {
    RelationPtr relation = MakeRelation(SingleRow());
    Expressions values;  // columns, except for a correlated aggregate
    std::vector<std::string> names;
    // Conditions on columns of the enclosing query, which `relation` has not applied.
    Expressions correlations;
  };
  struct CommonTable {
    const Syntax* definition;
    size_t visible;  // the number of common tables before it
  };
  struct Clauses;

  // binder_select.cc
  Selected BindSelect(const Syntax& select, const Place* outer, Use use);
  bool CheckClauses(const Syntax& select);
  void BindWhere(const Syntax& where, Place place, Clauses* clauses);
  void BindTargets(const Syntax& targets, const Place& place, Selected* selected);
  ExpressionPtr FindTarget(const Syntax& item, const Selected& selected, const char* clause);
  void BindGroupBy(const Syntax& list, Place place, Clauses* clauses);
  void ApplyGrouping(const Syntax& select, Aggregates& aggregates, Clauses* clauses);
  void ApplyDistinct(const Syntax& select, Clauses* clauses);
  uint64_t BindCount(const Syntax& count, const char* clause, uint64_t absent);
  void ComputeColumns(Selected* selected);
  std::vector<SortKey> BindOrder(const Syntax& list, const Place& place, const Selected* targets);

  // binder_from.cc
  From BindFromList(const Syntax& list, const Place* outer);
  From BindFromItem(const Syntax& item, const Place* outer);
  From BindName(const Syntax& name);
  From BindTable(const Syntax& at, const std::string& prefix, bool pairs);
  From BindScan(const std::string& prefix, ScanSource source);
  From BindCollection(const Syntax& at, const std::string& records);
  From BindDerived(const Syntax& select, const Place* outer);
  From BindJoin(const Syntax& join, const Place* outer);
  Expressions BindUsing(const Syntax& join, From* left, From* right);
  From Combine(From left, const Syntax& item, const Place* outer);
  From BindUnnest(From left, const Syntax& range, const Place* outer);
  void Rename(const Syntax& at, const std::string& table, const Syntax& names, Scope* scope);
  bool CountRelation(const Syntax& at);

  // binder_expression.cc
  ExpressionPtr BindExpression(const Syntax& node, const Place& place);
  Expressions BindList(const Syntax& list, const Place& place);
  ExpressionPtr BindCondition(const Syntax& node, const Place& place, const char* use);
  ExpressionPtr BindColumn(const Syntax& node, const Place& place);
  ExpressionPtr BindOperator(const Syntax& node, const Place& place);
  ExpressionPtr BindIn(const Syntax& node, const ExpressionPtr& operand, const Place& place);
  ExpressionPtr BindBetween(const Syntax& node, const ExpressionPtr& operand, const Place& place);
  ExpressionPtr BindBoolean(const Syntax& node, const Place& place);
  ExpressionPtr BindTest(const Syntax& node, const Place& place);
  ExpressionPtr BindCase(const Syntax& node, const Place& place);
  ExpressionPtr BindSubscripts(const Syntax& node, const Place& place);

  // binder_functions.cc
  ExpressionPtr BindConstant(const Syntax& node);
  ExpressionPtr BindParameter(const Syntax& node);
  ExpressionPtr BindCast(const Syntax& node, const Place& place);
  ExpressionPtr BindTypeModifiers(const Syntax& node, const std::string& name,
                                  const ExpressionPtr& operand, const Place& place);
  ExpressionPtr BindFunction(const Syntax& node, const Place& place);
  ExpressionPtr BindAggregate(const Syntax& node, const std::string& name, const Place& place);
  ExpressionPtr BindClock(const Syntax& node, const std::string& name);

  // binder_subqueries.cc
  ExpressionPtr BindSubquery(const Syntax& node, const Place& place);
  ExpressionPtr BindAny(const Syntax& node, const Selected& rows, const Place& place);
  ExpressionPtr AddMark(const Selected& rows, ExpressionPtr condition, const Place& place);
  Selected Decorrelate(const Syntax& select, Aggregates& aggregates, Clauses clauses, Use use);
  static RelationPtr Attach(RelationPtr left, PendingJoins joins);

  const jobs::Query& query_;
  const std::vector<TablePart>& parts_;
  const BinderOptions options_;
  Diagnostics& diagnostics_;
  Typing typing_;
  ColumnCatalog catalog_;
  std::vector<CommonTable> common_tables_;
  int relations_ = 0;
  int tables_ = 0;
  size_t parameters_used_ = 0;  // the highest number
};

// A SELECT whose clauses are bound, and are being applied to `selected.relation`.
struct Binder::Clauses {
  Selected selected;
  PendingJoins input_joins;   // below the grouping
  PendingJoins output_joins;  // above it
  Expressions keys;
  ExpressionPtr having;  // may be null
  Ordering ordering;
};

}  // namespace kvd::sql
