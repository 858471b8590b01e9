#include "client/tools/history/reverted_writes.h"

#include <algorithm>

#include "absl/container/inlined_vector.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "client/lib/connection/caller.h"
#include "kvd/v1/controller.grpc.pb.h"
#include "proto/types/timestamp_text.h"

namespace kvd::history {
namespace {

// The number after `option` in the description of an undo, or 0.
uint64_t DescribedTimestamp(absl::string_view description, absl::string_view option) {
  size_t at = description.find(option);
  if (at == description.npos) return 0;
  description.remove_prefix(at + option.size());
  uint64_t timestamp = 0;
  bool valid = absl::SimpleAtoi(description.substr(0, description.find_first_of(" )")), &timestamp);
  return valid ? timestamp : 0;
}

}  // namespace

std::string DescribeUndo(uint64_t to, uint64_t until) {
  return absl::StrCat("to ", TimeText(Timestamp(to)), " (--to ", to,
                      until != 0 ? absl::StrCat(" --until ", until) : "", ")");
}

absl::StatusOr<RevertedWrites> RevertedWrites::After(uint64_t timestamp, client::AnyStore* stores) {
  RevertedWrites writes;
  v1::ListOperationsRequest request;
  request.set_over(true);
  auto listed = client::CallIfMonitor(stores, &v1::Controller::Stub::ListOperations, request);
  if (absl::IsPermissionDenied(listed.status())) return writes;
  if (!listed.ok()) return listed.status();
  for (const auto& operation : listed->operations()) {
    CommittedUndo undo{.to = DescribedTimestamp(operation.reason(), "--to "),
                       .until = DescribedTimestamp(operation.reason(), "--until "),
                       .committed = operation.committed()};
    if (operation.kind() != kUndoKind || undo.committed == 0 || undo.to < timestamp) continue;
    if (undo.until == 0) undo.until = undo.committed;
    for (const v1::KeyRange& range : operation.ranges())
      undo.ranges.push_back({range.start(), range.end()});
    writes.undos_.push_back(std::move(undo));
  }
  std::ranges::sort(writes.undos_, std::greater(), &CommittedUndo::committed);
  return writes;
}

bool RevertedWrites::Contains(std::string_view key, uint64_t version) const {
  absl::InlinedVector<const CommittedUndo*, 8> in_effect;
  for (const CommittedUndo& undo : undos_) {
    auto has_key = [key](const KeyRange& range) { return range.Contains(key); };
    auto cancels = [&undo](const CommittedUndo* later) { return later->Reverts(undo.committed); };
    if (std::ranges::none_of(undo.ranges, has_key) || std::ranges::any_of(in_effect, cancels))
      continue;
    if (undo.Reverts(version) || version == undo.committed) return true;
    in_effect.push_back(&undo);
  }
  return false;
}

}  // namespace kvd::history
