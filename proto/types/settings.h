// Numbers that an operator may change while the cluster runs, each with a name, a default and a
// range.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <type_traits>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd {

template <typename Setting>
struct SettingInfo {
  Setting setting;
  std::string_view name;
  uint64_t initial;
  uint64_t min;
  uint64_t max;
  std::string_view meaning;
};

// Values of those in `kInfos`, an array of SettingInfo in the order of its enum.
template <const auto& kInfos>
class Settings {
  using Info = std::remove_cvref_t<decltype(kInfos[0])>;
  static_assert(std::all_of(std::begin(kInfos), std::end(kInfos), [](const Info& info) {
    return &info == &kInfos[static_cast<size_t>(info.setting)];
  }));

 public:
  uint64_t operator[](decltype(Info::setting) setting) const {
    const Info& info = kInfos[static_cast<size_t>(setting)];
    auto it = changed_.find(info.name);
    return it == changed_.end() ? info.initial : it->second;
  }
  // Whether an operator has set it, even to its default.
  bool IsSet(decltype(Info::setting) setting) const {
    return changed_.contains(kInfos[static_cast<size_t>(setting)].name);
  }
  // Those that are not at their default.
  const std::map<std::string, uint64_t, std::less<>>& changed() const { return changed_; }
  // Whether `value` can be set; else an error that names setting, value and range.
  static absl::Status Check(std::string_view name, uint64_t value) {
    std::string known;
    for (const Info& info : kInfos) {
      if (info.name == name) {
        if (value >= info.min && value <= info.max) return absl::OkStatus();
        return absl::InvalidArgumentError(absl::StrCat("setting ", ToAbsl(name), " ", value,
                                                       " is out of range: ", info.min, " to ",
                                                       info.max));
      }
      absl::StrAppend(&known, known.empty() ? "" : ", ", ToAbsl(info.name));
    }
    return absl::InvalidArgumentError(
        absl::StrCat("unknown setting ", Printable(name), "; valid settings: ", known));
  }
  // Requires: Check gave OK.
  void Set(std::string_view name, uint64_t value) { changed_[std::string(name)] = value; }
  void Clear() { changed_.clear(); }

 private:
  std::map<std::string, uint64_t, std::less<>> changed_;
};

}  // namespace kvd
