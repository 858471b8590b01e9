// kvd's keyspace of etcd's API, as an import writes it: in batches, through Import.Load. Calls are
// tried again while the cluster is unavailable. One thread.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "client/etcd/generic_call.h"
#include "client/etcd/lease_renewer.h"
#include "etcd/import.pb.h"

namespace kvd::etcd_import {

// Once an import has begun, it waits at least this long for a cluster that does not answer.
inline constexpr std::chrono::seconds kOutageMax(60);
// A call that moves megabytes may take this long before another address is tried.
inline constexpr std::chrono::seconds kBulkCallMax(15);

// How far an import is.
struct Progress {
  uint64_t keys = 0;     // of the copy
  uint64_t changes = 0;  // made at a live source since the copy's revision
  uint64_t bytes = 0;    // of the keys and values of both
  uint64_t leases = 0;
  int64_t revision =
      0;  // of the source; all changes up to it are in kvd, once the copy is complete
  uint64_t keys_total = 0;  // of the copy; 0: unknown
  bool copied = false;
  int64_t lag_revisions = 0;

  friend bool operator==(const Progress&, const Progress&) = default;
};

// INVALID_ARGUMENT names the key, and the limit of kvd that it exceeds.
absl::Status CheckLimits(const mvccpb::KeyValue& pair);
// A request for all keys from `key` on.
etcdserverpb::RangeRequest RangeFrom(const std::string& key);
inline const std::string kFirstKey(1, '\0');

class Target {
 public:
  using OnProgress = std::function<void(const Progress&)>;

  // `timeout`: for calls before Begin.
  Target(const std::vector<std::string>& addresses, std::chrono::milliseconds timeout,
         const Security& security, bool replace, OnProgress on_progress);

  // First of all; writes nothing. Gives the id of the cluster. FAILED_PRECONDITION: the keyspace
  // has keys and they are not to be replaced, or no store serves it.
  absl::StatusOr<uint64_t> Check();
  // Removes the keys and leases that are to be replaced. The copy has this revision of the source.
  absl::Status Begin(int64_t revision, uint64_t keys_total);

  // These two may send the batch. A put's lease must have been added before it.
  absl::Status AddLease(int64_t id, int64_t ttl_s);
  absl::Status Add(mvccpb::Event event);
  absl::Status Flush();
  // The events that follow are changes.
  absl::Status EndCopy();
  // Sends the batch: kvd then has all changes up to `revision`, and the source has reached `head`.
  absl::Status Reach(int64_t revision, int64_t head);
  // Revokes a lease that has ended at the source by `revision`, unless a later put has used its id
  // again. Requires: Reach has been called with that revision or a later one.
  absl::Status DropLease(int64_t id, int64_t revision);
  // Sends the batch and renews all leases. Gives the number of keys in the keyspace.
  absl::StatusOr<int64_t> Finish();

  // The revision of the last put with each lease, by id.
  const std::map<int64_t, int64_t>& leases() const { return leases_; }
  const Progress& progress() const { return progress_; }

 private:
  absl::Status Call(const std::string& method, const Message& request, Message* response);
  absl::Status Load(etcd::v1::LoadRequest* request);
  absl::Status RemoveKeys();
  absl::Status RemoveLeases();
  absl::Status Revoke(int64_t id);
  absl::Status FlushIfFull();

  const size_t store_count_;
  const bool replace_;
  const OnProgress on_progress_;
  client::AnyStore stores_;
  LeaseRenewer renewer_;
  bool begun_ = false;
  uint64_t token_ = 0;  // of the last LoadResponse
  std::map<int64_t, int64_t> leases_;
  etcd::v1::LoadRequest batch_;
  size_t batch_bytes_ = 0;
  int64_t loaded_revision_ = 0;
  Progress progress_;
};

}  // namespace kvd::etcd_import
