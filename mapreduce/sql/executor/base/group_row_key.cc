#include "mapreduce/sql/executor/base/group_row_key.h"

#include "absl/strings/str_cat.h"
#include "mapreduce/dataflow/files/hash.h"

namespace kvd::sql {

std::string GroupRowKey(std::span<const std::optional<std::string>> parts) {
  constexpr size_t kPlainKeyBytesMax = 2'048;
  std::string key;
  for (size_t i = 0; i < parts.size(); ++i) {
    const bool last = i + 1 == parts.size();
    if (!parts[i]) key += "%null";
    for (char c : parts[i].value_or(""))
      key += c == '%' ? "%25" : c == '/' && !last ? "%2F" : std::string_view(&c, 1);
    if (!last) key += '/';
  }
  // This key would make the view's prefix a collection.
  if (key == ".collection") return "%2Ecollection";
  if (key.size() <= kPlainKeyBytesMax) return key;
  const XXH128_hash_t hash = XXH3_128bits(key.data(), key.size());
  return absl::StrCat(key.substr(0, kPlainKeyBytesMax), "%",
                      absl::Hex(hash.high64, absl::kZeroPad16),
                      absl::Hex(hash.low64, absl::kZeroPad16));
}

}  // namespace kvd::sql
