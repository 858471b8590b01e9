// Resolves the names and types of a SELECT, and turns its subqueries into joins. Pure.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "mapreduce/coordinator/state/graph.h"
#include "mapreduce/sql/binder/aggregates.h"
#include "mapreduce/sql/binder/scope.h"
#include "mapreduce/sql/binder/typing.h"
#include "mapreduce/sql/binder/windows.h"
#include "mapreduce/sql/logical/dependent_join.h"
#include "mapreduce/sql/logical/relation.h"
#include "proto/types/table_descriptor.h"

namespace kvd::sql {

// Tables and subqueries of a statement, counting a WITH query each time that it is computed.
inline constexpr int kRelationsMax = 200;
inline constexpr size_t kResultColumnsMax = 1'600;

struct BinderOptions {
  absl::TimeZone zone;
  int64_t now = 0;
  bool continuous = false;  // the query is a materialized view
  bool allow_missing = false;
  bool shares = false;  // a WITH query may be computed once for all its uses
  bool lifts = true;    // a correlated subquery may be joined without its domain
  bool guards = true;   // a subquery that can fail is evaluated only for the rows that need it
  bool stores_result = false;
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
  const std::vector<absl::TimeZone>& used_zones() const { return typing_.used_zones(); }
  // Whether BinderOptions::guards has changed the result.
  bool has_guards() const { return has_guards_; }

 private:
  // A join with a subquery, still without its left input.
  struct PendingJoin {
    Joined join;
    OuterValues outer;  // that its right side still reads
  };
  using PendingJoins = std::vector<PendingJoin>;

  // The place of an expression.
  struct Place {
    const Scope* scope = nullptr;
    const Place* outer = nullptr;         // of the enclosing query
    const char* clause = "";              // for messages
    PendingJoins* joins = nullptr;        // null: subqueries are not allowed
    Aggregates* aggregates = nullptr;     // null: aggregates are not allowed
    PendingJoins* input_joins = nullptr;  // for the arguments of aggregates
    Windows* windows = nullptr;           // null: window functions are not allowed
    const Syntax* named_windows = nullptr;
    std::optional<Unnesting>* expansion = nullptr;  // null: no set-returning function is allowed
    // The conditions, never NULL, under which CASE, COALESCE, AND or OR evaluates the expression. A
    // null pointer stands for one that is computed only after the subqueries.
    Expressions guards = {};
  };
  struct From {
    RelationPtr relation = MakeRelation(SingleRow());
    Scope scope;
  };
  struct Selected {
    RelationPtr relation = MakeRelation(SingleRow());
    Expressions values;  // columns, once the SELECT is complete
    std::vector<std::string> names;
    // For each value: the quoted literal or NULL that it is, to which a UNION gives a type; or
    // null.
    Expressions literals;
    std::vector<uint32_t> group_key = {};  // see LogicalQuery
  };
  // A subquery in an expression.
  struct Subquery {
    PendingJoin rows;
    Expressions values;
  };
  enum class Use { kExists, kAny, kScalar };
  struct CommonTable {
    const Syntax* definition;
    size_t visible;  // the number of common tables before it
    const Place* outer;
    int uses = 0;  // of its name in the statement that defines it
    std::shared_ptr<From> shared = std::make_shared<From>();  // has columns once it is shared
  };
  using GroupingSet = std::set<size_t>;  // indexes of keys
  struct Clauses;

