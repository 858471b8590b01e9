#include "client/tools/backup/leases/kvd_leases.h"

#include <algorithm>
#include <future>
#include <utility>

#include "kvd/v1/kv.grpc.pb.h"
#include "proto/archive/parallel.h"

namespace kvd::backup {
namespace {

using std::chrono::milliseconds;

constexpr size_t kExtraThreads = 31;
constexpr int kRenewedAtOnce = 10'000;

class LeaseWriter {
 public:
  LeaseWriter(const std::vector<SavedLease>& leases, const LeaseDestination& destination)
      : leases_(leases), to_(destination), granted_(leases.size()) {}

  absl::StatusOr<uint64_t> Run() {
    std::vector<std::pair<size_t, const LeasedKey*>> keys;
    milliseconds shortest = milliseconds::max();
    for (size_t i = 0; i < leases_.size(); ++i) {
      shortest = std::min(shortest, leases_[i].ttl);
      for (const LeasedKey& key : leases_[i].keys) keys.emplace_back(i, &key);
    }
    std::future<absl::Status> written = std::async(std::launch::async, [&] {
      absl::Status status =
          ForEachInParallel(leases_.size(), kExtraThreads, [this](size_t i) { return Grant(i); });
      if (!status.ok()) return status;
      return ForEachInParallel(keys.size(), kExtraThreads,
                               [&](size_t i) { return Put(keys[i].first, *keys[i].second); });
    });
    // If a renewal fails, a later one or the last one shows the consequence.
    while (written.wait_for(shortest / 4) != std::future_status::ready) Renew().IgnoreError();
    absl::Status status = written.get();
    if (status.ok()) status = Renew();
    if (!status.ok()) return status;
    uint64_t omitted = expired_;
    for (size_t i = 0; i < leases_.size(); ++i) omitted += granted_[i] ? 0 : leases_[i].keys.size();
    return omitted;
  }

 private:
  absl::Status CheckNotInterrupted() const {
    bool interrupted = to_.cancel != nullptr && *to_.cancel;
    return interrupted ? absl::AbortedError("keys with leases are missing") : absl::OkStatus();
  }

  absl::Status Grant(size_t index) {
    v1::LeaseRequest request;
    request.set_action(v1::LeaseRequest::GRANT);
    request.add_lease_ids(leases_[index].id);
    request.set_ttl_ms(static_cast<uint64_t>(leases_[index].ttl.count()));
    request.mutable_restore()->set_owner(leases_[index].owner);
    request.mutable_restore()->set_ended_before(to_.began);
    absl::Status status = CheckNotInterrupted();
    if (status.ok()) status = to_.stores->Call(&v1::Kv::Stub::Lease, request).status();
    granted_[index] = status.ok();
    // The lease has ended during the restore, or another lease has its ID.
    bool gone = absl::IsFailedPrecondition(status) || absl::IsAlreadyExists(status) ||
                absl::IsNotFound(status);
    return gone ? absl::OkStatus() : status;
  }

  absl::Status Put(size_t index, const LeasedKey& key) {
    absl::Status status = CheckNotInterrupted();
    if (!status.ok() || !granted_[index]) return status;
    milliseconds ttl(0);
    if (key.expires) {
      ttl = std::chrono::floor<milliseconds>(*key.expires - std::chrono::steady_clock::now());
      if (ttl.count() <= 0) {
        ++expired_;
        return status;
      }
    }
    status = to_.client->PutWithLease(key.key, key.value, leases_[index].id, {.ttl = ttl}).status();
    if (!absl::IsNotFound(status)) return status;
    granted_[index] = false;
    return absl::OkStatus();
  }

  absl::Status Renew() {
    for (size_t next = 0; next < leases_.size();) {
      v1::LeaseRequest request;
      request.set_action(v1::LeaseRequest::KEEP_ALIVE);
      std::vector<size_t> indexes;
      for (; next < leases_.size() && request.lease_ids_size() < kRenewedAtOnce; ++next) {
        if (!granted_[next]) continue;
        request.add_lease_ids(leases_[next].id);
        indexes.push_back(next);
      }
      if (indexes.empty()) break;
      auto response = to_.stores->Call(&v1::Kv::Stub::Lease, request);
      if (!response.ok()) return response.status();
      for (int i = 0; i < std::min(response->leases_size(), request.lease_ids_size()); ++i) {
        if (response->leases(i).ttl_ms() == 0) granted_[indexes[static_cast<size_t>(i)]] = false;
      }
    }
    return absl::OkStatus();
  }

  const std::vector<SavedLease>& leases_;
  const LeaseDestination to_;
  std::vector<std::atomic<bool>> granted_;  // and not ended since
  std::atomic<uint64_t> expired_ = 0;       // keys, by their own TTL
};

}  // namespace

absl::StatusOr<uint64_t> WriteKvdLeases(const std::vector<SavedLease>& leases,
                                        const LeaseDestination& destination) {
  if (leases.empty()) return 0;
  return LeaseWriter(leases, destination).Run();
}

}  // namespace kvd::backup
