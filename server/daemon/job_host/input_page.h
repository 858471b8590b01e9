// Rows of a job's input in transit between stores. All numbers are varints:
//
//   row := shared suffix_bytes suffix (value_bytes * 2 + temporary) value
//
// A key consists of the first `shared` bytes of the previous key, and the suffix.
#pragma once

#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "kvd/internal/v1/job_store.pb.h"

namespace kvd::jobs {

using InputPage = internal::v1::JobInputResponse;
// A temporary row has a TTL or a lease. The views are valid during the call; false ends the scan.
using InputVisitor =
    absl::FunctionRef<bool(std::string_view key, std::string_view value, bool temporary)>;

class InputPageWriter {
 public:
  explicit InputPageWriter(size_t bytes) : bytes_(bytes) { rows_.reserve(bytes); }

  // Returns false if the row does not fit. The first row always fits.
  bool Add(std::string_view key, std::string_view value, bool temporary);
  InputPage Finish(std::string end, bool more) &&;

 private:
  const size_t bytes_;
  std::string rows_;
  std::string key_;  // of the last row
};

// DATA_LOSS if the page is corrupt.
absl::Status VisitRows(const InputPage& page, InputVisitor visit);

}  // namespace kvd::jobs
