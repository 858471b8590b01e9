// Interprets the responses of S3, and the errors of STS and of credential agents. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "server/backup/s3/credentials.h"
#include "server/backup/s3/http_client.h"

namespace kvd::backup::s3 {

// The outcome of a request.
struct Outcome {
  absl::StatusCode status = absl::StatusCode::kOk;
  int http_status = 0;  // 0 unless the server reported an error.
  std::string code;     // S3's error code, if any.
  std::string message;  // May repeat credentials.

  static Outcome Of(absl::StatusCode status, std::string message);
  static Outcome Of(const absl::Status& status) {
    return Of(status.code(), std::string(status.message()));
  }
  bool ok() const { return status == absl::StatusCode::kOk; }
};

// The members of a JSON object; those that are not strings are empty.
Settings ReadJsonFields(const std::string& text);
// The error in a response whose status is not 2xx.
Outcome ReadError(const HttpResponse& response);
// A short line of UTF-8 without credentials.
std::string Describe(const Outcome& outcome, const Credentials& credentials);

// The following functions read 2xx responses, which may still contain an error. An incomplete
// response is UNAVAILABLE.

// Reduces the body to the requested range, which the server may have ignored.
Outcome ReadRange(uint64_t offset, uint64_t length, HttpResponse& response);

struct ListPage {
  std::vector<std::string> keys;  // Of objects and common prefixes, decoded.
  std::string next_token;         // Empty on the last page.
};
Outcome ReadListPage(const HttpResponse& response, ListPage& page);

Outcome ReadUploadId(const HttpResponse& response, std::string& upload_id);
Outcome ReadCompletion(const HttpResponse& response);
// The error of one key; a permanent one if there is any.
Outcome ReadDeletions(const HttpResponse& response);

}  // namespace kvd::backup::s3
