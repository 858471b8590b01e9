#include "client/kvctl/auth/access_change.h"

#include <iostream>

#include "absl/strings/str_join.h"
#include "client/kvctl/text/message_json.h"
#include "client/tools/admin/access_support.h"
#include "proto/types/error.h"

namespace kvd::kvctl {

void ChangeAccess(const Context& context, const v1::ChangeAccessRequest& change) {
  bool repeatable = change.has_enable() || change.has_grant() || change.has_invite_seconds() ||
                    change.has_set_quota();
  client::AnyStore stores = context.stores();
  OrFail(client::CheckStoreSupports(change, &stores));
  const client::CallOptions options{repeatable, std::chrono::seconds(8)};
  const auto deadline = stores.Deadline();
  auto response = stores.Call(&v1::Access::Stub::ChangeAccess, change, options);
  // A change of the controller's leader, as in a growing cluster, hides the outcome.
  if (repeatable && IsOutcomeUnknown(response.status()) &&
      std::chrono::steady_clock::now() < deadline) {
    auto repeated = stores.Call(&v1::Access::Stub::ChangeAccess, change, options);
    if (repeated.ok()) response = std::move(repeated);
  }
  PrintAccessChange(context, OrFail(std::move(response)));
}

void PrintAccessChange(const Context& context, const v1::ChangeAccessResponse& response) {
  const std::string& token = response.invitation();
  std::cout << (context.json() ? ToPlainJson(response) : token.empty() ? "OK" : token) << "\n";
  if (response.stores_behind().empty() || !token.empty()) return;
  std::cerr << "kvctl: not yet in effect on these stores, which are down or unreachable: "
            << absl::StrJoin(response.stores_behind(), ", ") << "\n";
}

}  // namespace kvd::kvctl
