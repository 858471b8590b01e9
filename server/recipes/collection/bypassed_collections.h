// Recognises, by the form of its keys, a client's write that may bypass the indexes of a
// collection. Pure.
#pragma once

#include <vector>

#include "proto/collection/keys.h"
#include "proto/items/items.h"

namespace kvd::served {

// The collection need not exist.
struct BypassedCollection {
  collections::Keys keys;
  // The branches that write its keys, without deleting its definition.
  bool in_operations = true;
  bool in_otherwise = false;
  bool has_records = false;  // among the written keys
  // The write has a condition on the definition, as those of a collection's clients have.
  bool validated = false;
};

// Omits a validated collection unless records are written. Empty for a request that is not a write
// of keys.
std::vector<BypassedCollection> BypassedCollections(const RequestItem& write);

}  // namespace kvd::served
