#include "client/tools/etcd_import/target.h"

#include <algorithm>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "etcd/cluster.pb.h"
#include "proto/foundation/base/budget.h"
#include "proto/foundation/base/limits.h"
#include "proto/types/etcd_keyspace.h"
#include "proto/types/storage_quota.h"

namespace kvd::etcd_import {
namespace {

constexpr size_t kBatchBytes = 2 << 20;
int BatchItems() { return Budget(2'000, 20); }
// A batch may exceed those two up to these limits, so that it ends with a complete revision.
constexpr size_t kBatchBytesMax = 3 << 20;
constexpr int kBatchItemsMax = 8'000;
static_assert(kBatchBytesMax + kValueBytesMax + (1 << 20) <= 12 << 20,
              "the limit of a LoadRequest");

// The step of the revision for each batch in a keyspace that may have clients. Their writes between
// two batches must not reach the revision that the second one asks for.
constexpr int64_t kRevisionStep = 1'000'000;

size_t BytesOf(const mvccpb::KeyValue& pair) { return pair.key().size() + pair.value().size(); }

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
               const Security& security, const TargetOptions& options, OnProgress on_progress)
    : store_count_(addresses.size()),
      options_(options),
      on_progress_(std::move(on_progress)),
      stores_(addresses, timeout, security),
      renewer_(addresses, security, options.metadata) {}

absl::Status Target::Call(const std::string& method, const Message& request, Message* response) {
  auto attempt = [&](const Channel& channel, Clock::time_point until) {
    return CallUnary(channel, method, options_.metadata, until, request, response);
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
      "no store at --connect accepts an etcd import: the stores need --etcd-listen");
}

// The token is old if an earlier attempt was applied unheard of. To apply it again changes nothing.
absl::Status Target::Load(etcd::v1::LoadRequest* request) {
  constexpr int kAttemptsMax = 5;
  for (int attempt = 0; attempt < kAttemptsMax; ++attempt) {
    request->set_token(token_);
    etcd::v1::LoadResponse response;
    absl::Status status = Call("/kvd.etcd.v1.Import/Load", *request, &response);
    if (!status.ok()) return status;
    if (response.header().cluster_id() != cluster_id_)
      return absl::AbortedError("the target keyspace was deleted during the import");
    token_ = response.token();
    progress_.target_revision = response.header().revision();
    in_use_ = in_use_ || (response.applied() && progress_.target_revision > request->revision());
    if (response.applied()) return status;
  }
  return absl::FailedPreconditionError("another import is writing to kvd's etcd keyspace");
}

absl::Status Target::LoadAtNewRevision(etcd::v1::LoadRequest* request) {
  auto next = [this] { return progress_.target_revision + (in_use_ ? kRevisionStep : 1); };
  request->set_revision(std::max({request->revision(), revision_min_, next()}));
  absl::Status status = Load(request);
  // If a client's writes have passed the requested revision, the load has not raised it.
  for (int64_t requested = request->revision();
       status.ok() && progress_.target_revision > requested;) {
    requested = next();
    etcd::v1::LoadRequest empty;
    empty.set_revision(requested);
    status = Load(&empty);
  }
  return status;
}

absl::StatusOr<uint64_t> Target::Check() {
  etcdserverpb::RangeRequest range = RangeFrom(kFirstKey);
  range.set_count_only(true);
  etcdserverpb::RangeResponse found;
  absl::Status status = Call("/etcdserverpb.KV/Range", range, &found);
  if (!status.ok()) return status;
  if (found.count() > 0 && !options_.replace) {
    return absl::FailedPreconditionError(absl::StrCat(
        "kvd's etcd keyspace is not empty: it has ", found.count(),
        found.count() == 1 ? " key" : " keys", "; --replace removes its keys and leases first"));
  }
  in_use_ = found.count() > 0 || options_.bump_revision > 0;
  cluster_id_ = found.header().cluster_id();
  return cluster_id_;
}

absl::Status Target::CheckQuota(uint64_t keys, uint64_t bytes) {
  etcdserverpb::StatusResponse found;
  absl::Status status =
      Call("/etcdserverpb.Maintenance/Status", etcdserverpb::StatusRequest(), &found);
  uint64_t needed = bytes + keys * kQuotaBytesPerVersion;
  auto quota = static_cast<uint64_t>(found.dbsizequota());
  if (quota == 0 || needed < quota) return status;
  return absl::FailedPreconditionError(absl::StrCat("the snapshot needs ", needed,
                                                    " bytes, and the keyspace's quota is ", quota,
                                                    ": raise it with kvctl etcd keyspace set"));
}

absl::Status Target::Begin(int64_t revision, uint64_t keys_total) {
  source_revision_ = progress_.revision = revision;
  if (options_.bump_revision > 0) revision_min_ = revision + options_.bump_revision;
  progress_.keys_total = keys_total;
  // This fails without the role admin, and at a real etcd, before a lease is revoked there. Check
  // must not send it: even an empty request discards the keyspace's history.
  etcd::v1::LoadRequest empty;
  empty.set_revision(1);
  absl::Status status = Load(&empty);
  begun_ = status.ok();
  if (!status.ok() || !options_.replace) return status;
  status = RemoveKeys();
  return status.ok() ? RemoveLeases() : status;
}

// Through Load, so that watches are cancelled and no client acts on the deletions.
absl::Status Target::RemoveKeys() {
  etcdserverpb::RangeRequest range = RangeFrom(kFirstKey);
  range.set_keys_only(true);
  range.set_limit(BatchItems());
  while (true) {
    etcdserverpb::RangeResponse page;
    absl::Status status = Call("/etcdserverpb.KV/Range", range, &page);
    if (!status.ok() || page.kvs().empty()) return status;
    etcd::v1::LoadRequest removal;
    for (const mvccpb::KeyValue& pair : page.kvs()) {
      mvccpb::Event* event = removal.add_events();
      event->set_type(mvccpb::Event::DELETE);
      event->mutable_kv()->set_key(pair.key());
    }
    if (status = LoadAtNewRevision(&removal); !status.ok()) return status;
    progress_.keys_removed += page.kvs_size();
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
  etcdserverpb::LeaseGrantRequest* grant = batch_.request.add_leases();
  grant->set_id(id);
  grant->set_ttl(ttl_s);
  return FlushIfFull();
}

absl::Status Target::Add(mvccpb::Event event) {
  const mvccpb::KeyValue& pair = event.kv();
  if (absl::Status status = CheckLimits(pair); !status.ok()) return status;
  if (auto lease = leases_.find(pair.lease()); lease != leases_.end())
    lease->second = std::max(lease->second, pair.mod_revision());
  absl::Status status;
  // Changes arrive in order. A revision that is split over two batches would need two numbers.
  if (progress_.copied && pair.mod_revision() > source_revision_ && batch_.Full()) status = Flush();
  if (!status.ok()) return status;
  progress_.bytes += BytesOf(pair);
  ++(progress_.copied ? progress_.changes : progress_.keys);
  source_revision_ = std::max(source_revision_, pair.mod_revision());
  bool last = !progress_.copied && !in_use_ && pair.mod_revision() == source_revision_;
  (last && !last_batch_.AtLimit() ? last_batch_ : batch_).Add(std::move(event));
  return FlushIfFull();
}

void Target::Batch::Add(mvccpb::Event event) {
  bytes += BytesOf(event.kv());
  request.set_revision(std::max(request.revision(), event.kv().mod_revision()));
  *request.add_events() = std::move(event);
}

bool Target::Batch::Full() const {
  return bytes >= kBatchBytes || request.events_size() + request.leases_size() >= BatchItems();
}

bool Target::Batch::AtLimit() const {
  return bytes >= kBatchBytesMax || request.events_size() + request.leases_size() >= kBatchItemsMax;
}

absl::Status Target::FlushIfFull() {
  return (progress_.copied ? batch_.AtLimit() : batch_.Full()) ? Flush() : absl::OkStatus();
}

absl::Status Target::Flush() {
  etcd::v1::LoadRequest& request = batch_.request;
  bool has_keys = !request.events().empty();
  if (!has_keys && request.leases().empty()) return Report();
  // Leave the source's revision for the last batch of the copy.
  bool below_last = !progress_.copied && !in_use_;
  int64_t revision = std::max(request.revision(), progress_.target_revision);
  if (below_last && revision == progress_.target_revision && revision < source_revision_ - 1)
    ++revision;
  request.set_revision(revision);
  return Send(&batch_, /*new_revision=*/has_keys && !below_last);
}

absl::Status Target::Send(Batch* batch, bool new_revision) {
  absl::Status status = new_revision ? LoadAtNewRevision(&batch->request) : Load(&batch->request);
  if (!status.ok()) {
    // A lease that has ended explains why a put has not found it.
    absl::Status lost = renewer_.status();
    return lost.ok() ? status : lost;
  }
  for (const auto& lease : batch->request.leases()) renewer_.Add(lease.id(), lease.ttl());
  // A cleared message would keep the memory of its largest values.
  etcd::v1::LoadRequest().Swap(&batch->request);
  batch->bytes = 0;
  return Report();
}

absl::Status Target::Report() {
  progress_.leases = leases_.size();
  on_progress_(progress_);
  return renewer_.status();
}

absl::Status Target::EndCopy() {
  absl::Status status = Flush();
  last_batch_.request.set_revision(source_revision_);
  // Only an unused keyspace that receives an unused one keeps its revision.
  if (status.ok())
    status = Send(&last_batch_, in_use_ || source_revision_ > 1 || progress_.keys > 0);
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
