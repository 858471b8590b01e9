#include "server/daemon/served_keyspaces.h"

#include <spdlog/spdlog.h>

#include "absl/strings/str_cat.h"

namespace kvd::server {
namespace {

bool LeasesHaveOwners(const node::Node& node) {
  return node.identity().version >= kLeaseOwnerTokenClusterVersion;
}

}  // namespace

etcd::ViewPtr ServedKeyspaces::MakeView(const node::Node& node, const KeyspaceSpec& spec) {
  auto view = std::make_shared<etcd::KeyspaceView>();
  // Clients recognise another etcd by its cluster ID.
  view->cluster = ClusterId(node.options().cluster.value() ^ spec.id);
  view->store = node.options().store;
  view->spec = spec;
  view->prefix = EtcdPrefixOf(spec.name);
  view->leases_have_owners = LeasesHaveOwners(node);
  return view;
}

void ServedKeyspaces::Start() {
  Add(KeyspaceSpec());
  e_.node->on_routing = [this] { Update(); };
  controller_timeout_ = e_.routers[0]->loop()->After(std::chrono::seconds(3), [this] { Update(); });
}

void ServedKeyspaces::Stop() {
  e_.node->on_routing = nullptr;
  controller_timeout_.reset();
  for (auto& [name, served] : served_) served.duty->Stop();
  for (etcd::KeyspaceRouter* router : e_.routers) router->Stop();
}

// A store that starts without the controller serves the keyspaces of its own replicas.
ServedKeyspaces::Specs ServedKeyspaces::Wanted() const {
  Specs specs = {{kDefaultKeyspace, KeyspaceSpec()}};
  for (const auto& [name, known] : e_.node->routing().keyspaces()) specs[name] = known.spec;
  if (!e_.directory->complete) {
    for (const auto& [id, local] : e_.node->groups().all())
      specs.try_emplace(local.group->meta().etcd.spec.name, local.group->meta().etcd.spec);
  }
  std::erase_if(specs, [](const auto& entry) { return entry.second.deleted; });
  return specs;
}

void ServedKeyspaces::Update() {
  e_.directory->complete = e_.node->routing().version() != Timestamp();
  e_.directory->tokens.set_idle_time_max(e_.node->token_lifetime());
  Specs wanted = Wanted();
  for (auto it = served_.begin(); it != served_.end();) {
    auto& [name, served] = *it;
    auto spec = wanted.find(name);
    bool stays = spec != wanted.end() && spec->second.id == served.view->spec.id;
    if (served.port != 0 && (!stays || spec->second.PortFor(e_.listen.port) != served.port)) {
      e_.listener->RemoveKeyspacePort(name);
      served.port = 0;
    }
    if (stays) {
      served.view->spec = spec->second;
      ++it;
      continue;
    }
    e_.directory->views.erase(name);
    for (etcd::KeyspaceRouter* router : e_.routers) router->Remove(served.view);
    it = served_.erase(it);
  }
  for (const auto& [name, spec] : wanted) {
    if (!served_.contains(name)) Add(spec);
    Listen(&served_.at(name));
    served_.at(name).view->leases_have_owners = LeasesHaveOwners(*e_.node);
  }
}

void ServedKeyspaces::Add(const KeyspaceSpec& spec) {
  Served& served = served_[spec.name];
  served.view = e_.directory->views.try_emplace(spec.name, MakeView(*e_.node, spec)).first->second;
  served.duty = std::make_unique<etcd::KeyspaceDuty>(&e_.routers[0]->ApiOf(served.view).client(),
                                                     e_.store, e_.compaction);
  served.duty->Start();
}

// After a failure, each update tries again.
void ServedKeyspaces::Listen(Served* served) const {
  const KeyspaceSpec& spec = served->view->spec;
  uint32_t port = spec.PortFor(e_.listen.port);
  absl::Status status;
  if (port > UINT16_MAX) {
    status = absl::InvalidArgumentError("it is above 65535");
  } else if (port != served->port) {
    status = e_.listener->AddKeyspacePort(spec.name, static_cast<uint16_t>(port));
  }
  if (status.ok()) {
    served->port = port;
    return served->port_error.clear();
  }
  std::string error = absl::StrCat("cannot listen on port ", port, ": ", status.message());
  if (std::exchange(served->port_error, error) != error)
    spdlog::warn("etcd keyspace {} {}", spec.name, error);
}

void ServedKeyspaces::FillReport(internal::v1::KeyspacesReport* report) const {
  for (const auto& [name, served] : served_) {
    if (!served.port_error.empty()) (*report->mutable_port_errors())[name] = served.port_error;
  }
}

void ServedKeyspaces::Collect(service::Metrics* metrics) {
  for (const auto& [name, served] : served_) {
    const std::map<std::string, std::string> labels = {{"keyspace", name}};
    auto set = metrics->GaugeSetter(labels);
    etcd::KeyspaceView& view = *served.view;
    const auto& status = served.duty->status();
    set("kvd_etcd_has_leader", "1 if the keyspace has had a leader within the last 3 s",
        !e_.routers[0]->ApiOf(served.view).client().leaderless());
    set("kvd_etcd_revision", "Current revision of the keyspace", view.revision.load());
    set("kvd_etcd_compact_revision", "Revision of the keyspace's last compaction, or -1",
        status.compact_revision());
    set("kvd_etcd_size_bytes", "Size of the keyspace's keys and uncompacted history",
        status.charged_bytes());
    set("kvd_etcd_quota_bytes", "Quota of the keyspace, or 0", view.spec.quota_bytes);
    set("kvd_etcd_leases", "Leases in the keyspace", status.leases());
    metrics->SetTotal("kvd_etcd_calls_total", "Completed calls of etcd's API",
                      static_cast<double>(calls_[name] += view.calls.exchange(0)), labels);
    metrics->SetTotal("kvd_etcd_failed_calls_total", "Calls of etcd's API that returned an error",
                      static_cast<double>(failed_calls_[name] += view.failed_calls.exchange(0)),
                      labels);
  }
}

}  // namespace kvd::server
