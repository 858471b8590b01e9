// top: the cluster at a glance.
#include <unistd.h>

#include <thread>

#include "client/kvctl/common/controller_calls.h"
#include "client/kvctl/text/cluster/clients_text.h"
#include "kvd/v1/jobs.grpc.pb.h"
#include "kvd/v1/monitor.grpc.pb.h"
#include "proto/foundation/units/duration.h"

namespace kvd::kvctl {

using Stub = ControllerStub;

namespace {
constexpr uint32_t kBusiest = 10;  // shards that are shown

// The stores report totals, so a rate needs two samples.
class ClientSampler {
 public:
  explicit ClientSampler(const Context& context) : stores_(context.stores()) {}

  // Empty if the store's release does not report clients.
  const v1::ListClientsResponse& Sample() {
    auto clients = stores_.Call(&v1::Monitor::Stub::ListClients, {});
    if (!absl::IsUnimplemented(clients.status())) last_ = OrFail(std::move(clients));
    sampled_at_ = std::chrono::steady_clock::now();
    return last_;
  }

  std::string Text() {
    if (last_.stores().empty()) {
      if (Sample().stores().empty()) return "";
      std::this_thread::sleep_for(std::chrono::milliseconds(500));
    }
    v1::ListClientsResponse before = last_;
    auto since = sampled_at_;
    Sample();
    v1::ListJobsRequest open;
    open.set_open(true);
    open.set_limit(1000);
    return OwnersText(
               before, last_, std::chrono::duration<double>(sampled_at_ - since).count(),
               stores_.Call(&v1::Jobs::Stub::ListJobs, open).value_or(v1::ListJobsResponse())) +
           "\n";
  }

 private:
  client::AnyStore stores_;
  v1::ListClientsResponse last_;
  std::chrono::steady_clock::time_point sampled_at_;
};

}  // namespace

// What the cluster is doing, again and again.
void AddTopCommand(CLI::App& app, Context& context) {
  auto times = std::make_shared<uint64_t>(0);
  auto every = std::make_shared<std::string>("2s");
  CLI::App* top =
      app.add_subcommand("top", "Show stores, groups, busy shards and users as they change");
  top->add_option("--every", *every, "Refresh interval, from 200ms to 1h")->capture_default_str();
  top->add_option("--times", *times, "Exit after this many refreshes (0: run until interrupted)");
  top->callback([&context, times, every] {
    absl::Duration interval = OrFail(units::ParseDuration(
        "--every", *every,
        {.min = absl::Milliseconds(200), .max = absl::Hours(1), .default_unit = absl::Seconds(1)}));
    // It keeps to the store that answers.
    client::ControllerClient client = ClientOf(context);
    ClientSampler clients(context);
    v1::QueryRequest busy;
    busy.set_busiest(kBusiest);
    for (uint64_t i = 0; *times == 0 || i < *times; ++i) {
      if (i > 0) std::this_thread::sleep_for(absl::ToChronoNanoseconds(interval));
      auto stores = OrFail(client.Call(&Stub::ListStores, v1::ListStoresRequest()));
      auto groups = OrFail(client.Call(&Stub::ListGroups, v1::ListGroupsRequest()));
      auto operations = OrFail(client.Call(&Stub::ListOperations, v1::ListOperationsRequest()));
      v1::QueryResponse busiest = OrFail(client.Call(&Stub::Query, busy));
      if (context.json()) {
        std::cout << "{\"stores\": " << ToJson(stores) << ", \"groups\": " << ToJson(groups)
                  << ", \"operations\": " << ToJson(operations)
                  << ", \"busiest\": " << ToJson(busiest)
                  << ", \"clients\": " << ToJson(clients.Sample()) << "}\n";
      } else {
        std::string owners = clients.Text();
        // Over what was shown before, if that was on a terminal.
        if (isatty(STDOUT_FILENO) != 0) std::cout << "\033[H\033[2J";
        std::cout << StoresText(stores) << "\n"
                  << GroupsText(groups) << "\n"
                  << BusyShardsText(busiest) << "\n"
                  << owners << OperationsText(operations);
      }
      std::cout.flush();
    }
  });
}

}  // namespace kvd::kvctl
