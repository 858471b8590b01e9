#include "client/kvctl/text/cluster/clients_text.h"

#include <algorithm>
#include <cmath>
#include <map>
#include <set>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "client/kvctl/text/format.h"

namespace kvd::kvctl {
namespace {

std::string OwnerLabel(v1::ClientOwner::Kind kind, const std::string& name) {
  if (name.empty()) return "anonymous";
  return (kind == v1::ClientOwner::USER ? "user:" : "keyspace:") + name;
}

std::string MissingStoresText(const v1::ListClientsResponse& clients) {
  std::string text;
  for (const auto& store : clients.stores()) {
    if (!store.error().empty())
      absl::StrAppend(
          &text, "the clients of store ", store.store_id(), " are missing: ",
          store.error().starts_with("UNIMPLEMENTED") ? "it runs an older release" : store.error(),
          "\n");
  }
  return text;
}

struct OwnerRow {
  void Add(const v1::ClientOwner& owner, const v1::ClientUsage& before, bool counts_holdings) {
    // The totals of a store that has restarted are lower than before.
    auto since = [](uint64_t then, uint64_t now) { return now >= then ? now - then : now; };
    const v1::ClientUsage& usage = owner.usage();
    requests += since(before.requests(), usage.requests());
    received += since(before.received_bytes(), usage.received_bytes());
    sent += since(before.sent_bytes(), usage.sent_bytes());
    queued_us += since(before.queued_us(), usage.queued_us());
    rejected += since(before.rejected(), usage.rejected());
    waiting += owner.waiting();
    memory += owner.memory_bytes();
    disk += owner.disk_bytes();
    uint64_t open = 0, held_streams = 0, listed_streams = 0;
    for (const v1::ClientOwner::Holding& holding : owner.holdings()) {
      const std::string& kind = holding.kind();
      if (kind == "connections") open = holding.count();
      if (kind == "streams" || kind == "request-streams") held_streams += holding.count();
      if (kind == "watches") watches += holding.count();
      if (kind.ends_with("leases")) leases += holding.count();
      if (kind == "bulk-changes") changes += holding.count();
    }
    connections += counts_holdings ? open : owner.connection_count();
    for (const auto& method : usage.streams()) listed_streams += method.second;
    // A pipeline is listed only from its first request on.
    streams += std::max(held_streams, listed_streams);
  }

  std::vector<std::string> Cells(const std::string& label, double seconds) const {
    auto rate = [seconds](uint64_t n) { return std::llround(static_cast<double>(n) / seconds); };
    double queued_ms =
        static_cast<double>(queued_us) / 1e3 / std::max(1.0, static_cast<double>(requests));
    return {label,
            absl::StrCat(rate(requests)),
            HumanBytes(rate(received)),
            HumanBytes(rate(sent)),
            absl::StrCat(rate(rejected)),
            absl::StrFormat("%.1f", queued_ms),
            absl::StrCat(waiting),
            HumanBytes(memory),
            absl::StrCat(connections),
            absl::StrCat(streams),
            absl::StrCat(jobs),
            HumanBytes(disk),
            absl::StrCat(watches),
            absl::StrCat(leases),
            absl::StrCat(changes)};
  }

  // A request counts as 4 KiB, and an idle object as 1 KiB.
  uint64_t Load() const {
    return 4096 * (requests + waiting + streams + jobs) + received + sent +
           1024 * (connections + watches + leases + changes);
  }

  uint64_t requests = 0, received = 0, sent = 0, queued_us = 0, rejected = 0;
  uint64_t waiting = 0, memory = 0, connections = 0, streams = 0, jobs = 0, disk = 0;
  uint64_t watches = 0, leases = 0, changes = 0;
};

}  // namespace

std::string OwnersText(const v1::ListClientsResponse& before, const v1::ListClientsResponse& now,
                       double seconds, const v1::ListJobsResponse& jobs) {
  constexpr size_t kRowsMax = 10;
  std::map<uint64_t, std::map<std::string, v1::ClientUsage>> earlier;  // by store and owner
  for (const auto& store : before.stores()) {
    for (const v1::ClientOwner& owner : store.owners())
      earlier[store.store_id()][OwnerLabel(owner.kind(), owner.name())] = owner.usage();
  }
  std::map<std::string, OwnerRow> owners;
  for (const auto& store : now.stores()) {
    auto known = earlier.find(store.store_id());
    // A store of an earlier release lists only the connections that had a recent call.
    const bool counts_holdings = std::ranges::any_of(
        store.owners(), [](const v1::ClientOwner& owner) { return !owner.holdings().empty(); });
    for (const v1::ClientOwner& owner : store.owners()) {
      std::string label = OwnerLabel(owner.kind(), owner.name());
      owners[label].Add(owner, known != earlier.end() ? known->second[label] : owner.usage(),
                        counts_holdings);
    }
  }
  for (const v1::JobStatus& job : jobs.jobs())
    ++owners[OwnerLabel(v1::ClientOwner::USER, job.spec().submitter())].jobs;
  std::multimap<std::pair<uint64_t, uint64_t>, std::string, std::greater<>> by_load;
  for (const auto& [label, row] : owners) by_load.emplace(std::pair(row.Load(), row.disk), label);
  std::vector<std::vector<std::string>> rows = {
      {"OWNER", "REQUESTS/S", "IN/S", "OUT/S", "REJECTED/S", "QUEUE-MS", "WAITING", "MEMORY",
       "CONNECTIONS", "STREAMS", "JOBS", "DISK", "WATCHES", "LEASES", "BULK"}};
  for (const auto& [load, label] : by_load) {
    if (rows.size() <= kRowsMax) rows.push_back(owners[label].Cells(label, seconds));
  }
  return Table(rows) + MissingStoresText(now);
}

std::string ConnectionsText(const v1::ListClientsResponse& clients) {
  std::vector<std::vector<std::string>> rows = {
      {"STORE", "OWNER", "ADDRESS", "REQUESTS", "IN", "OUT", "REJECTED", "STREAMS"}};
  uint64_t omitted = 0;
  for (const auto& store : clients.stores()) {
    for (const v1::ClientOwner& owner : store.owners()) {
      omitted += owner.connection_count() - owner.connections().size();
      for (const auto& connection : owner.connections()) {
        const v1::ClientUsage& usage = connection.usage();
        std::set<std::string> streams;
        for (const auto& method : usage.streams())
          streams.insert(absl::StrCat(method.first, "=", method.second));
        rows.push_back({absl::StrCat(store.store_id()), OwnerLabel(owner.kind(), owner.name()),
                        connection.address(), absl::StrCat(usage.requests()),
                        HumanBytes(usage.received_bytes()), HumanBytes(usage.sent_bytes()),
                        absl::StrCat(usage.rejected()),
                        streams.empty() ? "-" : absl::StrJoin(streams, ",")});
      }
    }
  }
  return Table(rows) +
         (omitted == 0 ? ""
                       : absl::StrCat(omitted, " connections with fewer requests are omitted\n")) +
         MissingStoresText(clients);
}

}  // namespace kvd::kvctl
