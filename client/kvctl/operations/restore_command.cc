// restore.
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "client/backup/cluster_records.h"
#include "client/backup/restore.h"
#include "client/backup/source.h"
#include "client/kvctl/context.h"
#include "client/kvctl/format.h"
#include "client/kvctl/transfer_progress.h"
#include "proto/etcd_keyspace.h"
#include "proto/timestamp.h"

namespace kvd::kvctl {
namespace {

struct RestoreWords {
  std::string directory;
  std::optional<std::string> at, prefix;
  std::vector<std::string> range;
  bool replace = false;
  bool keys_only = false;
};

// A time means the end of its millisecond, or the backup that was made in it.
uint64_t ParseInstant(const std::string& text, const std::vector<backup::Link>& links) {
  uint64_t timestamp = 0;
  if (absl::SimpleAtoi(text, &timestamp) && timestamp != 0) return timestamp;
  absl::Time time;
  bool parsed = absl::ParseTime(absl::RFC3339_full, text, &time, nullptr) ||
                absl::ParseTime("%Y-%m-%d %H:%M:%E*S %Ez", text, &time, nullptr);
  auto millis = static_cast<uint64_t>(absl::ToUnixMillis(time));
  if (!parsed || millis >= MillisOf(kTimestampMax))
    throw Failure{absl::InvalidArgumentError(
        "--at " + text +
        " is neither a timestamp nor a time with its zone, like 2026-03-01T14:30:00Z")};
  for (const backup::Link& link : links) {
    if (MillisOf(Timestamp(link.timestamp)) == millis) return link.timestamp;
  }
  return TimestampFromMillis(millis + 1).value() - 1;
}

KeyRange RangeToRestore(const Context& context, const RestoreWords& words) {
  if (words.prefix == "")
    throw Failure{
        absl::InvalidArgumentError("--prefix is empty: leave it out to restore all keys")};
  std::string prefix = OrFail(context.Bytes(words.prefix.value_or("")));
  if (words.range.empty()) return {prefix, PrefixEnd(prefix)};
  KeyRange range{OrFail(context.Bytes(words.range[0])), OrFail(context.Bytes(words.range[1]))};
  if (range.Empty())
    throw Failure{absl::InvalidArgumentError("--range: the start must be below the end")};
  return range;
}

void RunRestore(Context& context, const RestoreWords& words) {
  backup::RestoreOptions options{.range = RangeToRestore(context, words), .replace = words.replace};
  auto links = OrFail(backup::ListLinks(words.directory));
  if (words.at) options.at = ParseInstant(*words.at, links);
  auto chain = OrFail(backup::ChainTo(links, options.at));
  const backup::Manifest& manifest = chain.back().manifest;
  if (!words.at) options.at = manifest.timestamp();
  client::AnyStore stores = context.stores();
  // The cluster that was backed up has newer users: one that was removed must not come back.
  bool other =
      OrFail(stores.Call(&v1::Cluster::Stub::Members, {})).cluster_id() != manifest.cluster_id();
  bool records = other && !words.keys_only && options.range == KeyRange();
  options.now = OrFail(backup::PinHistory(&stores, "restore", 0, 30));
  TransferProgress progress("restored", 0);
  uint64_t rows = 0;
  options.progress = [&](uint64_t so_far, uint64_t bytes) {
    if ((rows = so_far) % 256 == 0) progress.Show(rows, bytes);
  };
  backup::EtcdLeases etcd_leases(&stores, context.addresses.size());
  auto ended = backup::Restore(chain, options, OrFail(context.client()), &etcd_leases);
  progress.Clear();
  OrFail(ended.status());
  if (records) OrFail(backup::RestoreRecords(manifest, &stores));
  if (context.json()) {
    std::cout << "{" << JsonNumber("timestamp", options.at) << ", \"rows\": " << rows
              << ", \"expired\": " << *ended << "}\n";
  } else {
    std::cout << "restored " << (records ? "keys, users and settings" : "keys") << " as of "
              << backup::TimeOf(options.at) << " from " << rows << " rows; " << *ended
              << " have expired since\n";
  }
  if (records && manifest.access().enabled())
    std::cerr << "kvctl: the backup's cluster had users on; a restore does not turn them on: kvctl "
                 "auth enable\n";
  if (other && options.range.Overlaps(EtcdRange()) &&
      manifest.settings().contains(std::string(kEtcdKeyspaceSetting)))
    std::cerr << "kvctl: etcd's keys have new revisions, which may be lower than before: restart "
                 "the clients of etcd's API\n";
}

}  // namespace

void AddRestoreCommand(CLI::App& app, Context& context) {
  auto words = std::make_shared<RestoreWords>();
  CLI::App* command = app.add_subcommand("restore", "Write a backup into this cluster");
  command->add_option("directory", words->directory, "Of the backups")->required();
  command->add_option_function<std::string>(
      "--at", [words](const std::string& at) { words->at = at; },
      "Timestamp, or time like 2026-03-01T14:30:00Z (default: the newest backup)");
  auto* prefix = command->add_option_function<std::string>(
      "--prefix", [words](const std::string& text) { words->prefix = text; },
      "Only keys that begin with it");
  command
      ->add_option("--range", words->range, "START END: only these keys; an empty END: to the last")
      ->expected(2)
      ->excludes(prefix);
  command->add_flag("--replace", words->replace,
                    "First delete all keys that the cluster has there");
  command->add_flag("--keys-only", words->keys_only,
                    "No users and settings, which a whole restore into another cluster brings");
  command->callback([&context, words] { RunRestore(context, *words); });
}

}  // namespace kvd::kvctl
