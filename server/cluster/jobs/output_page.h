// Pages of an output's rows, as groups take them in. Pure.
#pragma once

#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "server/cluster/jobs/job_store.h"

namespace kvd::node {

class OutputPageMaker {
 public:
  // `request` outlives it. The page ends after about so much.
  OutputPageMaker(const OutputPageRequest& request, size_t bytes, uint64_t rows)
      : request_(request), bytes_max_(bytes), rows_max_(rows) {
    page_.last_key = request.last_key;
  }

  // The next row, without its prefix; rows come by key. False: it is not taken, as the page is full
  // or status() tells what is wrong with it.
  bool Add(std::string_view key, std::string_view value);
  // INVALID_ARGUMENT: such a row can't be stored, or its key has one already.
  const absl::Status& status() const { return status_; }
  OutputPage& page() { return page_; }

 private:
  absl::Status Check(std::string_view value) const;

  const OutputPageRequest& request_;
  const size_t bytes_max_;
  const uint64_t rows_max_;
  size_t bytes_ = 0;
  size_t range_ = 0;
  std::string key_;
  absl::Status status_;
  OutputPage page_;
};

}  // namespace kvd::node
