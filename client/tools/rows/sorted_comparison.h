// Compares two ascending sequences of keys in one pass. It pulls the keys of the left one; the
// caller passes those of the right one, and compares the values of a match. Used by one thread.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/statusor.h"

namespace kvd::backup {

class SortedComparison {
 public:
  // Null at the end. A failed scan must return its error: the keys that it lacks are not
  // differences. The key remains valid until the next call.
  using Key = absl::StatusOr<const std::string*>;

  // `next` advances to the next left key. `left_only` is called while that is a key that the right
  // sequence lacks. An error of either ends the comparison.
  SortedComparison(std::function<Key()> next, std::function<absl::Status()> left_only)
      : next_(std::move(next)), left_only_(std::move(left_only)), left_(next_()) {}

  // Reports the left keys below `right`, and returns whether the current left key equals it.
  absl::StatusOr<bool> Match(std::string_view right) {
    absl::Status status = ReportBelow(&right);
    if (!status.ok()) return status;
    matched_ = *left_ != nullptr && **left_ == right;
    return matched_;
  }
  // Reports the remaining left keys. Requires: the right sequence is complete.
  absl::Status Finish() { return ReportBelow(nullptr); }

 private:
  absl::Status ReportBelow(const std::string_view* end) {
    if (std::exchange(matched_, false)) left_ = next_();
    for (; left_.ok() && *left_ != nullptr && (end == nullptr || **left_ < *end); left_ = next_()) {
      absl::Status reported = left_only_();
      if (!reported.ok()) return reported;
    }
    return left_.status();
  }

  const std::function<Key()> next_;
  const std::function<absl::Status()> left_only_;
  Key left_;
  bool matched_ = false;  // the caller may still read the row of left_
};

}  // namespace kvd::backup
