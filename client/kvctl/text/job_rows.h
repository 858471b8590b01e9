// Rows of a job's output as text, on standard output or as files.
#pragma once

#include <cstdint>
#include <fstream>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "kvd/v1/jobs.pb.h"

namespace kvd::kvctl {

enum class RowFormat {
  kText,  // KEY TAB VALUE, escaped as by scan
  kJson,  // an object a line: key and value, or key_base64 and value_base64 if they are no UTF-8
  kCsv,   // key,value as they are; quoted as RFC 4180 has it, lines end with a line feed
};

// With the line's end. Pure.
std::string RowText(RowFormat format, std::string_view key, std::string_view value);

class SqlRowWriter;

// A directory that gets a file a partition, in order, each under its name only once it is whole and
// on the disk; at last manifest.json, which lists them: where that is, all is there.
class ResultDirectory {
 public:
  // Made if it is not there. Requires: the format is kJson or kCsv. `verbatim`: see SqlRowWriter.
  ResultDirectory(std::string path, RowFormat format, bool verbatim = false);
  ~ResultDirectory();

  // FAILED_PRECONDITION if another job's result is there.
  absl::Status Begin(const v1::JobStatus& job);
  // Rows of one partition; those of the next one end it.
  absl::Status Add(const v1::FetchResultResponse& page);
  absl::Status Finish();

  uint64_t rows() const { return rows_; }

 private:
  absl::Status EndFile();

  const std::string path_;
  const RowFormat format_;
  const bool verbatim_;
  v1::JobStatus status_;
  std::vector<std::string> columns_;  // of a result that is a table
  std::string job_;                   // as the manifest begins
  std::string files_;                 // what the manifest says of them
  std::string name_;                  // of the open file; empty: none is
  uint32_t partition_ = 0;
  uint64_t file_rows_ = 0;
  uint64_t rows_ = 0;
  std::ofstream file_;
  std::unique_ptr<SqlRowWriter> sql_rows_;  // of the open file, if the job is an SQL query
};

}  // namespace kvd::kvctl
