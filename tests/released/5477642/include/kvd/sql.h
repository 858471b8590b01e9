// SQL queries over the tables of a kvd cluster. Needs cluster version 12.
//
//   auto sql = kvd::Sql::Connect({.addresses = {"127.0.0.1:7480"}});
//   auto result = (*sql)->Execute("SELECT shop, sum(amount) FROM sales WHERE date >= $1 GROUP BY
//   1",
//                                 {.parameters = {"2025-06-01"}});
//   while ((*result)->Next()) Use((*result)->row());
//   absl::Status complete = (*result)->status();
//
// A statement runs as one job, which continues if the process exits. kvd/jobs.h can inspect it.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "kvd/client.h"
#include "kvd/jobs.h"

namespace kvd {

struct SqlOptions {
  // The values of $1, $2, ... Each is read like a quoted literal; std::nullopt is NULL.
  std::vector<std::optional<std::string>> parameters = {};
  std::string time_zone = {};  // a name such as Europe/Oslo; empty: UTC
  uint64_t timestamp = 0;      // at which all tables are read; 0: when the job begins
  JobLimits limits = {};
  bool replace = false;   // CREATE replaces the keys under its prefix, instead of failing
  std::string name = {};  // of the job; empty: the store chooses one
  uint32_t priority = 0;  // 0 to 10; higher runs first
  // Calls with the same random, nonzero nonce create one job. With 0, that holds only for the
  // retries within one call.
  uint64_t nonce = 0;
};

struct SqlColumn {
  std::string name;
  // boolean, bigint, numeric, double precision, text, date, timestamp, timestamptz, interval, jsonb
  std::string type;
};

// The result of a statement. Rows are streamed, and each is returned once even if a store fails.
// CREATE returns no rows. Used by one thread at a time; may outlive the Sql object.
class SqlResult {
 public:
  // One cell for each column, in PostgreSQL's text form; std::nullopt is NULL.
  using Row = std::vector<std::optional<std::string_view>>;

  virtual ~SqlResult() = default;
  virtual const std::vector<SqlColumn>& columns() const = 0;
  // Advances to the next row. False at the end or after an error: see status().
  virtual bool Next() = 0;
  // Valid until the next call of Next.
  virtual const Row& row() const = 0;
  // OK if all rows were read. Valid once Next has returned false.
  virtual absl::Status status() const = 0;
  // `bad_count` is the number of skipped bad records, and `output_records` the number of rows that
  // a SELECT returns or a CREATE TABLE has written. EXPLAIN has no job: the id is 0.
  virtual const JobStatus& job() const = 0;
  // Reasons to doubt the rows, such as an input that is a stale view.
  virtual std::vector<std::string> warnings() const { return {}; }
};

// Thread-safe; all methods block. They fail with INVALID_ARGUMENT if the statement is not valid,
// and with UNIMPLEMENTED if the stores are older than SQL.
class Sql {
 public:
  // Does not wait for a connection: the first call does. INVALID_ARGUMENT for a malformed address.
  static absl::StatusOr<std::unique_ptr<Sql>> Connect(const ClientOptions& options);
  // The same with these credentials, in place of Credentials::FromEnvironment().
  static absl::StatusOr<std::unique_ptr<Sql>> ConnectAs(const Credentials& credentials,
                                                        const ClientOptions& options);
  virtual ~Sql() = default;

  // Submit, then Wait. EXPLAIN returns its lines as the rows of one text column.
  virtual absl::StatusOr<std::unique_ptr<SqlResult>> Execute(std::string_view statement,
                                                             const SqlOptions& options = {}) = 0;
  // Starts the statement, and returns the id of its job, which is durable. Not for EXPLAIN.
  virtual absl::StatusOr<uint64_t> Submit(std::string_view statement,
                                          const SqlOptions& options = {}) = 0;
  // Waits until the job is done, or a materialized view has published its first output.
  // FAILED_PRECONDITION with the cause if the job has failed, for example at a bad record;
  // CANCELLED if it was cancelled; DEADLINE_EXCEEDED after a nonzero `deadline`.
  virtual absl::StatusOr<std::unique_ptr<SqlResult>> Wait(
      uint64_t job, std::chrono::milliseconds deadline = {}) = 0;
  // Stops a query, or the maintenance of a materialized view.
  virtual absl::Status Cancel(uint64_t job) = 0;
};

}  // namespace kvd
