#include "server/monitor/client_usage.h"

#include <algorithm>
#include <map>

namespace kvd::monitor {
namespace {

using admission::OwnerKind;
using Key = std::pair<v1::ClientOwner::Kind, std::string_view>;

constexpr Key kAnonymous{v1::ClientOwner::ANONYMOUS, ""};

// The name points into `holder`.
Key KeyOfHolder(std::string_view holder) {
  const std::string_view name = holder.substr(holder.find(':') + 1);
  if (holder.starts_with("user:")) return {v1::ClientOwner::USER, name};
  return holder.starts_with("keyspace:") ? Key(v1::ClientOwner::KEYSPACE, name) : kAnonymous;
}

void AddTotals(const admission::Usage& usage, v1::ClientUsage* sum) {
  sum->set_requests(sum->requests() + usage.requests);
  sum->set_received_bytes(sum->received_bytes() + usage.received_bytes);
  sum->set_sent_bytes(sum->sent_bytes() + usage.sent_bytes);
  sum->set_queued_us(sum->queued_us() + usage.queued / std::chrono::microseconds(1));
  sum->set_rejected(sum->rejected() + usage.rejected);
}

void AddConnection(const admission::Connection& connection, v1::ClientUsage* sum) {
  AddTotals(connection.usage, sum);
  for (const auto& [method, count] : connection.streams)
    (*sum->mutable_streams())[std::string(method)] += count;
}

// One owner over all loops. The calls of a connection can be on several of them.
struct OwnerSum {
  void Add(const admission::Owner& owner, size_t memory_bytes) {
    AddTotals(owner.past_usage, total.mutable_usage());
    total.set_running(total.running() + owner.running + owner.renewals);
    total.set_waiting(total.waiting() + owner.waiting + owner.memory.waiting.size() +
                      owner.memory.waiting_for_overdraft.size());
    total.set_memory_bytes(total.memory_bytes() + memory_bytes);
    for (const auto& [address, connection] : owner.connections) {
      AddConnection(*connection, total.mutable_usage());
      connections[address].push_back(connection.get());
    }
  }

  void Add(const Holding& holding) {
    auto& all = *total.mutable_holdings();
    const auto known = std::ranges::find(all, holding.kind, &v1::ClientOwner::Holding::kind);
    v1::ClientOwner::Holding* sum = known != all.end() ? &*known : all.Add();
    sum->set_kind(std::string(holding.kind));
    sum->set_count(sum->count() + holding.count);
    sum->set_limit(std::max(sum->limit(), holding.limit));
  }

  void ListConnections() {
    constexpr int kListedMax = 1000;
    auto& listed = *total.mutable_connections();
    for (const auto& [address, parts] : connections) {
      v1::ClientOwner::Connection* connection = listed.Add();
      connection->set_address(std::string(address));
      for (const admission::Connection* part : parts)
        AddConnection(*part, connection->mutable_usage());
    }
    std::sort(listed.pointer_begin(), listed.pointer_end(), [](const auto* a, const auto* b) {
      return a->usage().requests() > b->usage().requests();
    });
    if (listed.size() > kListedMax) listed.DeleteSubrange(kListedMax, listed.size() - kListedMax);
  }

