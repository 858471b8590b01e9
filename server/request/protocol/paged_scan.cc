#include "server/request/protocol/paged_scan.h"

#include <utility>

#include "server/request/protocol/translate.h"

namespace kvd::service {

void ContinueBehind(const v1::ScanResponse& page, v1::ScanRequest* request) {
  request->clear_page_token();
  if (request->reverse()) {
    request->mutable_range()->set_end(page.resume_key());
  } else {
    request->mutable_range()->set_start(page.resume_key());
  }
}

void ScanPages(const ItemExecutor& execute, v1::ScanRequest request,
               std::function<void(const v1::ScanResponse&)> visit,
               std::function<void(const absl::Status&)> done) {
  RequestItem item;
  *item.mutable_scan() = request;
  execute(std::move(item), [execute, request = std::move(request), visit = std::move(visit),
                            done = std::move(done)](const ResponseItem& response) {
    if (absl::Status error = ErrorOf(response); !error.ok()) return done(error);
    const v1::ScanResponse& page = response.scan();
    visit(page);
    bool limited = request.limit() != 0;
    if (page.done() || (limited && page.count() >= request.limit())) return done(absl::OkStatus());
    v1::ScanRequest rest = request;
    if (limited) rest.set_limit(request.limit() - page.count());
    ContinueBehind(page, &rest);
    ScanPages(execute, std::move(rest), visit, done);
  });
}

}  // namespace kvd::service
