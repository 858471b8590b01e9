// kvd's keyspace of etcd's API, as an import writes it: in batches, through Import.Load. Calls are
// tried again while the cluster is unavailable. One thread.
//
// A load changes keys without events. It cancels the watches that have kept up only if it also
// raises the revision. So each batch with keys gets a new revision: a client that lists during an
// import, or after an interrupted one, misses no change.
//
// The copy into an unused keyspace ends at the source's revision, so that the source's clients can
// resume their watches. Its last batch has the keys of that revision; the earlier batches get lower
// revisions, and share one when no other is left.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "client/tools/etcd_import/generic_call.h"
#include "client/tools/etcd_import/lease_renewer.h"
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
  uint64_t keys_removed = 0;  // from kvd, to be replaced
  int64_t revision =
      0;  // of the source; all changes up to it are in kvd, once the copy is complete
  int64_t target_revision = 0;  // of kvd's keyspace, after the last batch
  uint64_t keys_total = 0;      // of the copy; 0: unknown
  bool copied = false;
  int64_t lag_revisions = 0;

  friend bool operator==(const Progress&, const Progress&) = default;
};

// INVALID_ARGUMENT names the key, and the limit of kvd that it exceeds.
absl::Status CheckLimits(const mvccpb::KeyValue& pair);
// A request for all keys from `key` on.
etcdserverpb::RangeRequest RangeFrom(const std::string& key);
inline const std::string kFirstKey(1, '\0');

struct TargetOptions {
  Metadata metadata;     // of every call; selects the keyspace
  bool replace = false;  // remove the keys and leases of the keyspace first
  // Not 0: the keyspace continues at least this far above the source's revision.
  int64_t bump_revision = 0;
};

class Target {
 public:
  using OnProgress = std::function<void(const Progress&)>;

  // `timeout`: for calls before Begin.
  Target(const std::vector<std::string>& addresses, std::chrono::milliseconds timeout,
         const Security& security, const TargetOptions& options, OnProgress on_progress);

  // First of all; writes nothing. Gives the id of the cluster. FAILED_PRECONDITION: the keyspace
  // has keys and they are not to be replaced, or no store serves it.
  absl::StatusOr<uint64_t> Check();
  // FAILED_PRECONDITION if the quota is too small for these keys, whose keys and values have
  // `bytes`.
  absl::Status CheckQuota(uint64_t keys, uint64_t bytes);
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
  struct Batch {
    void Add(mvccpb::Event event);
    bool Full() const;
    // Whether it must be sent even if that splits a revision.
    bool AtLimit() const;

    etcd::v1::LoadRequest request;
    size_t bytes = 0;  // of keys and values
  };

  absl::Status Call(const std::string& method, const Message& request, Message* response);
  // Sets `in_use_` if the keyspace was above the request's revision.
  absl::Status Load(etcd::v1::LoadRequest* request);
  // Loads at the request's revision or a higher one, and in any case above the keyspace's.
  absl::Status LoadAtNewRevision(etcd::v1::LoadRequest* request);
  absl::Status RemoveKeys();
  absl::Status RemoveLeases();
  absl::Status Revoke(int64_t id);
  absl::Status FlushIfFull();
  absl::Status Send(Batch* batch, bool new_revision);
  // Reports the progress. Returns an error if a lease has expired in kvd.
  absl::Status Report();

  const size_t store_count_;
  const TargetOptions options_;
  const OnProgress on_progress_;
  client::AnyStore stores_;
  LeaseRenewer renewer_;
  uint64_t cluster_id_ = 0;  // identifies the keyspace
  bool begun_ = false;
  bool in_use_ = false;  // clients may know revisions of another history
  int64_t revision_min_ = 0;
  uint64_t token_ = 0;  // of the last LoadResponse
  std::map<int64_t, int64_t> leases_;
  Batch batch_;
  Batch last_batch_;             // of the copy
  int64_t source_revision_ = 0;  // of the copy, or of the last change that was added
  Progress progress_;
};

}  // namespace kvd::etcd_import
