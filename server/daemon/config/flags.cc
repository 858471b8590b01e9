#include "server/daemon/config/flags.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/strip.h"
#include "proto/foundation/cli/help_layout.h"
#include "proto/foundation/units/integer.h"
#include "proto/foundation/version/version.h"
#include "server/daemon/config/machine_limits.h"
#include "server/daemon/config/toml_file.h"

namespace kvd::server {
namespace {

constexpr const char* kDescription =
    "kvd: a sharded, strongly consistent key-value database.\n\n"
    "Without flags it starts a cluster of one store in ./kvd-data and serves on 127.0.0.1:7480.\n"
    "A cluster of three stores survives the loss of any one. Initialise it once, in one "
    "directory,\n"
    "then start every store with the addresses of all stores:\n\n"
    "  kvd --init --data-dir kvd-data-1\n"
    "  all=127.0.0.1:7480,127.0.0.1:7490,127.0.0.1:7500\n"
    "  kvd --listen 127.0.0.1:7480 --data-dir kvd-data-1 --join $all\n"
    "  kvd --listen 127.0.0.1:7490 --data-dir kvd-data-2 --join $all\n"
    "  kvd --listen 127.0.0.1:7500 --data-dir kvd-data-3 --join $all\n\n"
    "The command-line client is kvctl. `kvd demo` starts a temporary cluster with sample data.";

void AddClusterFlags(CLI::App& app, ServerOptions& o) {
  app.add_option("--data-dir", o.data_dir, "Directory for this store's data")
      ->capture_default_str();
  app.add_option(
         "--listen", o.listen,
         "HOST:PORT to serve gRPC on; [::]:PORT listens on all addresses and needs --advertise")
      ->capture_default_str();
  app.add_option(
      "--advertise", o.advertise,
      "HOST:PORT at which clients and other stores reach this store (default: --listen)");
  app.add_option("--http-listen", o.http_listen,
                 "HOST:PORT for the web console, /metrics and /healthz, or none (default: the port "
                 "after --listen)");
  app.add_option("--console", o.console, "The web console and the HTTP API: on, read-only or off")
      ->capture_default_str();
  app.add_option("--join", o.join, "HOST:PORT of any store of the cluster to join; may be repeated")
      ->delimiter(',');
  app.add_flag("--bootstrap", o.bootstrap,
               "Start a new cluster if --data-dir is empty; implied on loopback. Unlike --init, it "
               "continues to serve");
  app.add_option("--cluster-id", o.cluster_id,
                 "Refuse to run in a cluster with another ID (0: any); with --bootstrap or --init, "
                 "the ID of the new cluster")
      ->capture_default_str();
  app.add_option("--election-timeout-ms", o.election_timeout_ms,
                 "Start an election after this long without a heartbeat")
      ->capture_default_str();
  app.add_option("--heartbeat-ms", o.heartbeat_ms, "Interval between a leader's heartbeats")
      ->capture_default_str();
  app.add_option("--retention-s", o.retention_s,
                 "Seconds of history kept for snapshot reads and retries, unless the setting "
                 "history-retention-s is set")
      ->capture_default_str();
  app.add_option("--read-mode", o.read_mode,
                 "How linearizable reads are confirmed: lease or read-index")
      ->capture_default_str();
}

void AddResourceFlags(CLI::App& app, ServerOptions& o) {
  app.add_option("--memory-mb", o.memory_mb,
                 "Memory limit of the store, MiB, at least 256; bounds requests, and determines "
                 "the default sizes of "
                 "all caches and buffers");
  app.add_option(
         "--block-cache-mb", o.block_cache_mb,
         "Size of the block cache, MiB; by default at most an eighth of the cgroup's memory limit")
      ->capture_default_str();
  app.add_option("--row-cache-mb", o.row_cache_mb,
                 "Size of the cache of recently used values, MiB (0: disabled)")
      ->capture_default_str();
  app.add_option("--write-buffer-mb", o.write_buffer_mb,
                 "Size of a write buffer, MiB; up to three are in memory")
      ->capture_default_str();
  app.add_option("--background-rate-mb", o.background_rate_mb,
                 "MiB per second for snapshots, backups and shard moves together, while the store "
                 "serves requests (0: 12 for each core, at least 48)")
      ->capture_default_str();
  app.add_option("--log-keep-mb", o.log_keep_mb,
                 "Raft log that each group retains for an absent replica, MiB (0: the size of the "
                 "group, at least 1024)")
      ->capture_default_str();
  app.add_option("--disk-low-water-mb", o.disk_low_water_mb,
                 "Below this much free disk space, only reads and deletes are served, MiB (0: "
                 "1024, at most 5 % of the disk, at least what the write buffers need)")
      ->capture_default_str();
  app.add_option("--disk-reserve-mb", o.disk_reserve_mb,
                 "Disk space reserved in the file RESERVE for when space runs low, MiB (0: 256, at "
                 "most 2 % of the disk, at least what the write buffers need)")
      ->capture_default_str();
  app.add_option("--disk-reads", o.disk_reads,
                 "Maximum number of concurrent disk reads; set it to what the disk supports")
      ->capture_default_str();
  app.add_option("--cores", o.cores,
                 "CPU cores that this store may use; determines the number of groups and the "
                 "store's share of the load (0: all that its cgroup allows)")
      ->capture_default_str();
  app.add_option("--loops", o.loops,
                 "Number of event loop threads, each serving some of the groups (0: one for every "
                 "four cores, at most 8)")
      ->capture_default_str();
  app.add_option("--job-threads", o.job_threads,
                 "Maximum number of job task attempts that compute at once (0: one per core)")
      ->capture_default_str();
  app.add_option("--job-floor-percent", o.job_floor_percent,
                 "Minimum share of a core for a task attempt when the store is busy, percent")
      ->capture_default_str();
  app.add_option(
         "--job-target-ms", o.job_target_ms,
         "Target for the 99th percentile of request latency; above it, fewer task attempts run")
      ->capture_default_str();
  app.add_option("--job-user", o.job_user,
                 "OS user that runs the code of jobs (default: nobody, if the store runs as root)");
  app.add_option("--native-worker", o.native_workers,
                 "NAME=PATH of a worker program that jobs may use; may be repeated");
  app.add_option("--pipe-program", o.pipe_programs,
                 "NAME=PATH of a program that jobs may run as pipe:NAME; may be repeated. The name "
                 "python3 also enables Python jobs");
  app.add_option("--label", o.labels,
                 "NAME=VALUE of a store label; may be repeated. A group's replicas are spread "
                 "by the labels zone and host");
}

void AddBackupFlags(CLI::App& app, ServerOptions& o) {
  app.add_option("--backup-target", o.backup_targets,
                 "Allow backups to this URL and below it: file:///SHARED/FOLDER, or "
                 "s3://BUCKET[/PREFIX][?endpoint=URL&region=NAME]; may be repeated");
  app.add_option("--backup-key-file", o.backup_key_file,
                 "Encrypt backups with the key in this file (64 hexadecimal digits), the same on "
                 "all stores; further lines hold older keys");
  app.add_option("--backup-key-command", o.backup_key_command,
                 "Shell command that prints the keys, in the format of --backup-key-file")
      ->excludes("--backup-key-file");
}

void AddSecurityFlags(CLI::App& app, ServerOptions& o) {
  app.add_option("--tls-dir", o.tls_dir,
                 "Directory with ca.crt, tls.crt and tls.key (kvctl cert); reloaded every second");
  app.add_option("--tls-mode", o.tls_mode,
                 "require (default), accept or prefer; to enable TLS in a running cluster, use "
                 "accept, then prefer, then require");
  app.add_flag("--tls-anonymous", o.tls_anonymous,
               "Allow clients without a certificate to read /metrics, and to access data while "
               "authentication is disabled");
  app.add_flag("--insecure", o.insecure, "Allow listening on a non-loopback address without TLS");
  app.add_option(
      "--join-token-file,--invitation-file", o.invitation_file,
      "File with a join token from kvctl store join-token, to join a cluster that uses TLS");
  app.add_flag("--join-by-certificate", o.join_by_certificate,
               "Let stores with a certificate join without a join token; set it on all stores");
  app.add_option("--encryption-key-file", o.encryption_key_file,
                 "Encrypt the data with the key in this file (64 hexadecimal digits); to rotate, "
                 "put the new key above the old one");
  app.add_option("--encryption-key-command", o.encryption_key_command,
                 "Shell command that prints the keys, in the format of --encryption-key-file")
      ->excludes("--encryption-key-file");
  app.add_option("--audit-log", o.audit_log,
                 "Audit log file: one line of JSON for each change and each denied request");
  app.add_option("--audit-log-mb", o.audit_log_mb,
                 "Size at which the audit log is rotated, MiB; 9 old files are kept")
      ->capture_default_str();
  app.add_flag("--audit-reads", o.audit_reads, "Audit reads too");
}

void AddEtcdFlags(CLI::App& app, EtcdOptions& o) {
  app.add_option("--etcd-listen", o.listen,
                 "HOST:PORT to serve etcd's v3 API on, as gRPC and JSON");
  app.add_option("--etcd-advertise", o.advertise,
                 "URL of that port in etcd's member list (default: derived from --etcd-listen)");
  app.add_option("--etcd-compaction-mode", o.compaction_mode,
                 "Mode of automatic compaction of etcd's history: periodic or revision")
      ->capture_default_str();
  app.add_option("--etcd-compaction-retention", o.compaction_retention,
                 "History that automatic compaction retains: hours or a duration such as 30m or 1d "
                 "(periodic), or a number of revisions (revision); 0: all")
      ->capture_default_str();
  app.add_option("--etcd-progress-ms", o.progress_ms,
                 "Interval between progress notifications of an idle watch")
      ->capture_default_str();
  app.add_option("--etcd-txn-ops-max", o.txn_operations_max,
                 "Maximum number of operations in an etcd transaction")
      ->capture_default_str();
  app.add_option("--etcd-request-bytes-max", o.request_bytes_max,
                 "Maximum size of an etcd write request, bytes")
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
                 "Log file, reopened on SIGHUP (default: standard error)");
  app.add_option("--log-file-mb", flags.log.file_mb,
                 "Size at which the log file is rotated, MiB; 4 old files are kept")
      ->check(CLI::Range(1, 1 << 20))
      ->capture_default_str();
  app.add_option("--slow-request-ms", flags.server.slow_request_ms,
                 "Log requests that take longer than this, at most 5 per second (0: disabled)")
      ->capture_default_str();
}

// CLI11 would read a negative number as a very large one, and one with a leading zero as octal.
void NormaliseNumbers(CLI::App& app) {
  CLI::Validator normalise(
      [](std::string& value) {
        while (value.size() > 1 && value[0] == '0' && absl::ascii_isdigit(value[1]))
          value.erase(0, 1);
        if (units::HasUnit(value)) return value + units::kWithoutUnit;
        return value.starts_with('-') ? value + ", must be 0 or more" : std::string();
      },
      "");
  for (CLI::Option* option : app.get_options()) {
    if (option->get_type_name().starts_with("UINT")) option->transform(normalise);
  }
}

// CLI11 would take the next flag as the value of a flag whose shell variable is unset.
absl::Status CheckMissingValues(const CLI::App& app, int argc, char** argv) {
  auto find = [&app](absl::string_view name) {
    return absl::StartsWith(name, "--") ? app.get_option_no_throw(std::string(name)) : nullptr;
  };
  for (int i = 2; i < argc; ++i) {
    absl::string_view name = absl::StripSuffix(argv[i - 1], "="), next = argv[i];
    const CLI::Option* flag = find(name);
    if (flag != nullptr && flag->get_items_expected_min() > 0 &&
        find(next.substr(0, next.find('='))) != nullptr) {
      return absl::InvalidArgumentError(
          absl::StrCat(name, ": a value is missing before the flag ", next));
    }
  }
  return absl::OkStatus();
}

// An empty value is valid, but more often comes from an unset shell variable.
std::vector<std::string> EmptyEncryptionFlags(const CLI::App& app) {
  std::vector<std::string> warnings;
  for (const char* name : {"--tls-dir", "--encryption-key-file", "--encryption-key-command",
                           "--backup-key-file", "--backup-key-command"}) {
    const std::vector<std::string>& values = app.get_option(name)->results();
    if (!values.empty() && values.back().empty())
      warnings.push_back(absl::StrCat(name, " is empty, so it enables no encryption"));
  }
  return warnings;
}

// Sizes the buffers whose flags were not given by --memory-mb, or else by the cgroup's memory.
void FitMemory(const CLI::App& app, ServerOptions& o) {
  uint64_t limit_mb = o.memory_mb != 0 ? o.memory_mb : OwnLimits().memory_bytes >> 20;
  auto fit = [&](const char* flag, uint64_t& mb, uint64_t share) {
    if (app.count(flag) == 0) mb = std::clamp<uint64_t>(limit_mb / share, 1, mb);
  };
  fit("--block-cache-mb", o.block_cache_mb, 8);
  fit("--row-cache-mb", o.row_cache_mb, 64);
  fit("--write-buffer-mb", o.write_buffer_mb, 64);
  fit("--write-buffer-mb", o.large_write_buffer_mb, o.memory_mb != 0 ? 64 : 32);
  if (app.count("--write-buffer-mb") != 0) o.large_write_buffer_mb = o.write_buffer_mb;
  // The program, the log's buffers and the requests in progress do not shrink with the target.
  constexpr uint64_t kFixedMb = 224;
  if (o.memory_mb > kFixedMb && app.count("--block-cache-mb") == 0)
    o.block_cache_mb = (o.memory_mb - kFixedMb) / 2;
}

// CLI11 reports an unknown key of the configuration file as a syntax error.
std::string ExplainConfigError(const CLI::App& app, absl::string_view message) {
  if (!absl::ConsumePrefix(&message, "INI was not able to parse ")) return std::string(message);
  // CLI11 marks the start of a section with the key ++.
  if (absl::ConsumeSuffix(&message, ".++"))
    return absl::StrCat("--config: remove the line [", message, "]: the file has no sections");
  std::string dashed = absl::StrReplaceAll(message, {{"_", "-"}});
  bool known = dashed != message && app.get_option_no_throw("--" + dashed) != nullptr;
  return absl::StrCat("--config: unknown key ", message,
                      known ? "; did you mean " + dashed + "?" : "; see kvd --help");
}

}  // namespace

