#include "client/tools/etcd_import/lease_renewer.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "etcd/lease.pb.h"
#include "proto/foundation/base/status_message.h"

namespace kvd::etcd_import {
namespace {

constexpr std::chrono::milliseconds kRenewalTick(100);
constexpr std::chrono::seconds kRenewalTryMax(3);
// Requests sent before their responses are read. Both fit into HTTP/2's first window.
constexpr size_t kRenewalsInFlightMax = 500;

}  // namespace

LeaseRenewer::LeaseRenewer(std::vector<std::string> addresses, Security security, Metadata metadata)
    : metadata_(std::move(metadata)),
      stores_(std::move(addresses), kRenewalTryMax, std::move(security)),
      thread_(kRenewalTick, kRenewalTick, [this] {
        // Leases that are not renewed stay due.
        Renew(DueAt(Clock::now()), Clock::time_point::min()).IgnoreError();
      }) {}

void LeaseRenewer::Add(int64_t id, int64_t ttl_s) {
  constexpr int64_t kTtlSecondsCounted = 600;
  // Three renewals in a row may fail.
  auto interval =
      std::chrono::milliseconds(250) * std::clamp<int64_t>(ttl_s, 1, kTtlSecondsCounted);
  MutexLock lock(&mutex_);
  leases_[id] = {interval, Clock::now() + interval};
}

void LeaseRenewer::Remove(int64_t id) {
  MutexLock lock(&mutex_);
  leases_.erase(id);
}

absl::Status LeaseRenewer::status() const {
  MutexLock lock(&mutex_);
  return status_;
}

absl::Status LeaseRenewer::RenewAll(Clock::time_point deadline) {
  absl::Status renewed = Renew(DueAt(Clock::time_point::max()), deadline);
  return renewed.ok() ? status() : renewed;
}

std::vector<int64_t> LeaseRenewer::DueAt(Clock::time_point time) const {
  MutexLock lock(&mutex_);
  std::vector<int64_t> ids;
  for (const auto& [id, lease] : leases_) {
    if (lease.due <= time) ids.push_back(id);
  }
  return ids;
}

absl::Status LeaseRenewer::Renew(const std::vector<int64_t>& ids, Clock::time_point deadline) {
  for (size_t begin = 0; begin < ids.size(); begin += kRenewalsInFlightMax) {
    size_t end = std::min(ids.size(), begin + kRenewalsInFlightMax);
    auto attempt = [&](const Channel& channel, Clock::time_point until) {
      GenericCall call(channel, "/etcdserverpb.Lease/LeaseKeepAlive", metadata_, until);
      etcdserverpb::LeaseKeepAliveRequest request;
      for (size_t i = begin; i < end; ++i) {
        request.set_id(ids[i]);
        call.Write(request);
      }
      etcdserverpb::LeaseKeepAliveResponse response;
      for (size_t i = begin; i < end; ++i) {
        // Any error sends the next try to another store: this one may not serve etcd's API.
        if (call.Read(&response) != GenericCall::Outcome::kMessage)
          return grpc::Status(grpc::StatusCode::UNAVAILABLE, call.Finish().error_message());
        OnRenewed(response.id(), response.ttl());
      }
      return grpc::Status::OK;
    };
    absl::Status status = stores_.Try(attempt, std::max(deadline, stores_.Deadline()));
    if (!status.ok()) return WithPrefix(status, "cannot renew leases: ");
  }
  return absl::OkStatus();
}

void LeaseRenewer::OnRenewed(int64_t id, int64_t ttl_s) {
  MutexLock lock(&mutex_);
  auto lease = leases_.find(id);
  if (lease == leases_.end()) return;
  lease->second.due = Clock::now() + lease->second.interval;
  if (ttl_s > 0) return;
  status_ = absl::AbortedError(absl::StrCat(
      "lease ", absl::Hex(id),
      " expired in kvd during the import, and its keys are "
      "missing there; import again with --replace, which first deletes all keys of the keyspace"));
}

}  // namespace kvd::etcd_import
