// client list, client disconnect.
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/kvctl/common/controller_calls.h"
#include "client/kvctl/text/cluster/clients_text.h"
#include "client/kvctl/text/message_json.h"
#include "kvd/v1/monitor.grpc.pb.h"

namespace kvd::kvctl {
namespace {

v1::DisconnectRequest DisconnectRequestOf(const std::string& target) {
  v1::DisconnectRequest request;
  std::string name = target.substr(target.find(':') + 1);
  if (target.starts_with("user:")) {
    request.set_user(name);
  } else if (target.starts_with("keyspace:")) {
    request.set_keyspace(name);
  } else {
    request.set_address(target);
  }
  return request;
}

void DisconnectClient(const Context& context, const std::string& target) {
  auto done = OrFail(context.stores().Call(&v1::Monitor::Stub::Disconnect,
                                           DisconnectRequestOf(target), {.repeatable = false}));
  std::cout << (context.json() ? ToPlainJson(done)
                               : absl::StrCat("connections closed: ", done.connections()))
            << "\n";
  if (!done.failed_stores().empty()) {
    throw Failure{absl::UnavailableError(
        "these stores did not respond or run an older release, and may still have connections: " +
        absl::StrJoin(done.failed_stores(), ", "))};
  }
  if (done.connections() != 0) return;
  throw Failure{absl::NotFoundError(absl::StrCat(
                    "no open connection matches '", target,
                    "'; give user:NAME, keyspace:NAME, IP or IP:PORT, as kvctl client list shows "
                    "them. That list includes recently closed connections")),
                kNothing};
}

}  // namespace

void AddClientCommands(CLI::App& app, Context& context) {
  CLI::App* group = app.add_subcommand("client", "List and close the connections of clients");
  group->require_subcommand(1);
  group->add_subcommand("list", "List the connections that had a call within the last minute")
      ->callback([&context] {
        v1::ListClientsRequest request;
        request.set_connections(true);
        auto clients = OrFail(context.stores().Call(&v1::Monitor::Stub::ListClients, request));
        std::cout << (context.json() ? ToPlainJson(clients) + "\n" : ConnectionsText(clients));
      });
  auto target = std::make_shared<std::string>();
  CLI::App* disconnect = group->add_subcommand(
      "disconnect", "Close connections at all stores; the clients can connect again");
  disconnect->add_option("client", *target, "user:NAME, keyspace:NAME, IP or IP:PORT")->required();
  disconnect->callback([&context, target] { DisconnectClient(context, *target); });
}

}  // namespace kvd::kvctl
