// Sets the mark which says that a collection needs a repair.
#pragma once

#include <string_view>
#include <vector>

#include "proto/collection/keys.h"
#include "server/recipes/base/transaction.h"

namespace kvd::served {

// The value of the mark, for people who come across the key.
inline constexpr char kRepairMarkValue[] = "a write has bypassed the indexes";

// Whether a definition has an index that is ready or being built. False if it is malformed, because
// every query of an index then fails.
bool HasLiveIndex(const collections::Keys& keys, std::string_view definition);

// For each collection, whether it has such an index. The reads are not validated.
absl::StatusOr<std::vector<bool>> ReadIndexed(Transaction& t,
                                              const std::vector<collections::Keys>& candidates);

// Marks the collections that have such an index. An existing mark gets a new version, so that a
// repair in progress does not delete it.
absl::Status MarkIndexed(Transaction& t, const std::vector<collections::Keys>& candidates);
// Keeps the candidates that need the mark after an undo at this timestamp: those that had it then,
// and those whose index build may miss a revived record. The transaction must not write.
absl::Status KeepMarked(Transaction& t, uint64_t timestamp,
                        std::vector<collections::Keys>* candidates);

// Whether a write was refused by a quota or a full disk.
bool IsOutOfSpace(const absl::Status& error);

}  // namespace kvd::served
