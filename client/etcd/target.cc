#include "client/etcd/target.h"

#include <algorithm>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "proto/etcd_keyspace.h"
#include "proto/limits.h"

namespace kvd::etcd_import {
namespace {

constexpr size_t kBatchBytes = 2 << 20;
constexpr int kBatchItems = 2'000;
static_assert(kBatchBytes + kValueBytesMax + (1 << 20) <= 12 << 20, "the limit of a LoadRequest");

}  // namespace

absl::Status CheckLimits(const mvccpb::KeyValue& pair) {
  constexpr size_t kEtcdKeyBytesMax = kKeyBytesMax - kEtcdPrefix.size();
  constexpr size_t kShownBytes = 100;
  bool long_key = pair.key().size() > kEtcdKeyBytesMax;
  if (!long_key && pair.value().size() <= kValueBytesMax) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat(long_key ? "" : "the value of ", "the key \"",
                   absl::CHexEscape(pair.key().substr(0, kShownBytes)),
                   pair.key().size() > kShownBytes ? "..." : "", "\" has ",
                   (long_key ? pair.key() : pair.value()).size(), " bytes; kvd's limit is ",
                   long_key ? kEtcdKeyBytesMax : kValueBytesMax));
}

etcdserverpb::RangeRequest RangeFrom(const std::string& key) {
  etcdserverpb::RangeRequest range;
  range.set_key(key);
  range.set_range_end(std::string(1, '\0'));
  return range;
}

Target::Target(const std::vector<std::string>& addresses, std::chrono::milliseconds timeout,
               const Security& security, bool replace, OnProgress on_progress)
    : store_count_(addresses.size()),
      replace_(replace),
      on_progress_(std::move(on_progress)),
      stores_(addresses, timeout, security),
      renewer_(addresses, security) {}

absl::Status Target::Call(const std::string& method, const Message& request, Message* response) {
  auto attempt = [&](const Channel& channel, Clock::time_point until) {
    return CallUnary(channel, method, {}, until, request, response);
  };
  Clock::time_point end = stores_.Deadline();
  if (begun_) end = std::max(end, Clock::now() + kOutageMax);
  client::CallOptions options;
  if (begun_) options.takes = kBulkCallMax;
  // Once a store has served the keyspace, it is waited for, however often others refuse.
  for (size_t refusals = 0; refusals < store_count_ || (begun_ && Clock::now() < end); ++refusals) {
    if (refusals >= store_count_) std::this_thread::sleep_for(std::chrono::milliseconds(100));
    absl::Status status = stores_.Try(attempt, end, options);
    if (!absl::IsUnimplemented(status)) return status;
    stores_.Skip();
  }
  return absl::FailedPreconditionError(
      "no store at --connect serves kvd's import of etcd's keys: the stores need --etcd-listen");
}

// The token is old if an earlier attempt was applied unheard of. To apply it again changes nothing.
absl::Status Target::Load(etcd::v1::LoadRequest* request) {
  constexpr int kAttemptsMax = 5;
  for (int attempt = 0; attempt < kAttemptsMax; ++attempt) {
    request->set_token(token_);
    etcd::v1::LoadResponse response;
    absl::Status status = Call("/kvd.etcd.v1.Import/Load", *request, &response);
    if (!status.ok()) return status;
    token_ = response.token();
    if (response.applied()) return status;
  }
  return absl::FailedPreconditionError("another import is writing to kvd's etcd keyspace");
}

absl::StatusOr<uint64_t> Target::Check() {
  etcdserverpb::RangeRequest range = RangeFrom(kFirstKey);
  range.set_count_only(true);
  etcdserverpb::RangeResponse found;
  absl::Status status = Call("/etcdserverpb.KV/Range", range, &found);
  if (!status.ok()) return status;
  if (found.count() > 0 && !replace_) {
    return absl::FailedPreconditionError(absl::StrCat(
        "kvd's etcd keyspace is not empty: it has ", found.count(),
        found.count() == 1 ? " key" : " keys", "; --replace removes its keys and leases first"));
  }
  return found.header().cluster_id();
}

absl::Status Target::Begin(int64_t revision, uint64_t keys_total) {
  batch_.set_revision(revision);
  progress_.revision = revision;
  progress_.keys_total = keys_total;
  // This fails without the role admin, and at a real etcd, before a lease is revoked there. Check
  // must not send it: even an empty request discards the keyspace's history.
  etcd::v1::LoadRequest empty;
  empty.set_revision(1);
  absl::Status status = Load(&empty);
  begun_ = status.ok();
  if (!status.ok() || !replace_) return status;
  status = RemoveKeys();
  return status.ok() ? RemoveLeases() : status;
}

