// What a store is started with: the flags of kvd, and what follows from them.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "proto/foundation/runtime/time.h"

namespace kvd::server {

inline constexpr uint64_t kElectionTimeoutMsMax = 60'000;

// The flags that begin with --etcd-. The defaults are etcd's.
struct EtcdOptions {
  std::string listen;     // empty: the store does not serve etcd's API
  std::string advertise;  // a URL; empty: by `listen`
  std::string compaction_mode = "periodic";
  std::string compaction_retention = "0";
  uint64_t progress_ms = 600'000;
  uint64_t txn_operations_max = 128;
  uint64_t request_bytes_max = 3 << 19;

  bool operator==(const EtcdOptions&) const = default;
};

struct ServerOptions {
  std::string data_dir = "kvd-data";
  std::string listen = "127.0.0.1:7480";
  std::string advertise;          // empty: as listen
  std::string http_listen;        // empty: the port after listen; "none": no HTTP
  std::vector<std::string> join;  // stores of the cluster to join
  bool bootstrap = false;         // start a new cluster
  uint64_t cluster_id = 0;        // refuse any other; 0: whichever it is
  uint64_t election_timeout_ms = 600;
  uint64_t heartbeat_ms = 100;
  uint64_t retention_s = 600;
  std::string console = "on";
  std::string read_mode = "lease";
  uint64_t memory_mb = 0;  // 0: none; see ParseFlags
  uint64_t block_cache_mb = 256;
  uint64_t row_cache_mb = 64;  // 0: none
  uint64_t write_buffer_mb = 16;
  uint64_t large_write_buffer_mb = 64;  // with much data; not a flag, see ParseFlags
  uint64_t background_rate_mb = 0;      // 0: by the cores
  uint64_t log_keep_mb = 0;             // 0: by the size of each group
  uint64_t disk_reads = 64;             // of table files, at a time
  uint64_t cores = 0;                   // that it may use; 0: by its cgroup
  uint64_t loops = 0;               // that have groups and answer clients' requests; 0: by cores
  std::vector<std::string> labels;  // NAME=VALUE: zone, rack, disk, ...
  uint64_t disk_low_water_mb = 0;   // 0: by the size of the disk
  uint64_t disk_reserve_mb = 0;     // 0: by the size of the disk
  uint64_t job_threads = 0;         // attempts of jobs at a time; 0: as many as cores
  uint64_t job_floor_percent = 5;   // of a core, that an attempt gets however busy the store is
  uint64_t job_target_ms = 10;      // requests should take no longer beside jobs, but one in 100
  std::string job_user;             // whom users' code runs as; empty: nobody, where that can be
  std::vector<std::string> native_workers;  // NAME=PATH: programs that jobs may name
  std::vector<std::string> pipe_programs;   // NAME=PATH: programs that jobs may run behind a pipe
  std::string tls_dir;                      // empty: no TLS
  std::string tls_mode;                     // accept, prefer or require; empty: require
  bool tls_anonymous = false;               // clients need no certificate while users are off
  bool insecure = false;                    // may listen beyond loopback without TLS
  std::string invitation_file;
  std::string encryption_key_file;
  std::string encryption_key_command;
  std::vector<std::string> backup_targets;  // URLs that backups may use
  std::string backup_key_file;
  std::string backup_key_command;
  bool join_by_certificate = false;  // new stores need no invitation
  std::string audit_log;             // empty: none
  uint64_t audit_log_mb = 64;
  bool audit_reads = false;
  uint64_t slow_request_ms = 1000;  // 0: none are logged
  EtcdOptions etcd;
  // Replaces this process by a new one on the same data directory; returns only if that fails.
  // Without it the process ends, for whoever looks after it to start it again.
  std::function<void()> start_anew;
};

// Empty, or what is wrong: names flag, value and range.
std::string Validate(const ServerOptions& options);

// The rest requires that Validate finds nothing.

// HOST:PORT at which others reach the store.
std::string AddressOf(const ServerOptions& options);
// HOST:PORT where HTTP is served; empty: nowhere.
std::string HttpAddressOf(const ServerOptions& options);
// Whether only this machine can connect to HOST:PORT.
bool IsLoopback(const std::string& address);
// Whether connections without TLS are refused.
bool RequiresTls(const ServerOptions& options);
// Whether other machines can call the store without TLS, and --insecure has not allowed that.
bool IsExposed(const ServerOptions& options);
// Cores that the store may use; at least 1.
uint32_t CoresOf(const ServerOptions& options);
// `usual` bytes, but at most this fraction of --memory-mb, or else of the cgroup's limit.
size_t MemoryShare(const ServerOptions& options, size_t usual, uint64_t divisor);
// The same for a number of objects of this size.
inline size_t CountInMemoryShare(const ServerOptions& options, size_t usual, size_t bytes_each,
                                 uint64_t divisor) {
  return MemoryShare(options, usual * bytes_each, divisor) / bytes_each;
}
// That have groups; at least 1.
size_t LoopsOf(const ServerOptions& options);
// Values of --label by their names, and the URL of etcd's API.
std::map<std::string, std::string> LabelsOf(const ServerOptions& options);
// A store that was not heard of for so long is taken for gone when another one asks for its
// address.
Duration GoneAfter(const ServerOptions& options);

}  // namespace kvd::server
