#include "server/daemon/config/server_options.h"

#include <arpa/inet.h>

#include <algorithm>
#include <chrono>

#include "absl/strings/str_cat.h"
#include "proto/foundation/names/host_port.h"
#include "proto/types/etcd_keyspace.h"
#include "raft/log/rocks/rocks_log_store.h"
#include "server/daemon/config/etcd_options.h"
#include "server/daemon/config/machine_limits.h"
#include "server/storage/engine/disk_guard.h"
#include "shardctrler/state/command.h"

namespace kvd::server {
namespace {

constexpr uint64_t kMemoryMbMin = 256;
constexpr uint64_t kLoopsMax = 64;
// As many cores as the cluster makes a data group for (cores-per-group): a loop without a group
// would only hand requests on. The rest of the cores is for syncs, disk reads and compactions.
constexpr size_t kCoresPerLoop = 4;
// gRPC waits for all connections with one thread at a time.
constexpr size_t kLoopsByCoresMax = 8;

// Empty, or why `address` is no HOST:PORT.
std::string CheckAddress(const std::string& flag, const std::string& address) {
  auto parsed = ParseHostPort(address);
  return parsed.ok() ? "" : absl::StrCat(flag, " ", std::string(parsed.status().message()));
}

std::string CheckNumber(const char* flag, uint64_t value, uint64_t low, uint64_t high) {
  if (value >= low && value <= high) return "";
  return absl::StrCat(flag, " ", value, " is out of range: ", low, " to ", high);
}

std::string CheckElectionTimeout(const ServerOptions& o) {
  uint64_t low = 3 * o.heartbeat_ms;
  std::string error =
      CheckNumber("--election-timeout-ms", o.election_timeout_ms, low, kElectionTimeoutMsMax);
  return o.election_timeout_ms < low ? error + " (at least three times --heartbeat-ms)" : error;
}

std::string CheckLabel(const std::string& label) {
  size_t equals = label.find('=');
  if (equals != std::string::npos && equals > 0 && equals <= shardctrler::kLabelBytesMax &&
      label.size() - equals - 1 <= shardctrler::kLabelBytesMax)
    return "";
  return absl::StrCat("--label ", label, " is not NAME=VALUE of at most ",
                      shardctrler::kLabelBytesMax, " bytes each");
}

// What buffers and the log may have yet to write must fit below the mark, and in the reserve.
std::string CheckDiskMarks(const ServerOptions& o) {
  auto mb_up = [](uint64_t bytes) { return (bytes + (1 << 20) - 1) >> 20; };
  uint64_t floor = storage::FloorBytes(o.write_buffer_mb << 20, raft::kLogBufferBytes);
  uint64_t low_min = mb_up(floor);
  uint64_t reserve_min = mb_up(storage::ReserveBytesMin(floor, raft::kLogBufferBytes));
  auto check = [&o](const char* flag, uint64_t value, uint64_t least) {
    if (value == 0 || value >= least) return std::string();
    return absl::StrCat(
        flag, " ", value, " is too small for the unflushed data of --write-buffer-mb ",
        o.write_buffer_mb, " and the Raft log: use at least ", least, ", or 0 for the default");
  };
  std::string problem = check("--disk-low-water-mb", o.disk_low_water_mb, low_min);
  return problem.empty() ? check("--disk-reserve-mb", o.disk_reserve_mb, reserve_min) : problem;
}

// Empty, or what is wrong with addresses of which each is a HOST:PORT.
std::string CheckPorts(const ServerOptions& o) {
  HostPort listen = *ParseHostPort(o.listen);
  if (listen.IsAnyAddress() && o.advertise.empty()) {
    return absl::StrCat(
        "--listen ", o.listen,
        " needs --advertise HOST:PORT, the address at which others reach this store");
  }
  if (!o.advertise.empty() && ParseHostPort(o.advertise)->IsAnyAddress()) {
    return absl::StrCat("--advertise ", o.advertise,
                        " is a wildcard address: use an address of this machine");
  }
  if (o.http_listen == "none") return "";
  if (o.http_listen.empty()) {
    return listen.port != 65535
               ? ""
               : absl::StrCat(
                     "--listen ", o.listen,
                     " leaves no next port for HTTP: set --http-listen to HOST:PORT or none");
  }
  HostPort http = *ParseHostPort(o.http_listen);
  bool same_host = http.host == listen.host || http.IsAnyAddress() || listen.IsAnyAddress();
  if (http.port != listen.port || !same_host) return "";
  return absl::StrCat("--http-listen ", o.http_listen, " is the port of --listen ", o.listen,
                      ": use another port, or none");
}

std::string CheckSecurity(const ServerOptions& o) {
  if (!o.tls_mode.empty() && o.tls_mode != "accept" && o.tls_mode != "prefer" &&
      o.tls_mode != "require")
    return absl::StrCat("--tls-mode ", o.tls_mode, " is not one of: accept, prefer, require");
  if (o.audit_reads && o.audit_log.empty()) return "--audit-reads needs --audit-log FILE";
  if (!o.tls_dir.empty()) return "";
  const char* flag = !o.tls_mode.empty()     ? "--tls-mode"
                     : o.tls_anonymous       ? "--tls-anonymous"
                     : o.join_by_certificate ? "--join-by-certificate"
                                             : nullptr;
  return flag == nullptr ? "" : absl::StrCat(flag, " needs --tls-dir DIRECTORY");
}

}  // namespace

std::string Validate(const ServerOptions& o) {
  std::vector<std::string> problems = {
      CheckAddress("--listen", o.listen),
      o.advertise.empty() ? "" : CheckAddress("--advertise", o.advertise),
      o.http_listen.empty() || o.http_listen == "none"
          ? ""
          : CheckAddress("--http-listen", o.http_listen),
      CheckNumber("--heartbeat-ms", o.heartbeat_ms, 10, 10'000),
      CheckElectionTimeout(o),
      CheckNumber("--retention-s", o.retention_s, 1, uint64_t{365} * 24 * 3600),
      o.memory_mb == 0 ? "" : CheckNumber("--memory-mb", o.memory_mb, kMemoryMbMin, 1 << 20),
      CheckNumber("--block-cache-mb", o.block_cache_mb, 1, 1 << 20),
      CheckNumber("--row-cache-mb", o.row_cache_mb, 0, 1 << 20),
      CheckNumber("--write-buffer-mb", o.write_buffer_mb, 1, 1 << 14),
      CheckNumber("--background-rate-mb", o.background_rate_mb, 0, 100'000),
      CheckNumber("--log-keep-mb", o.log_keep_mb, 0, 1 << 20),
      CheckNumber("--disk-reads", o.disk_reads, 1, 1024),
      CheckNumber("--cores", o.cores, 0, shardctrler::kCoresMax),
      CheckNumber("--loops", o.loops, 0, kLoopsMax),
      CheckNumber("--job-threads", o.job_threads, 0, 64),
      CheckNumber("--job-target-ms", o.job_target_ms, 1, 60'000),
      CheckNumber("--job-floor-percent", o.job_floor_percent, 0, 100),
      CheckNumber("--disk-low-water-mb", o.disk_low_water_mb, 0, 1 << 20),
      CheckNumber("--disk-reserve-mb", o.disk_reserve_mb, 0, 1 << 20),
      CheckDiskMarks(o),
      CheckNumber("--audit-log-mb", o.audit_log_mb, 1, 1 << 20),
      CheckNumber("--slow-request-ms", o.slow_request_ms, 0, 3'600'000),
      CheckSecurity(o),
      CheckNumber("--etcd-progress-ms", o.etcd.progress_ms, 100, 86'400'000),
      CheckNumber("--etcd-txn-ops-max", o.etcd.txn_operations_max, 1, 32'768),
      CheckNumber("--etcd-request-bytes-max", o.etcd.request_bytes_max, 1024, 12 << 20),
  };
  for (const std::string& label : o.labels) problems.push_back(CheckLabel(label));
  for (const std::string& seed : o.join) problems.push_back(CheckAddress("--join", seed));
  if (o.console != "on" && o.console != "read-only" && o.console != "off")
    problems.push_back(absl::StrCat("--console ", o.console, " is not one of: on, read-only, off"));
  if (o.read_mode != "lease" && o.read_mode != "read-index") {
    problems.push_back(
        absl::StrCat("--read-mode ", o.read_mode, " is not one of: lease, read-index"));
  }
  if (o.bootstrap && !o.join.empty()) {
    problems.push_back(
        "--bootstrap and --join are mutually exclusive: start a cluster or join one");
  }
  for (const std::string& problem : problems) {
    if (!problem.empty()) return problem;
  }
  std::string problem = CheckPorts(o);
  return problem.empty() ? CheckEtcd(o) : problem;
}

std::string AddressOf(const ServerOptions& options) {
  return options.advertise.empty() ? options.listen : options.advertise;
}

std::string HttpAddressOf(const ServerOptions& options) {
  if (options.http_listen == "none") return "";
  if (!options.http_listen.empty()) return options.http_listen;
  HostPort next = *ParseHostPort(options.listen);
  ++next.port;
  return next.ToString();
}

bool IsLoopback(const std::string& address) {
  std::string host = ParseHostPort(address)->host;
  in_addr ipv4 = {};
  return host == "localhost" || host == "::1" ||
         (inet_aton(host.c_str(), &ipv4) != 0 && ntohl(ipv4.s_addr) >> 24 == IN_LOOPBACKNET);
}

bool RequiresTls(const ServerOptions& options) {
  return !options.tls_dir.empty() && (options.tls_mode.empty() || options.tls_mode == "require");
}

bool IsExposed(const ServerOptions& options) {
  return !IsLoopback(options.listen) && !RequiresTls(options) && !options.insecure;
}

uint32_t CoresOf(const ServerOptions& options) {
  if (options.cores != 0) return static_cast<uint32_t>(options.cores);
  return OwnLimits().cores;
}

size_t MemoryShare(const ServerOptions& options, size_t usual, uint64_t divisor) {
  const uint64_t limit =
      options.memory_mb != 0 ? options.memory_mb << 20 : OwnLimits().memory_bytes;
  // A smaller share would not hold the largest request.
  return std::min<size_t>(usual, std::max(limit, kMemoryMbMin << 20) / divisor);
}

size_t LoopsOf(const ServerOptions& options) {
  if (options.loops != 0) return options.loops;
  return std::clamp<size_t>(CoresOf(options) / kCoresPerLoop, 1, kLoopsByCoresMax);
}

std::map<std::string, std::string> LabelsOf(const ServerOptions& options) {
  std::map<std::string, std::string> labels;
  for (const std::string& label : options.labels) {
    size_t equals = label.find('=');
    labels[label.substr(0, equals)] = label.substr(equals + 1);
  }
  if (!options.etcd.listen.empty()) labels[std::string(kEtcdUrlLabel)] = EtcdUrlOf(options);
  return labels;
}

Duration GoneAfter(const ServerOptions& options) {
  return std::max<Duration>(std::chrono::seconds(2), 2 * milliseconds(options.election_timeout_ms));
}

}  // namespace kvd::server