  // binder_select.cc
  Selected BindSelect(const Syntax& select, const Place* outer);
  bool CheckClauses(const Syntax& select);
  Selected BindSimpleSelect(const Syntax& select, const Place* outer);
  RelationPtr BindWhere(const Syntax& where, Place place, RelationPtr input);
  void BindTargets(const Syntax& targets, const Place& place, Selected* selected);
  ExpressionPtr FindTarget(const Syntax& item, const Selected& selected, const char* clause);
  std::vector<SortKey> BindOrder(const Syntax& list, const Place& place, const Selected* targets);
  Ordering BindOrdering(const Syntax& select, const Place& place, const Selected& targets);
  uint64_t BindCount(const Syntax& count, const char* clause, uint64_t absent);
  void BindDistinctOn(const Syntax& list, const Place& place, Clauses* clauses);
  void ApplyDistinct(const Syntax& select, Clauses* clauses);
  void ComputeColumns(Selected* selected);
  Selected Finish(Selected selected, Ordering ordering);

  // binder_grouping.cc
  void BindGroupBy(const Syntax& select, Place place, Clauses* clauses);
  std::vector<GroupingSet> BindGroupingSets(const Syntax& item, const Place& place,
                                            Clauses* clauses);
  GroupingSet BindGroupKeys(const Syntax& item, const Place& place, Clauses* clauses);
  // Returns the values of the keys in the groups.
  Expressions GroupBySets(Clauses* clauses);
  void ApplyGrouping(const Syntax& select, Clauses* clauses);

  // binder_set_operations.cc
  Selected BindValues(const Syntax& lists, const Place* outer);
  Selected BindSetOperation(const Syntax& select, const Place* outer);
  Selected Concatenate(const Syntax& at, std::vector<Selected> branches, const std::string& use);
  void GroupRows(Aggregates aggregates, Selected* rows);
  void UnifyColumns(const Syntax& at, std::vector<Selected>* branches, const std::string& use);
  // The last two values of `rows` are not NULL in the rows of the left and the right operand.
  Selected CompareCounts(const Syntax& select, Selected rows);

  // binder_windows.cc
  ExpressionPtr BindWindowCall(const Syntax& node, const std::string& name, const Place& place);
  WindowDefinition BindWindow(const Syntax& over, const Syntax& named, const Place& place);
  FrameBound BindFrameBound(const Syntax& window, bool is_end, const std::vector<SortKey>& order);

  // binder_from.cc
  From BindFromList(const Syntax& list, const Place* outer);
  From BindFromItem(const Syntax& item, const Place* outer);
  From BindTable(const Syntax& at, const std::string& prefix, bool pairs);
  From BindScan(const std::string& prefix, ScanSource source);
  From BindCollection(const Syntax& at, const std::string& records);
  From BindDerived(const Syntax& select, const Place* outer);
  From BindTableFunction(const Syntax& range, const Place* outer);
  void Rename(const Syntax& at, const std::string& table, const Syntax& names, Scope* scope);
  bool CountRelation(const Syntax& at);

  // binder_with.cc
  void DefineCommonTables(const Syntax& select, const Place* outer);
  From BindName(const Syntax& name);
  From BindCommonTable(const CommonTable& table);
  From UseShared(const From& shared);

  // binder_joins.cc
  From BindJoin(const Syntax& join, const Place* outer);
  Expressions BindUsing(const Syntax& join, From* left, From* right);
  From Combine(From left, const Syntax& item, const Place* outer);
  From BindRightSide(const From& left, const Syntax& item, const Place* outer);
  RelationPtr JoinLaterally(const Syntax& at, Joined join);

  // binder_rows.cc
  // The fields of a row constructor or the columns of a subquery; otherwise one value.
  Expressions BindRow(const Syntax& node, const Place& place);
  ExpressionPtr BindRowOperator(const Syntax& node, const Place& place);
  bool CheckSameWidth(const Syntax& at, const Expressions& left, const Expressions& right);
  ExpressionPtr CompareRows(const Syntax& at, uint32_t outcomes, const Expressions& left,
                            const Expressions& right);
  ExpressionPtr AreDistinct(const Syntax& at, const Expressions& left, const Expressions& right);
  // Whether some (kOr) or all (kAnd) of the fields are NULL.
  ExpressionPtr TestNulls(const Syntax& at, Expression::Kind kind, const Expressions& row);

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
  ExpressionPtr BindCoalesce(const Syntax& node, const Place& place);
  ExpressionPtr BindSubscripts(const Syntax& node, const Place& place);