absl::StatusOr<Flags> ParseFlags(int argc, char** argv) {
  Flags flags;
  CLI::App app(kDescription, "kvd");
  HelpLayout::ApplyTo(app);
  app.set_version_flag("--version", "kvd " + VersionText());
  app.footer(
      "Exit codes: 0 stopped by a signal; 1 could not start; 2 invalid flags or certificates;\n"
      "70 disk failure, a restart may help; 78 no longer a member of its cluster.");
  app.set_config("--config", "",
                 "TOML file with any of these flags except --init, without the leading dashes");
  app.config_formatter(std::make_shared<TomlFile>());
  app.allow_config_extras(CLI::config_extras_mode::error);
  AddClusterFlags(app, flags.server);
  AddResourceFlags(app, flags.server);
  AddSecurityFlags(app, flags.server);
  AddBackupFlags(app, flags.server);
  AddEtcdFlags(app, flags.server.etcd);
  AddLogFlags(app, flags);
  app.add_flag("--init,--found", flags.found,
               "Initialise a new cluster in the empty --data-dir, and exit")
      ->configurable(false);
  NormaliseNumbers(app);
  if (absl::Status values = CheckMissingValues(app, argc, argv); !values.ok()) return values;
  try {
    app.parse(argc, argv);
  } catch (const CLI::Success& e) {
    std::ostringstream text;
    app.exit(e, text);
    flags.text = text.str();
  } catch (const CLI::ConfigError& e) {
    return absl::InvalidArgumentError(ExplainConfigError(app, e.what()));
  } catch (const CLI::ParseError& e) {
    return absl::InvalidArgumentError(e.what());
  }
  FitMemory(app, flags.server);
  flags.warnings = EmptyEncryptionFlags(app);
  return flags;
}

}  // namespace kvd::server
