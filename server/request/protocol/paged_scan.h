// Scans that the store itself makes: one request for each page, each at its own timestamp unless
// the scan has one. ScanReader reads all pages of a client's scan at one timestamp.
#pragma once

#include <functional>

#include "absl/status/status.h"
#include "proto/items/items.h"

namespace kvd::service {

// Executes a request, and calls back with its response.
using ItemExecutor = std::function<void(RequestItem, std::function<void(ResponseItem)>)>;

// Narrows the request's range to the part that follows the page.
void ContinueBehind(const v1::ScanResponse& page, v1::ScanRequest* request);

// Calls `visit` for each page until the range or the request's limit is exhausted, or a request
// fails, and then calls `done`. A page may have no rows. The scan ends silently if `execute` drops
// a callback.
void ScanPages(const ItemExecutor& execute, v1::ScanRequest request,
               std::function<void(const v1::ScanResponse&)> visit,
               std::function<void(const absl::Status&)> done);

}  // namespace kvd::service
