// lease grant, lease keep, lease revoke, lease list, lease show.
#include <map>
#include <thread>

#include "absl/strings/str_cat.h"
#include "client/kvctl/common/dry_run.h"
#include "client/kvctl/kv/kv_commands.h"
#include "client/kvctl/text/format.h"
#include "client/lib/connection/any_store.h"
#include "client/tools/backup/orphaned_keys.h"
#include "kvd/v1/kv.grpc.pb.h"

namespace kvd::kvctl {
namespace {

using std::chrono::milliseconds;

std::string JsonOf(const LeaseInfo& lease, bool keys, const std::string& owner = "") {
  std::string out =
      absl::StrCat("{", JsonNumber("id", lease.id), ", \"ttl_ms\": ", lease.ttl.count(),
                   ", \"left_ms\": ", lease.left.count());
  if (!owner.empty()) absl::StrAppend(&out, ", ", JsonBytes("owner", owner));
  if (keys) absl::StrAppend(&out, ", \"keys\": [");
  for (size_t i = 0; i < lease.keys.size(); ++i)
    absl::StrAppend(&out, i == 0 ? "" : ", ", "{", JsonBytes("key", lease.keys[i]), "}");
  return out + (keys ? "]}" : "}");
}

LeaseInfo Find(const Context& context, Client* client, uint64_t id) {
  LeaseInfo lease = OrFail(client->Leases(id)).at(0);
  if (lease.ttl.count() == 0)
    throw Failure{absl::NotFoundError(
                      absl::StrCat("lease ", id, " has expired, was revoked, or never existed")),
                  context.json() ? 0 : kNothing};
  return lease;
}

// The client library does not show the owners.
v1::LeaseResponse ListWithOwners(const Context& context) {
  return OrFail(client::AnyStore(context.answering(), context.timeout(), context.security())
                    .Call(&v1::Kv::Stub::Lease, v1::LeaseRequest()));
}

void RevokeAllOf(Context& context, const std::string& owner, bool dry_run) {
  if (owner.empty()) throw Failure{absl::InvalidArgumentError("--owner needs the name of a user")};
  Client* client = OrFail(context.client());
  const v1::LeaseResponse listed = ListWithOwners(context);
  uint64_t count = 0;
  for (const v1::LeaseResponse::Lease& lease : listed.leases()) {
    if (lease.owner() != owner) continue;
    ++count;
    const absl::Status revoked = dry_run ? absl::OkStatus() : client->Revoke(lease.lease_id());
    if (!absl::IsNotFound(revoked)) OrFail(revoked);
  }
  if (dry_run) return ShowDryRun(context, {{"revoked", count}});
  std::cout << (context.json() ? absl::StrCat("{\"revoked\": ", count, "}\n")
                               : absl::StrCat("OK ", count, " revoked\n"));
}

void AddGrant(CLI::App* group, Context& context) {
  auto ttl_ms = std::make_shared<uint64_t>(60'000);
  CLI::App* command = group->add_subcommand("grant", "Create a lease, and print its id");
  command->add_option("--ttl-ms", *ttl_ms, "The lease expires after this long without a keep-alive")
      ->capture_default_str();
  command->callback([&context, ttl_ms] {
    LeaseOptions options;
    options.ttl = milliseconds(*ttl_ms);
    options.keep = false;
    auto lease = OrFail(OrFail(context.client())->Grant(options));
    if (context.json()) {
      std::cout << "{" << JsonNumber("id", lease->id()) << "}\n";
    } else {
      std::cout << lease->id() << "\n";
    }
  });
}

void AddKeep(CLI::App* group, Context& context) {
  auto id = std::make_shared<uint64_t>();
  CLI::App* command = group->add_subcommand("keep", "Keep a lease alive, until interrupted");
  command->alias("keep-alive");
  command->add_option("id", *id, "Lease id")->required();
  command->callback([&context, id] {
    Client* client = OrFail(context.client());
    LeaseOptions options;
    options.id = *id;
    options.ttl = Find(context, client, *id).ttl;
    auto lease = OrFail(client->Grant(options));
    while (lease->Holds()) std::this_thread::sleep_for(milliseconds(100));
    throw Failure{absl::NotFoundError(absl::StrCat("lease ", *id, " has expired or was revoked"))};
  });
}

void AddRevoke(CLI::App* group, Context& context) {
  auto id = std::make_shared<uint64_t>();
  CLI::App* command = group->add_subcommand("revoke", "Revoke a lease, and delete its keys");
  auto* one = command->add_option("id", *id, "Lease id");
  auto* owner = command->add_option("--owner")
                    ->description("Revoke all leases of this user, also of a removed one")
                    ->type_name("TEXT")
                    ->excludes(one);
  auto* dry_run =
      command->add_flag("--dry-run")->description("Count the keys, up to 1,000; change nothing");
  command->callback([&context, id, one, owner, dry_run] {
    if (*owner) return RevokeAllOf(context, owner->as<std::string>(), dry_run->count() != 0);
    if (!*one) throw Failure{absl::InvalidArgumentError("name a lease id, or --owner")};
    if (*dry_run) {
      if (*id == 0) throw Failure{absl::InvalidArgumentError("0 is not a valid lease id")};
      std::vector<LeaseInfo> shown = OrFail(OrFail(context.client())->Leases(*id));
      if (shown.empty() || shown[0].ttl.count() == 0)
        throw Failure{absl::NotFoundError(absl::StrCat("there is no lease ", *id))};
      return ShowDryRun(context, {{"deleted", shown[0].keys.size()}});
    }
    OrFail(OrFail(context.client())->Revoke(*id));
  });
}

void AddList(CLI::App* group, Context& context) {
  CLI::App* command = group->add_subcommand("list", "Show all leases");
  command->callback([&context] {
    std::vector<LeaseInfo> leases = OrFail(OrFail(context.client())->Leases());
    std::map<uint64_t, std::string> owners;
    if (!leases.empty()) {
      const v1::LeaseResponse listed = ListWithOwners(context);
      for (const auto& lease : listed.leases()) owners[lease.lease_id()] = lease.owner();
    }
    std::vector<std::vector<std::string>> rows = {{"LEASE", "TTL MS", "LEFT MS", "OWNER"}};
    for (const LeaseInfo& lease : leases) {
      const std::string& owner = owners[lease.id];
      if (context.json()) std::cout << JsonOf(lease, /*keys=*/false, owner) << "\n";
      rows.push_back({std::to_string(lease.id), std::to_string(lease.ttl.count()),
                      std::to_string(lease.left.count()), owner.empty() ? "-" : Escape(owner)});
    }
    if (!context.json()) std::cout << Table(rows);
  });
}

void AddShow(CLI::App* group, Context& context) {
  auto id = std::make_shared<uint64_t>();
  CLI::App* command = group->add_subcommand("show", "Show a lease and its keys");
  command->add_option("id", *id, "Lease id")->required();
  command->callback([&context, id] {
    LeaseInfo lease = Find(context, OrFail(context.client()), *id);
    constexpr size_t kShownKeysMax = 1000;
    if (lease.keys.size() >= kShownKeysMax)
      std::cerr << "kvctl: only the first " << kShownKeysMax << " keys of a lease are shown\n";
    if (context.json()) {
      std::cout << JsonOf(lease, /*keys=*/true) << "\n";
      return;
    }
    std::cout << "expires in " << lease.left.count() << " ms of " << lease.ttl.count() << "\n";
    for (const std::string& key : lease.keys) std::cout << Escape(key) << "\n";
  });
}

void AddSweep(CLI::App* group, Context& context) {
  auto dry_run = std::make_shared<bool>(false);
  CLI::App* command = group->add_subcommand(
      "sweep", "After a recovery: delete and list the keys whose lease was lost; scans all keys");
  command->add_flag("--dry-run", *dry_run, "Only list the keys");
  command->callback([&context, dry_run] {
    client::AnyStore stores = context.stores();
    backup::OrphanedKeys keys = OrFail(backup::FindOrphanedKeys(&stores));
    if (!*dry_run) OrFail(backup::DeleteOrphanedKeys(OrFail(context.client()), &keys));
    for (const auto& [key, version] : keys)
      std::cout << (context.json() ? "{" + JsonBytes("key", key) + "}" : Escape(key)) << "\n";
    std::cerr << "kvctl: keys without their lease: " << keys.size()
              << (*dry_run ? " found\n" : " deleted\n");
  });
}

}  // namespace

void AddLeaseCommands(CLI::App& app, Context& context) {
  CLI::App* group =
      app.add_subcommand("lease", "Manage leases, whose keys are deleted when they expire");
  group->require_subcommand(1);
  group->footer(
      "Example:\n  lease=$(kvctl lease grant --ttl-ms 10000)\n"
      "  kvctl put workers/17 10.0.0.7:8080 --lease $lease\n"
      "  kvctl lease keep $lease\n"
      "The key exists while the last command runs, and for at most ten seconds afterwards.");
  AddGrant(group, context);
  AddKeep(group, context);
  AddRevoke(group, context);
  AddList(group, context);
  AddShow(group, context);
  AddSweep(group, context);
}

}  // namespace kvd::kvctl
