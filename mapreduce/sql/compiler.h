// Compiles an SQL statement to the stages of a job. Pure and thread-safe; the time is bounded by
// the limits of a query. All errors are INVALID_ARGUMENT, with the position in the text.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "mapreduce/coordinator/state/graph.h"
#include "proto/collection/entry_ranges.h"
#include "proto/types/cluster_identity.h"
#include "proto/types/table_descriptor.h"

namespace kvd::sql {

// The properties of a statement that follow from its text alone.
struct Statement {
  enum class Kind { kSelect, kCreateTable, kCreateView, kDropTable, kDropView };
  Kind kind = Kind::kSelect;
  bool explain = false;
  // The prefixes that it reads, in key order. None begins with another; there may be none.
  std::vector<std::string> inputs;
  std::string output;  // the prefix of the table or view that it creates or drops
  bool if_exists = false;
  // For each of its tables, the key that exists if the table is a collection.
  std::vector<std::string> collection_keys = {};
};

absl::StatusOr<Statement> Analyze(const jobs::Query& query);

struct Environment {
  // Those of Statement::inputs, in key order, with TablePart::has_rows determined. Parts that have
  // neither a descriptor nor rows may be omitted. Each of Statement::collection_keys that exists is
  // the prefix of a part.
  std::vector<TablePart> parts;
  int64_t now = 0;  // the job's timestamp, in microseconds since 1970
  // A prefix without descriptor and keys is an empty table, instead of an error.
  bool allow_missing = false;
  // The job may skip bad records. Each scan counts them, so no table is scanned twice for speed.
  bool skips_records = false;
  uint32_t cluster_version = kProgramClusterVersion;  // the plan is one that all its stores can run
  uint64_t cores = 1;                                 // of all stores together; at least 1
  // False, for tests that compare two plans: conditions and joins stay where they are written,
  // every correlated subquery uses its domain, and WITH queries are computed at each use.
  bool optimises = true;
};

struct ScanSize {
  uint64_t bytes = 0;
  uint32_t splits = 1;
};

// A scan of a collection whose conditions an index might serve.
struct RecordFilter {
  uint32_t scan = 0;       // its index in BoundQuery::scans()
  std::string collection;  // the prefix
  collections::FieldValues values;

  bool operator==(const RecordFilter&) const = default;
};

struct IndexChoice {
  // They name all records that have the filter's values. Nothing: the records are scanned.
  std::optional<std::vector<KeyRange>> entries;
  std::string explanation;  // a line of EXPLAIN; may be empty
};

struct CompiledQuery {
  jobs::Graph graph;
  // For each stage that scans, in their order: its index in BoundQuery::scans(). A stage that uses
  // an index has one task for all splits.
  std::vector<uint32_t> scans;
  std::vector<std::string> explanation;  // the lines of EXPLAIN
};

// A statement whose names and types are resolved.
class BoundQuery {
 public:
  static absl::StatusOr<std::shared_ptr<const BoundQuery>> Bind(const jobs::Query& query,
                                                                const Environment& environment);
  virtual ~BoundQuery() = default;

  // The distinct ranges that it reads. None is empty; they may overlap, and there may be none.
  virtual const std::vector<KeyRange>& scans() const = 0;
  // They are distinct. There are none if the query must read every record.
  virtual const std::vector<RecordFilter>& filters() const = 0;
  // Whether a scan is only aggregated, so that fewer and larger splits shuffle less.
  virtual bool aggregates() const = 0;
  // `sizes`: one for each of scans(). `indexes`: one for each of filters(), or none.
  // `memory_bytes`: the limit of a task.
  virtual absl::StatusOr<CompiledQuery> Compile(const std::vector<ScanSize>& sizes,
                                                const std::vector<IndexChoice>& indexes,
                                                uint64_t memory_bytes) const = 0;
};

}  // namespace kvd::sql
