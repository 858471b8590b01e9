#include "client/tools/backup/leases/etcd_leases.h"

#include <algorithm>
#include <chrono>
#include <future>
#include <utility>

#include "client/tools/etcd_import/generic_call.h"
#include "etcd/import.pb.h"
#include "etcd/kv.pb.h"
#include "etcd/lease.pb.h"
#include "proto/foundation/base/status_message.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/types/etcd_keyspace.h"
#include "proto/types/timestamp.h"

namespace kvd::backup {

using etcd_import::CallUnary;
using etcd_import::Channel;
using Time = client::AnyStore::Time;

// Lease IDs are unique only within a keyspace.
std::pair<std::string_view, int64_t> LeaseOf(const std::pair<const std::string, v1::Version>* row) {
  return {KeyspaceOfKey(row->first), row->second.etcd_lease().id()};
}

// A store without --etcd-listen answers UNIMPLEMENTED.
absl::Status EtcdLeases::Check() const {
  etcdserverpb::RangeRequest request;
  request.set_key("-");
  request.set_count_only(true);
  etcdserverpb::RangeResponse response;
  auto attempt = [&](const Channel& channel, Time until) {
    return CallUnary(channel, "/etcdserverpb.KV/Range", {}, until, request, &response);
  };
  for (size_t refusals = 0; refusals < store_count_; ++refusals) {
    absl::Status status = stores_->Try(attempt, stores_->Deadline());
    if (!absl::IsUnimplemented(status)) return status;
    stores_->Skip();
  }
  return absl::FailedPreconditionError(
      "the backup has keys with leases of etcd's API, and no store at --connect serves that API: "
      "start one with --etcd-listen, or restore a --range without the prefix .etcd");
}

absl::Status EtcdLeases::Call(std::string_view keyspace, const std::string& method,
                              const Message& request, Message* response) const {
  auto attempt = [&](const Channel& channel, Time until) {
    grpc::Status status = CallUnary(channel, method, {{kKeyspaceMetadata, std::string(keyspace)}},
                                    until, request, response);
    if (status.error_code() != grpc::StatusCode::UNIMPLEMENTED) return status;
    return grpc::Status(grpc::StatusCode::UNAVAILABLE, "it runs without --etcd-listen");
  };
  return stores_->Try(attempt, stores_->Deadline());
}

absl::Status EtcdLeases::RaiseRevision(const std::string& keyspace, uint64_t now) const {
  etcd::v1::LoadRequest request;
  request.set_revision(RevisionAboveAllAt(MillisOf(Timestamp(now))));
  etcd::v1::LoadResponse response;
  return Call(keyspace, "/kvd.etcd.v1.Import/Load", request, &response);
}

bool EtcdLeases::Hold(const Row& row) {
  // A key that also has a time to live keeps that instead: etcd's API can't write both.
  if (row.deleted() || !row.version().has_etcd_lease() || row.version().expires_at() != 0) {
    held_.erase(row.key());
    return false;
  }
  held_[row.key()] = row.version();
  return true;
}

std::vector<std::string> EtcdLeases::KeysWithoutLease() const {
  std::vector<std::string> keys;
  for (const auto& [key, version] : held_) {
    if (version.etcd_lease().ttl_s() == 0) keys.push_back(key);
  }
  return keys;
}

absl::Status EtcdLeases::Grant(std::string_view keyspace, const v1::EtcdLease& lease) const {
  etcdserverpb::LeaseGrantRequest request;
  request.set_id(lease.id());
  request.set_ttl(lease.ttl_s());
  etcdserverpb::LeaseGrantResponse response;
  absl::Status status = Call(keyspace, "/etcdserverpb.Lease/LeaseGrant", request, &response);
  return status.message() == "etcdserver: lease already exists" ? absl::OkStatus() : status;
}

absl::Status EtcdLeases::Renew(std::string_view keyspace, const v1::EtcdLease& lease) const {
  etcdserverpb::LeaseKeepAliveRequest request;
  request.set_id(lease.id());
  etcdserverpb::LeaseKeepAliveResponse response;
  return Call(keyspace, "/etcdserverpb.Lease/LeaseKeepAlive", request, &response);
}

absl::Status EtcdLeases::Put(const std::string& key, const v1::Version& version) const {
  etcdserverpb::PutRequest request;
  request.set_key(std::string(WithoutEtcdPrefix(key)));
  request.set_value(version.value());
  request.set_lease(version.etcd_lease().id());
  etcdserverpb::PutResponse response;
  return Call(KeyspaceOfKey(key), "/etcdserverpb.KV/Put", request, &response);
}

absl::StatusOr<uint64_t> EtcdLeases::WriteShare(const std::vector<const Held::value_type*>& keys,
                                                std::atomic<size_t>* next) const {
  // Each thread grants every lease that it meets, so it takes several adjacent keys at a time.
  constexpr size_t kDrawn = 16;
  auto after = [next](size_t i) { return (i + 1) % kDrawn == 0 ? next->fetch_add(kDrawn) : i + 1; };
  uint64_t ended = 0;
  std::pair<std::string_view, int64_t> granted;
  std::chrono::steady_clock::time_point renewed;
  for (size_t i = next->fetch_add(kDrawn); i < keys.size(); i = after(i)) {
    const auto& [key, version] = *keys[i];
    const v1::EtcdLease& lease = version.etcd_lease();
    const auto now = std::chrono::steady_clock::now();
    absl::Status status;
    if (lease.ttl_s() == 0) {
      status = absl::NotFoundError("the lease had expired when the backup read the key");
    } else if (std::exchange(granted, LeaseOf(keys[i])) != LeaseOf(keys[i])) {
      renewed = now;
      status = Grant(granted.first, lease);
    } else if ((now - renewed) * 4 >= std::chrono::seconds(std::min<int64_t>(lease.ttl_s(), 60))) {
      renewed = now;
      status = Renew(granted.first, lease);
    }
    if (status.ok()) status = Put(key, version);
    if (absl::IsNotFound(status)) {
      ++ended;
    } else if (!status.ok()) {
      *next = keys.size();
      return WithPrefix(status, "key " + Printable(key) + ": ");
    }
  }
  return ended;
}

absl::StatusOr<uint64_t> EtcdLeases::Write() const {
  constexpr size_t kCallsUnderWay = 32;
  // The keys of a lease follow each other, so that it does not end between them.
  std::vector<const Held::value_type*> keys;
  keys.reserve(held_.size());
  for (const auto& pair : held_) keys.push_back(&pair);
  std::sort(keys.begin(), keys.end(),
            [](const auto* a, const auto* b) { return LeaseOf(a) < LeaseOf(b); });
  std::atomic<size_t> next = 0;
  std::vector<std::future<absl::StatusOr<uint64_t>>> shares(std::min(keys.size(), kCallsUnderWay));
  for (auto& share : shares)
    share = std::async(std::launch::async, [&] { return WriteShare(keys, &next); });
  uint64_t ended = 0;
  for (auto& share : shares) {
    absl::StatusOr<uint64_t> left_out = share.get();
    if (!left_out.ok()) return left_out;
    ended += *left_out;
  }
  return ended;
}

}  // namespace kvd::backup
