// Decides about table descriptors when an undo keeps the writes after some timestamp.
#pragma once

#include "client/tools/history/undo.h"

namespace kvd::history {

// Whether the table keeps its present descriptor, which differs from that at `options.to`.
// FAILED_PRECONDITION if the table would then hold rows of both descriptors.
absl::StatusOr<bool> KeepsDescriptor(Client* client, HistoryReader* reader,
                                     const UndoOptions& options, const RevertedWrites& reverted,
                                     const std::string& table, uint64_t now);

}  // namespace kvd::history
