// Builds the stages of a query operator by operator, together with the text of EXPLAIN. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "mapreduce/coordinator/state/graph.h"
#include "mapreduce/sql/logical/relation.h"
#include "proto/collection/entry_ranges.h"

namespace kvd::sql {

// A stage that has no sink yet.
struct Stream {
  ColumnSet columns() const { return {layout.begin(), layout.end()}; }

  jobs::Stage shape;
  StageProgram code;
  std::vector<uint32_t> layout;  // the column at each position of its rows
  uint64_t bytes = 0;            // of the tables that its rows come from
  bool bounded = true;           // no operator has multiplied those rows
  uint64_t nodes = 0;            // of its expressions
  std::vector<std::string> lines;
  std::vector<uint32_t> scanned = {};  // the column of each of a ScanSource's
  bool grouped = false;  // an aggregate or a WITH query may have made `bytes` far too large
  // Of a scan of a collection: its prefix, and the values outside which the stage drops a record.
  std::string collection = {};
  collections::FieldValues field_values = {};
};

class StageBuilder {
 public:
  // `catalog` outlives it. See PlanOptions for the others.
  StageBuilder(const ColumnCatalog* catalog, uint64_t memory_bytes, uint64_t cores)
      : catalog_(*catalog), memory_bytes_(memory_bytes), cores_(cores) {}

  // `needed` are the columns that later operators read.
  Stream Scan(const TableScan& scan, const KeyRange& range, const ColumnSet& needed,
              const LogicalQuery& query) const;
  Stream Constants(const ConstantRows& rows) const;
  void Filter(Stream* stream, const Expressions& conditions) const;
  void Compute(Stream* stream, const Computation& computation, const ColumnSet& needed) const;
  void Unnest(Stream* stream, const Unnesting& unnesting, const ColumnSet& needed) const;
  // Only the kind and the mark of `join` are used.
  Stream JoinStreams(Stream left, Stream right, const Joined& join, const Expressions& conditions,
                     const ColumnSet& needed);
  // Keeps the rows that have a match. `mark` is a boolean column that no stream has.
  Stream SemiJoin(Stream left, Stream right, const Expressions& conditions, uint32_t mark);
  Stream Window(Stream input, const Windowing& windowing, const ColumnSet& needed);
  Stream Group(Stream input, const Grouping& grouping);
  // `key`: see LogicalQuery::group_key.
  void Output(Stream stream, const std::vector<uint32_t>& columns,
              const std::vector<uint32_t>& key);

  // stage_builder_sorts.cc
  Stream Sort(Stream input, const Ordering& ordering, const ColumnSet& needed);
  bool GainsFromParallelSort(const Stream& input, const Ordering& ordering) const;
  // Each task of the result has one range of the keys. `splitter` is a text column that no stream
  // has.
  Stream SortInParallel(Stream input, const Ordering& ordering, const ColumnSet& needed,
                        uint32_t splitter);

  // stage_builder_unions.cc
  // Each stream must have the columns of its branch that yield `needed` ones.
  Stream Concatenate(std::vector<Stream> branches, const Concatenation& concatenation,
                     const ColumnSet& needed);
  // Stores the `kept` columns, and returns a stream that ReadShared can use several times.
  Stream Share(Stream rows, const ColumnSet& kept);
  Stream ReadShared(Stream shared, const SharedRows& use, const ColumnSet& needed) const;

  // Whether every task of another stage can hold all rows of the stream.
  bool CanBroadcast(const Stream& stream) const;

  // An exceeded limit. The stages are then incomplete.
  const absl::Status& status() const { return status_; }
  const std::vector<Stream>& stages() const { return stages_; }

 private:
  uint32_t ReducersFor(uint64_t bytes) const;
  static std::vector<SortKey> Ascending(const Expressions& expressions);
  Stream FullJoin(Stream left, Stream right, const Expressions& conditions,
                  const ColumnSet& needed);
  // References to the `needed` columns of the stream.
  Expressions Carried(const Stream& stream, const ColumnSet& needed) const;
  // Replaces column numbers by positions in the stream's rows.
  static ExpressionPtr Localize(Stream* stream, const ExpressionPtr& expression);
  static void Localize(Stream* stream, std::vector<SortKey>* keys);
  void Project(Stream* stream, const std::vector<uint32_t>& columns) const;
  void Keep(Stream* stream, const ColumnSet& needed) const;
  uint32_t Shuffle(Stream stream, ShuffleSink sink, std::string line);
  uint32_t Close(Stream stream, Sink sink, std::string line);
  std::string List(const Expressions& expressions) const;
  std::string List(const std::vector<SortKey>& keys) const;
  std::string Names(const std::vector<uint32_t>& columns) const;

  const ColumnCatalog& catalog_;
  const uint64_t memory_bytes_;
  const uint64_t cores_;
  std::vector<Stream> stages_;
  absl::Status status_;
};

}  // namespace kvd::sql
