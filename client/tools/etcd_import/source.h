// A live etcd as the source of an import. It is only read. Calls go to whichever endpoint answers,
// and log in again when their token has expired. One thread.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/tools/etcd_import/generic_call.h"
#include "etcd/kv.pb.h"

namespace kvd::etcd_import {

struct SourceOptions {
  // Separated by commas, each HOST:PORT with or without http:// or https:// before it.
  std::string endpoints;
  // PEM files. TLS is used if any is given, or with https://. Without `ca_file`: the system's.
  std::string ca_file, certificate_file, key_file;
  std::string user, password;
  std::chrono::milliseconds timeout{0};  // for the first call
};

class Source {
 public:
  // Connects and logs in. INVALID_ARGUMENT names the endpoint or the file that is wrong.
  static absl::StatusOr<std::unique_ptr<Source>> Open(const SourceOptions& options);

  // OUT_OF_RANGE: the request's revision is compacted.
  absl::StatusOr<etcdserverpb::RangeResponse> Range(const etcdserverpb::RangeRequest& request);
  // The current revision, by a linearizable read.
  absl::StatusOr<int64_t> Head();
  absl::StatusOr<std::vector<int64_t>> Leases();
  // The TTL that the lease was granted with, in seconds; nothing if the lease has ended.
  absl::StatusOr<std::optional<int64_t>> GrantedTtl(int64_t id);
  // A stream at the endpoint that has answered last. It ends when that member has no leader.
  std::unique_ptr<GenericCall> OpenWatch() const;
  // The next call tries another endpoint first.
  void Skip() { members_.Skip(); }

  uint64_t cluster_id() const { return cluster_id_; }

 private:
  Source(SourceOptions options, std::vector<std::string> addresses, Security security);
  absl::Status LogIn();
  absl::Status Call(const std::string& method, const Message& request, Message* response);
  absl::Status CallAsIs(const std::string& method, const Message& request, Message* response);

  const SourceOptions options_;
  client::AnyStore members_;
  Channel channel_;  // of the last call
  Metadata metadata_ = {{"hasleader", "true"}};
  uint64_t cluster_id_ = 0;
  bool open_ = false;
};

}  // namespace kvd::etcd_import
