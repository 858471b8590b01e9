// The keys of a collection: see docs/internals/collections.md. Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "proto/types/key_range.h"

namespace kvd::collections {

class Keys {
 public:
  // One trailing slash is not a part of the name.
  explicit Keys(std::string_view name);

  absl::Status CheckName() const;
  // For messages: collection "users"; index "email" of collection "users".
  std::string Describe() const;
  std::string Describe(std::string_view index) const;

  // The name and a slash.
  const std::string& prefix() const { return prefix_; }
  const std::string& definition() const { return definition_; }
  // Exists while the collection needs a repair.
  const std::string& repair_mark() const { return repair_mark_; }
  std::string Record(std::string_view id) const { return Join("r/", id); }
  std::string Entry(std::string_view tuple) const { return Join("i/", tuple); }
  std::string BuildCursor(std::string_view index) const { return Join("b/", index); }
  KeyRange records() const { return {Record(""), Join("r0", "")}; }
  KeyRange entries() const { return {Entry(""), Join("i0", "")}; }
  KeyRange EntriesOf(std::string_view index) const;
  // The inverse of Record and Entry.
  std::string_view SuffixOf(std::string_view key) const { return key.substr(prefix_.size() + 2); }

 private:
  std::string Join(std::string_view segment, std::string_view suffix) const;

  std::string prefix_;
  std::string definition_;
  std::string repair_mark_;
};

// The name and its slash, if the key has the form of a record, an entry or a definition; otherwise
// empty. The collection need not exist.
std::string_view PrefixOfKey(std::string_view key);
// Whether the key has the form of a record. The collection need not exist. A bulk change writes
// such a key even if its expiry time has passed, so that the expiry deletes its index entries too.
bool HasRecordForm(std::string_view key);
// The collections that would have this key or bound of a range under their prefixes.
std::vector<Keys> CollectionsAround(std::string_view key);

absl::Status CheckId(std::string_view id);
// The value of a record's index entries.
std::string EntryValue(std::string_view id);
// The inverse. Empty if the value is malformed: no valid record has that ID.
std::string IdInEntry(std::string_view value);

}  // namespace kvd::collections
