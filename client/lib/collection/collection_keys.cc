#include "client/lib/collection/collection_keys.h"

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "kvd/tuple.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/utf8.h"

namespace kvd::collection {
namespace {

constexpr size_t kNameBytesMax = 512;

absl::Status CheckLength(const char* field, std::string_view text) {
  if (!text.empty() && text.size() <= kNameBytesMax) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat(field, " has ", text.size(), " bytes, it must have 1 to ", kNameBytesMax));
}

}  // namespace

absl::Status Keys::CheckName() const {
  for (const char* segment : {"/r/", "/i/", "/b/"}) {
    if (!absl::StrContains(name_ + '/', segment)) continue;
    return absl::InvalidArgumentError(
        absl::StrCat(Describe(), " would lie among the keys of another collection: the segment ",
                     segment, " is reserved"));
  }
  return CheckLength("the collection's name", name_);
}

std::string Keys::Describe() const { return "collection " + Printable(name_); }

std::string Keys::RepairWarning() const {
  return Describe() +
         " needs a repair: a write has bypassed its indexes, so queries may miss records; run "
         "kvctl collection repair";
}

KeyRange Keys::EntriesOf(std::string_view index) const {
  std::string base = Entry(*tuple::Pack({index}));
  return {base, base + '\xff'};
}

absl::Status CheckId(std::string_view id) {
  if (IsUtf8(id)) return CheckLength("the record's ID", id);
  return absl::InvalidArgumentError(
      absl::StrCat("the record's ID ", Printable(id), " is not valid UTF-8"));
}

}  // namespace kvd::collection