  // binder_json_rows.cc
  Expressions BindArguments(const Syntax& call, const std::string& name, const Place& place);
  ExpressionPtr BindJsonArgument(const Syntax& node, const Place& place);
  // For a side of an outer join whose columns become NULL without a match.
  void MarkRows(From* side);

  // binder_functions.cc
  ExpressionPtr BindConstant(const Syntax& node);
  ExpressionPtr BindParameter(const Syntax& node);
  ExpressionPtr BindCast(const Syntax& node, const Place& place);
  ExpressionPtr BindTypeModifiers(const Syntax& node, const std::string& name,
                                  const ExpressionPtr& operand, const Place& place);
  ExpressionPtr BindFunction(const Syntax& node, const Place& place);
  ExpressionPtr BindAggregate(const Syntax& node, const std::string& name, const Place& place);
  AggregateCall BindCall(const Syntax& node, const std::string& name, const Place& place);
  ExpressionPtr BindGroupingCall(const Syntax& node, const Place& place);
  ExpressionPtr BindSetReturning(const Syntax& node, const std::string& name, const Place& place);
  ExpressionPtr BindClock(const Syntax& node, const std::string& name);

  // binder_subqueries.cc
  ExpressionPtr BindSubquery(const Syntax& node, const Place& place);
  Subquery BindSubselect(const Syntax& node, const Place& place, Use use);
  Expressions BindScalar(const Syntax& node, const Place& place);
  ExpressionPtr BindAny(const Syntax& node, const Place& place);
  ExpressionPtr BindAnyUnknown(const Syntax& node, const Expressions& operands,
                               const Subquery& subquery, const ExpressionPtr& comparison,
                               const Place& place);
  ExpressionPtr AddMark(PendingJoin rows, const Expressions& conditions, const Place& place);
  // An entry of Place::guards: `condition`, which is bound from `node`, is or is not true.
  static ExpressionPtr GuardFrom(const Syntax& node, ExpressionPtr condition, bool is_true);
  // The conjunction of the place's usable guards; null if there are none.
  ExpressionPtr GuardOf(const Place& place) const;
  Subquery GuardUncorrelated(Joined join, Expressions values, const ExpressionPtr& guard);
  // Whether the subquery may also be evaluated for rows that the enclosing query does not need.
  bool MayLift(const Relation& subquery, const ColumnSet& outer, const ExpressionPtr& guard);
  // Prepares the join of a right side that may read the columns `outer`. `guard` may be null.
  PendingJoin Decorrelate(Joined join, const ColumnSet& outer,
                          const ExpressionPtr& guard = nullptr);
  // `filters` will be applied to the result.
  RelationPtr Attach(const Syntax& at, RelationPtr left, PendingJoins joins,
                     const Expressions& filters = {});

  const jobs::Query& query_;
  const std::vector<TablePart>& parts_;
  const BinderOptions options_;
  Diagnostics& diagnostics_;
  Typing typing_;
  ColumnCatalog catalog_;
  std::vector<CommonTable> common_tables_;
  ColumnSet starred_;
  bool has_guards_ = false;
  int relations_ = 0;
  int tables_ = 0;
};

// A SELECT whose clauses are bound, and are being applied to `selected.relation`.
struct Binder::Clauses {
  Aggregates aggregates;
  Windows windows;
  Selected selected;
  PendingJoins input_joins;   // below the grouping
  PendingJoins output_joins;  // above it
  Expressions keys;
  Expressions grouped;  // the values of `keys` in the groups
  std::vector<GroupingSet> sets;
  ExpressionPtr having;  // may be null
  std::optional<Unnesting> expansion;
  Expressions distinct_on;
  Ordering ordering;
};

}  // namespace kvd::sql
