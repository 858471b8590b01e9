// Finds a variable that a worker has inherited from the store.
#pragma once

#include <unistd.h>

#include <string_view>

// Returns the first one, or null. The runtime of the coverage build sets a variable of its own.
inline const char* InheritedVariable() {
  for (char** variable = environ; variable != nullptr && *variable != nullptr; ++variable) {
    if (!std::string_view(*variable).starts_with("__LLVM_PROFILE_")) return *variable;
  }
  return nullptr;
}
