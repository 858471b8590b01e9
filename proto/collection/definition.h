// The stored definition of a collection's indexes. Pure.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "proto/collection/keys.h"

namespace kvd::collections {

inline constexpr size_t kIndexesMax = 32;

// As kvd.v1.IndexDefinition.State.
enum class IndexState { kBuilding = 1, kReady = 2, kDropping = 3 };

struct Index {
  std::vector<std::string> fields;
  bool unique = false;
  IndexState state = IndexState::kBuilding;
  // It was created or repaired at cluster version 23 or later, so it lacks an entry only while it
  // is being built or the collection has the repair mark. Released clients drop this member.
  bool tracked = false;
};

using Indexes = std::map<std::string, Index, std::less<>>;
using NamedIndex = Indexes::value_type;

const char* StateName(IndexState state);
// INVALID_ARGUMENT for a malformed name or list of fields.
absl::Status CheckIndex(std::string_view name, const Index& index);

// FAILED_PRECONDITION if the definition is malformed or has another format.
absl::StatusOr<Indexes> DecodeDefinition(const Keys& keys, std::string_view text);
std::string EncodeDefinition(const Indexes& indexes);

// The index to which an entry's key belongs; null if there is none.
const NamedIndex* IndexOfEntry(const Keys& keys, const Indexes& indexes, std::string_view entry);

}  // namespace kvd::collections
