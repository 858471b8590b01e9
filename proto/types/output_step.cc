#include "proto/types/output_step.h"

namespace kvd {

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
