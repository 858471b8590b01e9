// Keys and parameters in the URLs of /kv. Pure.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"

namespace kvd::console {

bool IsKvPath(std::string_view path);
// The decoded key or prefix. Requires: IsKvPath(path).
absl::StatusOr<std::string> KeyOfPath(std::string_view path);
// The inverse of KeyOfPath.
std::string PathOfKey(std::string_view key);

// The parameters of a query, in which "+" is a space. The accessors define the valid names, and
// record errors for Finish.
class QueryParameters {
 public:
  explicit QueryParameters(const std::string& query);

  std::optional<std::string> Text(const std::string& name);
  // A name without a value is true. `advice` is appended to the error for an invalid value.
  bool Flag(const std::string& name, const char* advice = "");
  // Records an error, unless `status` is OK.
  void Check(const absl::Status& status) { status_.Update(status); }

  // The first error, or INVALID_ARGUMENT for a parameter that no accessor has asked for.
  absl::Status Finish() const;

 private:
  std::map<std::string, std::string> unused_;
  std::vector<std::string> known_;
  absl::Status status_;
};

}  // namespace kvd::console
