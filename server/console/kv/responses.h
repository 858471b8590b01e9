// Parts of the responses of /kv. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "server/console/kv/exchange.h"
#include "server/console/kv/preconditions.h"

namespace kvd::console {

// "NAME":"TEXT", or "NAME_base64":"..." unless the bytes are UTF-8.
std::string JsonBytesMember(const char* name, std::string_view bytes);
// "version":"DIGITS". A JSON number would lose digits in JavaScript.
std::string JsonVersionMember(uint64_t version);
service::HttpResponse JsonObjectResponse(const std::string& members);
// In the format of RFC 3339.
std::string ExpiryText(uint64_t timestamp);

KvFailure KeyNotFound(const std::string& key);
// Requires: the conditions do not hold for the key's `version`.
KvFailure PreconditionFailure(const Preconditions& conditions, uint64_t version);

}  // namespace kvd::console
