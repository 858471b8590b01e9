#include "server/daemon/config/flags.h"

#include <algorithm>

#include "proto/cli/help_layout.h"
#include "proto/version/version.h"
#include "server/daemon/config/machine_limits.h"
#include "server/daemon/config/toml_file.h"

namespace kvd::server {
namespace {

constexpr const char* kDescription =
    "kvd: a sharded, strongly consistent key-value database.\n"
    "\n"
    "Without flags it starts a cluster of one store in ./kvd-data and serves on 127.0.0.1:7480.\n"
    "Three stores survive the loss of any one of them. A cluster is founded once, in one "
    "directory;\n"
    "from then on every store is started alike, with the addresses of all:\n"
    "\n"
    "  kvd --found --data-dir kvd-data-1\n"
    "  all=127.0.0.1:7480,127.0.0.1:7490,127.0.0.1:7500\n"
    "  kvd --listen 127.0.0.1:7480 --data-dir kvd-data-1 --join $all\n"
    "  kvd --listen 127.0.0.1:7490 --data-dir kvd-data-2 --join $all\n"
    "  kvd --listen 127.0.0.1:7500 --data-dir kvd-data-3 --join $all\n"
    "\n"
    "Talk to it with kvctl. `kvd demo` starts a temporary cluster with sample data.";

void AddClusterFlags(CLI::App& app, ServerOptions& o) {
  app.add_option("--data-dir", o.data_dir, "Directory for this store's data")
      ->capture_default_str();
  app.add_option("--listen", o.listen,
                 "HOST:PORT to serve gRPC on; [::]:PORT with --advertise: on every address")
      ->capture_default_str();
  app.add_option("--advertise", o.advertise,
                 "HOST:PORT that others reach this store at (default: as --listen)");
  app.add_option("--http-listen", o.http_listen,
                 "HOST:PORT for /metrics and /healthz, or none (default: the port after --listen)");
  app.add_option("--join", o.join, "HOST:PORT of any store of the cluster to join; may be repeated")
      ->delimiter(',');
  app.add_flag("--bootstrap", o.bootstrap,
               "Start a new cluster if --data-dir is empty; needed only when not on loopback");
  app.add_option(
         "--cluster-id", o.cluster_id,
         "Refuse to run in any other cluster (0: any); with --bootstrap or --found, the new "
         "cluster's id")
      ->capture_default_str();
  app.add_option("--election-timeout-ms", o.election_timeout_ms,
                 "Without a leader's sign for this long, elect")
      ->capture_default_str();
  app.add_option("--heartbeat-ms", o.heartbeat_ms, "Between a leader's signs of life")
      ->capture_default_str();
  app.add_option("--retention-s", o.retention_s,
                 "Seconds of history kept for snapshot reads and retries")
      ->capture_default_str();
  app.add_option("--read-mode", o.read_mode,
                 "How linearizable reads are confirmed: lease or read-index")
      ->capture_default_str();
}

void AddResourceFlags(CLI::App& app, ServerOptions& o) {
  app.add_option("--block-cache-mb", o.block_cache_mb,
                 "Memory for cached data, MiB; by default at most an eighth of its cgroup's limit")
      ->capture_default_str();
  app.add_option("--row-cache-mb", o.row_cache_mb,
                 "Memory for values that were read lately, MiB (0: none)")
      ->capture_default_str();
  app.add_option("--write-buffer-mb", o.write_buffer_mb,
                 "Memory for unflushed data, MiB; up to three of these")
      ->capture_default_str();
  app.add_option("--log-keep-mb", o.log_keep_mb, "Raft log kept for followers that lag, MiB")
      ->capture_default_str();
  app.add_option("--disk-low-water-mb", o.disk_low_water_mb,
                 "With less free disk no data is added, only read and deleted, MiB (0: 1024, at "
                 "most 5 % of the disk, but what the buffers need)")
      ->capture_default_str();
  app.add_option("--disk-reserve-mb", o.disk_reserve_mb,
                 "Disk kept in the file RESERVE for that time, MiB (0: 256, at most 2 % of the "
                 "disk, but what the buffers need)")
      ->capture_default_str();
  app.add_option("--disk-reads", o.disk_reads,
                 "Reads of data that is not in memory at a time: as many as the disk takes")
      ->capture_default_str();
  app.add_option("--cores", o.cores,
                 "Cores that this store may use: what it has decides how many groups there are and "
                 "who gets how much (0: all that its cgroup allows)")
      ->capture_default_str();
  app.add_option("--loops", o.loops,
                 "Threads that answer requests, each with some of the groups (0: one for every "
                 "four cores, 8 at most)")
      ->capture_default_str();
  app.add_option("--job-threads", o.job_threads,
                 "Attempts of jobs at a time, at idle priority (0: as many as cores)")
      ->capture_default_str();
  app.add_option("--job-floor-percent", o.job_floor_percent,
                 "Part of a core that an attempt gets however busy the store is, percent")
      ->capture_default_str();
  app.add_option("--job-target-ms", o.job_target_ms,
                 "While over one request in 100 takes longer, fewer attempts of jobs run")
      ->capture_default_str();
  app.add_option("--job-user", o.job_user,
                 "User that users' code runs as (default: nobody, if the store runs as root)");
  app.add_option("--native-worker", o.native_workers,
                 "NAME=PATH of a worker program that jobs may name; may be repeated");
  app.add_option("--pipe-program", o.pipe_programs,
                 "NAME=PATH of a program that jobs may run as --map pipe:NAME; may be repeated");
  app.add_option(
      "--label", o.labels,
      "NAME=VALUE, may be repeated: stores of one zone never get all replicas of a group "
      "where there are others");
}

void AddSecurityFlags(CLI::App& app, ServerOptions& o) {
  app.add_option("--tls-dir", o.tls_dir,
                 "Directory with ca.crt, tls.crt and tls.key (kvctl cert); read again each second");
  app.add_option(
      "--tls-mode", o.tls_mode,
      "require (default); to turn TLS on in a running cluster first accept, then prefer");
  app.add_flag("--tls-anonymous", o.tls_anonymous,
               "Clients need no certificate for /metrics, nor for data while users are off");
  app.add_flag("--insecure", o.insecure, "Listen beyond loopback without TLS");
  app.add_option("--invitation-file", o.invitation_file,
                 "File with the output of kvctl store invite, to join a cluster with TLS");
  app.add_flag("--join-by-certificate", o.join_by_certificate,
               "Let stores with a certificate join without an invitation; give it to all stores");
  app.add_option(
      "--encryption-key-file", o.encryption_key_file,
      "Encrypts the data: 64 hexadecimal digits; to rotate, the new key above the old one");
  app.add_option("--encryption-key-command", o.encryption_key_command,
                 "Shell command that prints the same")
      ->excludes("--encryption-key-file");
  app.add_option("--audit-log", o.audit_log,
                 "File for a line of JSON for each change and each refusal");
  app.add_option("--audit-log-mb", o.audit_log_mb,
                 "Size at which it is rotated, MiB; 9 old files are kept")
      ->capture_default_str();
  app.add_flag("--audit-reads", o.audit_reads, "Audit reads too");
}

void AddEtcdFlags(CLI::App& app, EtcdOptions& o) {
  app.add_option("--etcd-listen", o.listen,
                 "HOST:PORT to serve etcd's v3 API on, as gRPC and JSON");
  app.add_option("--etcd-advertise", o.advertise,
                 "URL of that port in etcd's member list (default: by --etcd-listen)");
  app.add_option("--etcd-compaction-mode", o.compaction_mode,
                 "How etcd's history is compacted by itself: periodic or revision")
      ->capture_default_str();
  app.add_option("--etcd-compaction-retention", o.compaction_retention,
                 "History that this keeps: hours or a time such as 30m; or revisions (0: all)")
      ->capture_default_str();
  app.add_option("--etcd-progress-ms", o.progress_ms,
                 "Between progress notifications of an idle watch")
      ->capture_default_str();
  app.add_option("--etcd-txn-ops-max", o.txn_operations_max,
                 "Operations in a transaction of etcd's API")
      ->capture_default_str();
  app.add_option("--etcd-request-bytes-max", o.request_bytes_max, "Size of a write of etcd's API")
      ->capture_default_str();
}

void AddLogFlags(CLI::App& app, Flags& flags) {
  app.add_option("--log-level", flags.log.level, "trace, debug, info, warn or error")
      ->check(CLI::IsMember({"trace", "debug", "info", "warn", "error"}))
      ->capture_default_str();
  app.add_option("--log-format", flags.log.format, "text or json")
      ->check(CLI::IsMember({"text", "json"}))
      ->capture_default_str();
  app.add_option("--log-file", flags.log.file,
                 "File for the log, opened anew at SIGHUP (default: standard error)");
  app.add_option("--log-file-mb", flags.log.file_mb,
                 "Size at which it is rotated, MiB; 4 old files are kept")
      ->check(CLI::Range(1, 1 << 20))
      ->capture_default_str();
  app.add_option("--slow-request-ms", flags.server.slow_request_ms,
                 "Log requests that take longer, 5 a second at most (0: none)")
      ->capture_default_str();
}

// A negative number would be taken for a very large one.
void RefuseNegative(CLI::App& app) {
  CLI::Validator check(
      [](const std::string& value) {
        return value.rfind('-', 0) == 0 ? value + ", must be 0 or more" : std::string();
      },
      "");
  for (CLI::Option* option : app.get_options()) {
    if (option->get_type_name() == "UINT") option->check(check);
  }
}

// Shrinks buffers whose flags were not given to a share of the cgroup's memory.
void FitMemory(const CLI::App& app, ServerOptions& o) {
  uint64_t limit_mb = OwnLimits().memory_bytes >> 20;
  auto fit = [&](const char* flag, uint64_t& mb, uint64_t share) {
    if (app.count(flag) == 0) mb = std::clamp<uint64_t>(limit_mb / share, 1, mb);
  };
  fit("--block-cache-mb", o.block_cache_mb, 8);
  fit("--log-keep-mb", o.log_keep_mb, 16);
  fit("--row-cache-mb", o.row_cache_mb, 64);
  fit("--write-buffer-mb", o.write_buffer_mb, 64);
}

}  // namespace

absl::StatusOr<Flags> ParseFlags(int argc, char** argv) {
  Flags flags;
  CLI::App app(kDescription, "kvd");
  HelpLayout::ApplyTo(app);
  app.set_version_flag("--version", "kvd " + VersionText());
  app.footer(
      "Exit codes: 0 stopped by a signal; 1 could not start; 2 wrong flags or certificates;\n70 "
      "the disk failed, and a new start may help; 78 no part of its cluster any more.");
  app.set_config("--config", "", "TOML file with any of these flags, without the dashes");
  app.config_formatter(std::make_shared<TomlFile>());
  app.allow_config_extras(CLI::config_extras_mode::error);
  AddClusterFlags(app, flags.server);
  AddResourceFlags(app, flags.server);
  AddSecurityFlags(app, flags.server);
  AddEtcdFlags(app, flags.server.etcd);
  AddLogFlags(app, flags);
  app.add_flag("--found", flags.found,
               "Make the empty --data-dir that of a new cluster's first store, and end")
      ->configurable(false);
  RefuseNegative(app);
  try {
    app.parse(argc, argv);
  } catch (const CLI::Success& e) {
    std::ostringstream text;
    app.exit(e, text);
    flags.text = text.str();
  } catch (const CLI::ParseError& e) {
    return absl::InvalidArgumentError(e.what());
  }
  FitMemory(app, flags.server);
  return flags;
}

}  // namespace kvd::server
