#include "proto/collection/keys.h"

#include "absl/strings/str_cat.h"
#include "proto/collection/entry_tuple.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/utf8.h"
#include "proto/types/etcd_keyspace.h"

namespace kvd::collections {
namespace {

constexpr size_t kNameBytesMax = 512;
constexpr std::string_view kDefinitionName = ".collection";

absl::Status CheckLength(const char* field, size_t bytes) {
  if (bytes >= 1 && bytes <= kNameBytesMax) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat(field, " has ", bytes, " bytes, it must have 1 to ", kNameBytesMax));
}

}  // namespace

Keys::Keys(std::string_view name)
    : prefix_(std::string(name) + (name.ends_with('/') ? "" : "/")),
      definition_(Join(kDefinitionName, "")),
      repair_mark_(Join(".needs-repair", "")) {}

std::string Keys::Join(std::string_view segment, std::string_view suffix) const {
  return absl::StrCat(prefix_, ToAbsl(segment), ToAbsl(suffix));
}

absl::Status Keys::CheckName() const {
  for (const char* segment : {"/r/", "/i/", "/b/"}) {
    if (prefix_.find(segment) == prefix_.npos) continue;
    return absl::InvalidArgumentError(
        absl::StrCat(Describe(), " would lie among the keys of another collection: the segment ",
                     segment, " is reserved"));
  }
  return CheckLength("the collection's name", prefix_.size() - 1);
}

std::string Keys::Describe() const {
  return "collection " + Printable(prefix_.substr(0, prefix_.size() - 1));
}

std::string Keys::Describe(std::string_view index) const {
  return absl::StrCat("index ", Printable(index), " of ", Describe());
}

KeyRange Keys::EntriesOf(std::string_view index) const {
  std::string base = Entry("");
  PackString(index, &base);
  return {base, base + '\xff'};
}

std::string_view PrefixOfKey(std::string_view key) {
  for (size_t slash = key.find('/'); slash <= kNameBytesMax; slash = key.find('/', slash + 1)) {
    const std::string_view rest = key.substr(slash + 1);
    if (rest.starts_with("b/")) break;
    if (rest.starts_with("r/") || rest.starts_with("i/") || rest == kDefinitionName)
      return key.substr(0, slash == 0 ? 0 : slash + 1);
  }
  return {};
}

bool HasRecordForm(std::string_view key) {
  const size_t prefix_bytes = PrefixOfKey(key).size();
  return prefix_bytes != 0 && key[prefix_bytes] == 'r' && !IsInEtcdRegion(key);
}

std::vector<Keys> CollectionsAround(std::string_view key) {
  std::vector<Keys> found;
  for (size_t slash = key.find('/', 1); slash != key.npos; slash = key.find('/', slash + 1)) {
    Keys keys(key.substr(0, slash + 1));
    if (!keys.CheckName().ok()) break;
    found.push_back(std::move(keys));
  }
  return found;
}

absl::Status CheckId(std::string_view id) {
  if (IsUtf8(id)) return CheckLength("the record's ID", id.size());
  return absl::InvalidArgumentError(
      absl::StrCat("the record's ID ", Printable(id), " is not valid UTF-8"));
}

std::string EntryValue(std::string_view id) {
  std::string value;
  PackString(id, &value);
  return value;
}

std::string IdInEntry(std::string_view value) {
  std::string id = UnpackString(value).value_or("");
  if (id.size() > kNameBytesMax) id.clear();
  return id;
}

}  // namespace kvd::collections
