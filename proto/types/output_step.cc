#include "proto/types/output_step.h"

#include "absl/strings/str_cat.h"

namespace kvd {

std::string NameOf(const OutputOwner& owner) {
  if (!owner.bulk()) return absl::StrCat("job ", owner.job);
  return absl::StrCat("bulk change ",
                      (owner.job & ~OutputOwner::kBulkBit) >> OutputOwner::kBulkRangeBits);
}

std::string_view ToString(OutputStepKind kind) {
  switch (kind) {
    case OutputStepKind::kOpen: return "open";
    case OutputStepKind::kStage: return "stage";
    case OutputStepKind::kPrepare: return "prepare";
    case OutputStepKind::kCommit: return "commit";
    case OutputStepKind::kResolve: return "resolve";
    case OutputStepKind::kDiscard: return "discard";
  }
  return "unknown";
}

}  // namespace kvd
