#include "mapreduce/dataflow/aggregate/number_key.h"

#include "mapreduce/dataflow/aggregate/wide_decimal.h"

namespace kvd::mapreduce {
namespace {

// No key that a job emits by chance begins so.
constexpr std::string_view kMark("\0kvd:number", 11);

}  // namespace

// key = mark, sortable bytes, text: of equal numbers the texts decide.
absl::StatusOr<std::string> NumberKey(std::string_view text) {
  auto number = ParseDigits(text);
  if (!number.ok()) return number.status();
  return std::string(kMark).append(SortableBytes(*number)).append(text);
}

std::string_view ShownKey(std::string_view key) {
  if (key.substr(0, kMark.size()) != kMark) return key;
  std::string_view rest = key.substr(kMark.size());
  return rest.substr(SortableSize(rest));
}

}  // namespace kvd::mapreduce