// Through Load: each DeleteRange would raise the revision, perhaps above the source's.
absl::Status Target::RemoveKeys() {
  etcdserverpb::RangeRequest range = RangeFrom(kFirstKey);
  range.set_keys_only(true);
  range.set_limit(kBatchItems);
  while (true) {
    etcdserverpb::RangeResponse page;
    absl::Status status = Call("/etcdserverpb.KV/Range", range, &page);
    if (!status.ok() || page.kvs().empty()) return status;
    etcd::v1::LoadRequest removal;
    removal.set_revision(batch_.revision());
    for (const mvccpb::KeyValue& pair : page.kvs()) {
      mvccpb::Event* event = removal.add_events();
      event->set_type(mvccpb::Event::DELETE);
      event->mutable_kv()->set_key(pair.key());
      event->mutable_kv()->set_mod_revision(batch_.revision());
    }
    if (status = Load(&removal); !status.ok()) return status;
    range.set_key(page.kvs().rbegin()->key() + '\0');
  }
}

absl::Status Target::RemoveLeases() {
  etcdserverpb::LeaseLeasesResponse listed;
  absl::Status status =
      Call("/etcdserverpb.Lease/LeaseLeases", etcdserverpb::LeaseLeasesRequest(), &listed);
  for (const auto& lease : listed.leases()) {
    if (status.ok()) status = Revoke(lease.id());
  }
  return status;
}

absl::Status Target::Revoke(int64_t id) {
  etcdserverpb::LeaseRevokeRequest request;
  request.set_id(id);
  etcdserverpb::LeaseRevokeResponse response;
  absl::Status status = Call("/etcdserverpb.Lease/LeaseRevoke", request, &response);
  return absl::IsNotFound(status) ? absl::OkStatus() : status;
}

absl::Status Target::AddLease(int64_t id, int64_t ttl_s) {
  if (!leases_.emplace(id, 0).second) return absl::OkStatus();
  etcdserverpb::LeaseGrantRequest* grant = batch_.add_leases();
  grant->set_id(id);
  grant->set_ttl(ttl_s);
  return FlushIfFull();
}

absl::Status Target::Add(mvccpb::Event event) {
  const mvccpb::KeyValue& pair = event.kv();
  if (absl::Status status = CheckLimits(pair); !status.ok()) return status;
  if (auto lease = leases_.find(pair.lease()); lease != leases_.end())
    lease->second = std::max(lease->second, pair.mod_revision());
  size_t bytes = pair.key().size() + pair.value().size();
  batch_bytes_ += bytes;
  progress_.bytes += bytes;
  ++(progress_.copied ? progress_.changes : progress_.keys);
  batch_.set_revision(std::max(batch_.revision(), pair.mod_revision()));
  *batch_.add_events() = std::move(event);
  return FlushIfFull();
}

absl::Status Target::FlushIfFull() {
  bool full =
      batch_bytes_ >= kBatchBytes || batch_.events_size() + batch_.leases_size() >= kBatchItems;
  return full ? Flush() : absl::OkStatus();
}

absl::Status Target::Flush() {
  if (!batch_.events().empty() || !batch_.leases().empty() ||
      batch_.revision() != loaded_revision_) {
    if (absl::Status status = Load(&batch_); !status.ok()) {
      // A lease that has ended explains why a put has not found it.
      absl::Status lost = renewer_.status();
      return lost.ok() ? status : lost;
    }
    for (const auto& lease : batch_.leases()) renewer_.Add(lease.id(), lease.ttl());
    loaded_revision_ = batch_.revision();
    // A cleared message would keep the memory of its largest values.
    etcd::v1::LoadRequest().Swap(&batch_);
    batch_.set_revision(loaded_revision_);
    batch_bytes_ = 0;
  }
  progress_.leases = leases_.size();
  on_progress_(progress_);
  return renewer_.status();
}

absl::Status Target::EndCopy() {
  absl::Status status = Flush();
  progress_.copied = status.ok();
  return status;
}

absl::Status Target::Reach(int64_t revision, int64_t head) {
  if (absl::Status status = Flush(); !status.ok()) return status;
  progress_.revision = revision;
  progress_.lag_revisions = std::max<int64_t>(head - revision, 0);
  on_progress_(progress_);
  return absl::OkStatus();
}

absl::Status Target::DropLease(int64_t id, int64_t revision) {
  auto lease = leases_.find(id);
  if (lease == leases_.end() || lease->second > revision) return absl::OkStatus();
  leases_.erase(lease);
  renewer_.Remove(id);
  return Revoke(id);
}

absl::StatusOr<int64_t> Target::Finish() {
  etcdserverpb::RangeRequest range = RangeFrom(kFirstKey);
  range.set_count_only(true);
  etcdserverpb::RangeResponse found;
  absl::Status status = Flush();
  if (status.ok()) status = Call("/etcdserverpb.KV/Range", range, &found);
  if (status.ok()) status = renewer_.RenewAll(Clock::now() + kOutageMax);
  if (!status.ok()) return status;
  return found.count();
}

}  // namespace kvd::etcd_import
