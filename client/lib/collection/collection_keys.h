// The keys of a collection that clients read directly: see docs/internals/collections.md. Pure.
#pragma once

#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "proto/types/key_range.h"

namespace kvd::collection {

class Keys {
 public:
  explicit Keys(std::string_view name)
      : name_(name.substr(0, name.size() - (name.ends_with('/') ? 1 : 0))) {}

  // Without a final slash.
  const std::string& name() const { return name_; }
  absl::Status CheckName() const;
  // For messages: collection "users".
  std::string Describe() const;
  // The text for a collection that needs a repair.
  std::string RepairWarning() const;

  std::string definition() const { return name_ + "/.collection"; }
  std::string Record(std::string_view id) const { return (name_ + "/r/").append(id); }
  std::string Entry(std::string_view packed) const { return (name_ + "/i/").append(packed); }
  KeyRange records() const { return {Record(""), PrefixEnd(Record(""))}; }
  KeyRange entries() const { return {Entry(""), PrefixEnd(Entry(""))}; }
  // Requires: the index's name is valid.
  KeyRange EntriesOf(std::string_view index) const;
  // The inverse of Record and Entry.
  std::string SuffixOf(const std::string& key) const { return key.substr(Record("").size()); }

 private:
  std::string name_;
};

absl::Status CheckId(std::string_view id);

}  // namespace kvd::collection
