#include "client/kvctl/cluster/drain_command.h"

#include <thread>

#include "absl/strings/str_cat.h"
#include "client/kvctl/common/controller_calls.h"
#include "client/kvctl/text/cluster/drain_progress.h"

namespace kvd::kvctl {
namespace {

using Clock = std::chrono::steady_clock;

constexpr auto kPollInterval = std::chrono::milliseconds(500);
// The controller looks at what to do about twice a second: if it has begun nothing for so long, it
// can't.
constexpr auto kIdleMax = std::chrono::seconds(15);

DrainProgress Look(Context& context, uint64_t store) {
  auto client = ClientOf(context);
  return ProgressOf(
      store, OrFail(client.Call(&ControllerStub::ListStores, v1::ListStoresRequest())),
      OrFail(client.Call(&ControllerStub::ListGroups, v1::ListGroupsRequest())),
      OrFail(client.Call(&ControllerStub::ListOperations, v1::ListOperationsRequest())));
}

}  // namespace

void AwaitDrained(Context& context, uint64_t store) {
  std::string shown;
  auto moving = Clock::now();
  while (true) {
    DrainProgress now = Look(context, store);
    if (!now.drains) {
      throw Failure{absl::AbortedError(
          absl::StrCat("store ", store, " is no longer draining: see kvctl store list --gone"))};
    }
    if (now.groups.empty()) {
      std::cout << (context.json() ? "{\"replicas\": 0}\n"
                                   : absl::StrCat("OK store ", store, " is empty\n"));
      return;
    }
    std::string text = ProgressText(store, now);
    if (now.under_way || text != shown) moving = Clock::now();
    if (!context.json() && text != shown) std::cout << text << std::endl;
    shown = text;
    if (Clock::now() - moving > kIdleMax)
      throw Failure{absl::FailedPreconditionError(StuckText(store, now))};
    std::this_thread::sleep_for(kPollInterval);
  }
}

}  // namespace kvd::kvctl