  v1::ClientOwner total;
  std::map<std::string_view, std::vector<const admission::Connection*>> connections;
};

struct ClientMetric {
  const char* name;  // that of a counter ends in _total
  const char* help;
  uint64_t (*value)(const v1::ClientOwner&);
  double unit = 1;
};

uint64_t StreamsOf(const v1::ClientOwner& owner) {
  uint64_t streams = 0;
  for (const auto& method : owner.usage().streams()) streams += method.second;
  return streams;
}

constexpr ClientMetric kClientMetrics[] = {
    {"kvd_client_requests_total", "Requests that clients sent to this store",
     [](const v1::ClientOwner& o) { return o.usage().requests(); }},
    {"kvd_client_received_bytes_total", "Bytes of client requests",
     [](const v1::ClientOwner& o) { return o.usage().received_bytes(); }},
    {"kvd_client_sent_bytes_total", "Bytes of responses to clients",
     [](const v1::ClientOwner& o) { return o.usage().sent_bytes(); }},
    {"kvd_client_queued_seconds_total", "Time that requests waited for admission",
     [](const v1::ClientOwner& o) { return o.usage().queued_us(); }, 1e-6},
    {"kvd_client_rejected_total",
     "Requests refused as busy or for a limit, or dropped at their deadline",
     [](const v1::ClientOwner& o) { return o.usage().rejected(); }},
    {"kvd_client_waiting", "Calls and streams that wait for admission",
     [](const v1::ClientOwner& o) { return o.waiting(); }},
    {"kvd_client_memory_bytes", "Memory reserved for requests and responses",
     [](const v1::ClientOwner& o) { return o.memory_bytes(); }},
    {"kvd_client_streams", "Open streams", StreamsOf},
    {"kvd_client_disk_bytes", "Estimated disk space of the keys that the owner may write",
     [](const v1::ClientOwner& o) { return o.disk_bytes(); }},
};

}  // namespace

v1::ListClientsResponse::Store ClientUsage::List(bool connections) const {
  std::map<Key, OwnerSum> sums;
  for (admission::RequestQueue* queue : queues_) {
    AddTotals(queue->table().past_anonymous_usage(), sums[kAnonymous].total.mutable_usage());
    for (const auto& [name, owner] : queue->table().owners()) {
      if (owner->kind == OwnerKind::kForwarded) continue;
      Key key = kAnonymous;
      if (owner->kind == OwnerKind::kUser) key = {v1::ClientOwner::USER, owner->name};
      if (owner->kind == OwnerKind::kKeyspace) key = {v1::ClientOwner::KEYSPACE, owner->name};
      sums[key].Add(*owner, queue->MemoryOf(*owner));
    }
  }
  for (const auto& [owner, bytes] : storage_->bytes()) sums[owner].total.set_disk_bytes(bytes);
  const std::vector<Holding> holdings = holdings_();
  for (const Holding& holding : holdings) sums[KeyOfHolder(holding.holder)].Add(holding);
  const std::map<std::string, uint64_t> refusals = queues_.front()->holdings().refusals();
  for (const auto& [holder, count] : refusals)
    AddTotals({.rejected = count}, sums[KeyOfHolder(holder)].total.mutable_usage());
  v1::ListClientsResponse::Store store;
  for (auto& [key, sum] : sums) {
    sum.total.set_kind(key.first);
    sum.total.set_name(std::string(key.second));
    sum.total.set_connection_count(sum.connections.size());
    if (connections) sum.ListConnections();
    *store.add_owners() = std::move(sum.total);
  }
  return store;
}

std::set<std::string> ClientUsage::Select(const v1::DisconnectRequest& request) const {
  std::set<std::string> selected;
  for (const admission::RequestQueue* queue : queues_) {
    for (const auto& [name, owner] : queue->table().owners()) {
      if (owner->kind == OwnerKind::kForwarded) continue;
      bool all = (owner->kind == OwnerKind::kUser && owner->name == request.user()) ||
                 (owner->kind == OwnerKind::kKeyspace && owner->name == request.keyspace());
      for (const auto& [address, connection] : owner->connections) {
        std::string host = address.substr(0, address.rfind(':'));
        if (all || address == request.address() || host == request.address() ||
            host == "[" + request.address() + "]")
          selected.insert(address);
      }
    }
  }
  return selected;
}

std::string ClientUsage::LabelOf(const v1::ClientOwner& owner) {
  constexpr size_t kLabelsMax = 100;
  if (owner.kind() == v1::ClientOwner::ANONYMOUS) return "anonymous";
  std::string label =
      (owner.kind() == v1::ClientOwner::USER ? "user:" : "keyspace:") + owner.name();
  if (labels_.size() < kLabelsMax) labels_.insert(label);
  return labels_.contains(label) ? label : "other";
}

void ClientUsage::Collect(service::Metrics* metrics) {
  v1::ListClientsResponse::Store store = List(/*connections=*/false);
  for (const ClientMetric& metric : kClientMetrics) {
    std::map<std::string, double> values;
    for (const v1::ClientOwner& owner : store.owners())
      values[LabelOf(owner)] += static_cast<double>(metric.value(owner)) * metric.unit;
    auto set = std::string_view(metric.name).ends_with("_total") ? &service::Metrics::SetTotal
                                                                 : &service::Metrics::Set;
    for (const auto& [label, value] : values)
      (metrics->*set)(metric.name, metric.help, value, {{"owner", label}});
  }
  // By owner and kind: the count and the limit.
  std::map<std::pair<std::string, std::string>, std::pair<uint64_t, uint64_t>> held;
  for (const v1::ClientOwner& owner : store.owners()) {
    for (const v1::ClientOwner::Holding& holding : owner.holdings()) {
      auto& [count, limit] = held[{LabelOf(owner), holding.kind()}];
      count += holding.count();
      limit = std::max(limit, holding.limit());
    }
  }
  for (const auto& [key, values] : held) {
    auto set = metrics->GaugeSetter({{"owner", key.first}, {"kind", key.second}});
    set("kvd_client_held", "Connections, watches, leases and other objects of an owner",
        values.first);
    set("kvd_client_held_limit", "The owner's share of such objects", values.second);
  }
}

void ClientUsage::CollectJobs(const jobs::State& jobs, service::Metrics* metrics) {
  std::map<std::string, double> counts = {{"anonymous", 0}};
  for (const auto& [id, entry] : jobs.jobs()) {
    if (IsOver(entry.job.state)) continue;
    v1::ClientOwner owner;
    owner.set_name(NameOfOwner(entry.spec->submitter));
    if (owner.name().empty()) owner.set_kind(v1::ClientOwner::ANONYMOUS);
    ++counts[LabelOf(owner)];
  }
  for (const auto& [label, count] : counts)
    metrics->Set("kvd_client_jobs", "Unfinished jobs; only on the controller's leader", count,
                 {{"owner", label}});
}

}  // namespace kvd::monitor
