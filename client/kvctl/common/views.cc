#include "client/kvctl/common/views.h"

#include <iostream>

#include "client/kvctl/text/sql_text.h"
#include "kvd/v1/jobs.grpc.pb.h"

namespace kvd::kvctl {

std::vector<View> ListViews(Context& context, const KeyRange& range) {
  // Rows can be read without the controller, so its outage must not hold a command for long.
  constexpr std::chrono::seconds kViewsTimeout(2);
  v1::ListViewsRequest request;
  request.mutable_range()->set_start(range.start);
  request.mutable_range()->set_end(range.end);
  client::AnyStore stores(context.answering(), kViewsTimeout, context.security());
  const auto response = stores.Call(&v1::Jobs::Stub::ListViews, request);
  if (response.ok()) return {response->views().begin(), response->views().end()};
  const absl::Status& status = response.status();
  // A controller of an earlier version takes the request for an empty one.
  if (!absl::IsUnimplemented(status) && !absl::IsInvalidArgument(status) &&
      !absl::IsPermissionDenied(status)) {
    std::cerr << "kvctl: note: the state of materialized views is unknown: "
              << EscapeControls(std::string(status.message())) << "\n";
  }
  return {};
}

void WarnOfStaleViews(const std::vector<View>& views) {
  for (const View& view : views) {
    if (!view.warning().empty())
      std::cerr << "kvctl: warning: " << EscapeControls(view.warning()) << "\n";
  }
}

}  // namespace kvd::kvctl
