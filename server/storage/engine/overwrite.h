// Assignment to a string for each row of a scan. Pure.
#pragma once

#include <string>
#include <string_view>

namespace kvd::storage {

// Cheaper than `*out = text` where the size stays the same. `text` must not point into `out`.
inline void Overwrite(std::string_view text, std::string* out) {
  if (out->size() != text.size()) out->resize(text.size());
  text.copy(out->data(), text.size());
}

}  // namespace kvd::storage
