// Names of users and roles, which are also the common names of certificates. Pure.
#pragma once

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/utf8.h"

namespace kvd {

// The common name of every store's certificate. Its holder has all rights.
inline constexpr char kStoreUser[] = "kvd-store";
// The built-in role with all rights.
inline constexpr char kAdminRole[] = "admin";
inline constexpr size_t kUserNameBytesMax = 256;

// Whether the name is valid before cluster version 11, and as part of a file name or a token.
inline bool IsPlainUserName(const std::string& name) {
  auto allowed = [](unsigned char c) {
    return absl::ascii_isalnum(c) || c == '.' || c == '_' || c == '-' || c == '@';
  };
  return name.size() <= 64 && std::all_of(name.begin(), name.end(), allowed);
}

// INVALID_ARGUMENT, beginning with `field`, unless a user or a role may have this name.
inline absl::Status CheckUserName(const char* field, const std::string& name) {
  if (name == kStoreUser)
    return absl::InvalidArgumentError(absl::StrCat(field, " ", name, " is reserved for stores"));
  if (!name.empty() && name.size() <= kUserNameBytesMax && IsUtf8(name) &&
      std::none_of(name.begin(), name.end(), absl::ascii_iscntrl))
    return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat(field, " ", Printable(name), " must have 1 to ",
                                                 kUserNameBytesMax,
                                                 " bytes of UTF-8 without control characters"));
}

inline absl::Status CheckPlainUserName(const char* field, const std::string& name) {
  if (!name.empty() && IsPlainUserName(name)) return CheckUserName(field, name);
  return absl::InvalidArgumentError(
      absl::StrCat(field, " ", Printable(name), " must have 1 to 64 letters, digits and . _ - @"));
}

// The owner of a job, a lease or a bulk change, as records store it. A user that is removed and
// created again has the same name and another ID.
//
//   owner = name                     a user whose ID is 0
//         | name 0x01 decimal ID     no name has a control character
inline constexpr char kOwnerIdSeparator = '\x01';
inline constexpr size_t kOwnerBytesMax = kUserNameBytesMax + 1 + 20;

inline std::string MakeOwner(const std::string& name, uint64_t id) {
  return id == 0 ? name : name + kOwnerIdSeparator + std::to_string(id);
}

inline std::string NameOfOwner(const std::string& owner) {
  return owner.substr(0, owner.find(kOwnerIdSeparator));
}

inline uint64_t IdOfOwner(const std::string& owner) {
  size_t separator = owner.find(kOwnerIdSeparator);
  return separator == std::string::npos ? 0 : std::strtoull(&owner[separator + 1], nullptr, 10);
}

}  // namespace kvd
