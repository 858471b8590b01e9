#include "server/cluster/jobs/output_page.h"

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/limits.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/crc32c.h"
#include "proto/types/error.h"
#include "server/group/state/output_codec.h"

namespace kvd::node {

absl::Status OutputPageMaker::Check(std::string_view value) const {
  if (key_.size() > kKeyBytesMax)
    return LimitError("an output row's key", kKeyBytesMax, key_.size(), "bytes");
  if (value.size() > kValueBytesMax) {
    return LimitError(absl::StrCat("the value of output row ", Printable(key_)), kValueBytesMax,
                      value.size(), "bytes");
  }
  if (key_ != page_.last_key || request_.from + page_.rows == 0) return absl::OkStatus();
  return jobs::TwoRowsError(key_);
}

bool OutputPageMaker::Add(std::string_view key, std::string_view value) {
  key_.assign(request_.prefix).append(key);
  bool exempt = page_.rows == 0 && request_.at_least_one;
  bool too_large = !exempt && bytes_ + key_.size() + value.size() > request_.bytes_max;
  if (too_large || bytes_ >= bytes_max_ || page_.rows == rows_max_) {
    page_.next_key = key_;
    return false;
  }
  status_ = Check(value);
  if (!status_.ok()) return false;
  page_.last_key = key_;
  const std::vector<KeyRange>& ranges = *request_.ranges;
  while (range_ < ranges.size() && !ranges[range_].Contains(key_)) ++range_;
  if (range_ == ranges.size()) {
    status_ = absl::InvalidArgumentError(
        absl::StrCat("the targets of an output have no place for row ", Printable(key_)));
    return false;
  }
  if (page_.parts.empty() || page_.parts.back().first != range_)
    page_.parts.emplace_back(range_, "");
  shard::AppendOutputRow(&page_.parts.back().second,
                         {key_, request_.attempt.task.number, ValueChecksum(key_, value), value});
  bytes_ += key_.size() + value.size() + 16;
  ++page_.rows;
  return true;
}

}  // namespace kvd::node
