// The name by which a query asks a FieldReader for the column at a position, as in $2.
#pragma once

#include <string>
#include <string_view>

namespace kvd::mapreduce {

// Precedes the number. A number alone means the column of that name, if there is one.
inline constexpr char kPositionMark[] = "@$";

inline std::string WithoutPositionMark(const std::string& name) {
  return name.starts_with(kPositionMark) ? name.substr(std::string_view(kPositionMark).size())
                                         : name;
}

}  // namespace kvd::mapreduce
