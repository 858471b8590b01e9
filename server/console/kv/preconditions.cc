#include "server/console/kv/preconditions.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::console {
namespace {

// Returns false if the list is malformed. So is an empty one, which usually comes from an unset
// variable. A tag may contain commas.
bool AddEntityTags(absl::string_view list, bool weak_comparison, EntityTags* tags) {
  if (list == "*") {
    tags->any = true;
    return true;
  }
  bool found = false;
  for (size_t start; (start = list.find_first_not_of(", \t")) != list.npos; found = true) {
    list.remove_prefix(start);
    const bool weak = absl::ConsumePrefix(&list, "W/");
    if (!absl::ConsumePrefix(&list, "\"")) return false;
    absl::string_view tag = list.substr(0, list.find('"'));
    if (tag.size() == list.size()) return false;
    list = absl::StripLeadingAsciiWhitespace(list.substr(tag.size() + 1));
    if (!list.empty() && list.front() != ',') return false;
    uint64_t version = 0;
    const bool is_version = absl::SimpleAtoi(tag, &version) && absl::StrCat(version) == tag;
    if (is_version && (weak_comparison || !weak)) tags->versions.push_back(version);
  }
  return found;
}

}  // namespace

std::string EntityTagOf(uint64_t version) { return absl::StrCat("\"", version, "\""); }

bool EntityTags::Contains(uint64_t version) const {
  return version != 0 && (any || std::count(versions.begin(), versions.end(), version) > 0);
}

absl::StatusOr<Preconditions> Preconditions::Parse(const service::HttpFields& fields) {
  Preconditions parsed;
  for (const auto& [name, value] : fields) {
    const bool negated = name == "if-none-match";
    if (!negated && name != "if-match") continue;
    std::optional<EntityTags>& tags = negated ? parsed.none_match : parsed.match;
    if (!tags) tags.emplace();
    if (AddEntityTags(value, /*weak_comparison=*/negated, &*tags)) continue;
    return absl::InvalidArgumentError(
        absl::StrCat(negated ? "If-None-Match " : "If-Match ", Printable(value),
                     " is not * or a list of ETags; an ETag includes its double quotes"));
  }
  return parsed;
}

}  // namespace kvd::console
