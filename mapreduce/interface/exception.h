// The border between code that may throw (libraries) and kvd, which handles no exceptions: one that
// nobody catches ends the store's process.
#pragma once

#include <exception>
#include <new>
#include <optional>
#include <string>

namespace kvd {

// Calls `call`. What it threw, in words; nothing if it returned.
template <class F>
std::optional<std::string> ExceptionOf(const F& call) {
  try {
    call();
    return std::nullopt;
  } catch (const std::exception& e) {
    return std::string("exception: ") + e.what();
  } catch (...) {
    return "an exception of unknown type";
  }
}

// Whether what was thrown says that this process has no memory left: nobody's fault.
inline bool IsOutOfMemory(const std::string& thrown) {
  return thrown == std::string("exception: ") + std::bad_alloc().what();
}

}  // namespace kvd
