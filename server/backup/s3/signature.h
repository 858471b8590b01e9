// Payload hashes, and Signature Version 4 for a time other than that of the local clock. Pure.
#pragma once

#include <string>
#include <string_view>

#include "absl/time/time.h"
#include "server/backup/s3/credentials.h"
#include "server/backup/s3/endpoint.h"

namespace kvd::backup::s3 {

std::string Sha256Hex(std::string_view bytes);
// Empty if OpenSSL's configuration forbids MD5.
std::string Md5Base64(std::string_view bytes);

// Returns `headers` with host, x-amz-date and authorization. `path` and `query` are encoded.
// Requires: `headers` has x-amz-content-sha256.
//
// libcurl signs ordinary requests, but cannot correct for clock skew: given an x-amz-date header,
// version 7.88 sends it twice, which invalidates the signature.
Settings SignAt(absl::Time time, const Credentials& credentials, const Endpoint& endpoint,
                const std::string& method, const std::string& path, const std::string& query,
                Settings headers);

}  // namespace kvd::backup::s3
