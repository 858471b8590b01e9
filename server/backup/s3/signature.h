// Payload hashes, and Signature Version 4 for the requests that libcurl cannot sign. Pure.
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

// Whether every supported version of libcurl signs such a request correctly:
// - 7.88 cannot correct for clock skew, because it sends a caller's x-amz-date header twice.
// - 8.14 signs "%2B" in a query as "%20". Continuation tokens often contain it.
// - 8.14 signs a path only after it has removed the segments "." and "..".
bool CanCurlSign(absl::Duration clock_offset, const std::string& path, const std::string& query);

// Returns `headers` with host, x-amz-date and authorization. `path` and `query` are encoded.
// Requires: `headers` has x-amz-content-sha256.
Settings SignAt(absl::Time time, const Credentials& credentials, const Endpoint& endpoint,
                const std::string& method, const std::string& path, const std::string& query,
                Settings headers, const char* service = "s3");

}  // namespace kvd::backup::s3
