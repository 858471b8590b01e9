#include "client/lib/connection/address.h"

#include "absl/strings/str_cat.h"
#include "proto/foundation/names/host_port.h"

namespace kvd::client {

absl::Status CheckAddresses(const std::vector<std::string>& addresses) {
  if (addresses.empty()) return absl::InvalidArgumentError("addresses: none given");
  for (const std::string& address : addresses) {
    auto parsed = ParseHostPort(address);
    if (!parsed.ok()) {
      return absl::InvalidArgumentError(
          absl::StrCat("address ", std::string(parsed.status().message())));
    }
  }
  return absl::OkStatus();
}

}  // namespace kvd::client
