#include "server/request/etcd/answer_query.h"

#include "proto/foundation/base/budget.h"
#include "proto/types/etcd_keyspace.h"
#include "server/group/etcd/errors.h"
#include "server/group/etcd/lease_credential.h"
#include "server/group/etcd/range_listing.h"
#include "server/group/etcd/transaction.h"
#include "server/request/etcd/read_events.h"

namespace kvd::etcd {
namespace {

using internal::v1::EtcdAnswer;
using internal::v1::EtcdQuery;

// Of one page: about a millisecond or two of the loop. A page is read again after each cache miss.
size_t EtcdPageBytes() { return Budget<size_t>(256 << 10, 2 << 10); }
size_t EtcdPageCountedBytes() { return Budget<size_t>(4 << 20, 8 << 10); }
// At most kCopiedRowsMax (api/copies_service.cc): a snapshot needs every row of a page.
uint64_t EtcdPageVersions() { return Budget<uint64_t>(4'000, 16); }
int EtcdPageLeases() { return Budget(20'000, 3); }

// As in EtcdAnswer.Page.expiries.
uint64_t ExpiryMillis(const Row& row) {
  uint64_t end_ms = shard::EndOf(row.expiry);
  return end_ms != 0 ? end_ms : MillisOf(row.expiry);
}

absl::Status ReadPage(const EtcdQuery::Page& asked, const KeyspaceReader& reader,
                      Timestamp safe_point, EtcdAnswer::Page* page) {
  absl::StatusOr<Timestamp> at = Timestamp(asked.timestamp());
  if (asked.timestamp() == 0) at = reader.TimestampOf(asked.revision());
  if (!at.ok()) return at.status();
  if (*at < safe_point) return Compacted();
  if (*at > reader.now()) return ReplicaBehind();
  page->set_timestamp(at->value());
  auto go_on_at = [page](std::string_view key) {
    page->set_next_key(std::string(WithoutEtcdPrefix(key)));
  };
  // Rows beyond the requested ones are counted in the index, on the next page.
  bool indexed = reader.keyspace().index.Covers(*at) && !asked.range_end().empty();
  bool from_index = indexed && (asked.keys_only() || asked.rows_max() == 0);
  size_t returned = 0, counted = 0;
  auto visit = [&](const Row& row) {
    bool only_counts = indexed && !from_index && page->kvs_size() >= asked.rows_max();
    if (only_counts || returned >= EtcdPageBytes() || counted >= EtcdPageCountedBytes()) {
      go_on_at(row.key);
      return false;
    }
    page->set_count(page->count() + 1);
    counted += row.value.size();
    if (page->kvs_size() < asked.rows_max()) {
      if (row.expiry)
        (*page->mutable_expiries())[static_cast<uint32_t>(page->kvs_size())] = ExpiryMillis(row);
      row.Fill(page->add_kvs(), asked.keys_only());
      returned += row.key.size() + (asked.keys_only() ? 0 : row.value.size());
    }
    return !asked.uncounted() || page->kvs_size() < asked.rows_max();
  };
  // The values of a long range would only displace other data from the block cache.
  bool fill_cache = from_index || asked.timestamp() == 0;
  auto next = reader.Scan(
      StoredRange(from_index ? kIndexPrefix : reader.prefix(), asked.key(), asked.range_end()), *at,
      visit, EtcdPageVersions(), /*examined_unit_bytes=*/0, fill_cache);
  if (next.ok() && next->has_value()) go_on_at(**next);
  return next.status();
}

// A query is evaluated in one step of the loop. Only a command can read long history in pages.
absl::Status ReadTxn(const EtcdQuery& query, const KeyspaceReader& reader, EtcdAnswer* answer) {
  auto scan = [&](const RangeAt& wanted, RowVisitor visit) {
    for (KeyRange rest = wanted.range;;) {
      auto page = ScanRangePage(reader, rest, wanted.at, visit);
      if (!page.ok() || !page->resume) return page.status();
      answer->set_deferred(page->mostly_dead && query.may_defer());
      if (answer->deferred()) return absl::AbortedError("deferred");
      rest.start = *page->resume;
    }
  };
  etcdserverpb::RequestOp operation;
  *operation.mutable_request_txn() = query.txn();
  absl::Status status = Transaction(&reader, scan).Run(operation, answer->mutable_operation());
  if (!answer->deferred()) return status;
  answer->clear_operation();
  return absl::OkStatus();
}

bool MayRenew(const EtcdQuery& query, const LeaseRecord& lease) {
  if (query.lease_owner().empty()) return true;
  if (lease.owner != query.lease_owner()) return false;
  return !query.has_excluded_credential() ||
         !LeaseCredential::Decode(query.excluded_credential())
              .Excludes(LeaseCredential::Decode(lease.credential), lease.granted);
}

void KeepAlive(const EtcdQuery& query, shard::DataGroup* group, MonotonicTime now,
               EtcdAnswer* answer) {
  const int64_t id = query.keep_alive().id();
  answer->mutable_lease()->set_id(id);
  auto lease = group->meta().etcd.leases.find(id);
  LeaseClock& clock = group->handlers().etcd.lease_clock();
  if (lease == group->meta().etcd.leases.end() || clock.Left(id, now) == Duration::zero()) return;
  if (!MayRenew(query, lease->second)) return answer->set_foreign_lease(true);
  clock.Set(id, lease->second.ttl_s, now);
  answer->mutable_lease()->set_ttl(lease->second.ttl_s);
}

absl::Status ReadLease(const etcdserverpb::LeaseTimeToLiveRequest& asked,
                       const KeyspaceReader& reader, Duration left,
                       etcdserverpb::LeaseTimeToLiveResponse* out) {
  out->set_id(asked.id());
  out->set_ttl(-1);
  auto lease = reader.keyspace().leases.find(asked.id());
  if (lease == reader.keyspace().leases.end()) return absl::OkStatus();
  out->set_ttl(left / std::chrono::seconds(1));
  out->set_grantedttl(lease->second.ttl_s);
  if (!asked.keys()) return absl::OkStatus();
  constexpr size_t kFieldBytes = 4;
  size_t bytes = 0;
  absl::Status read = reader.ScanLease(asked.id(), [&](std::string_view key) {
    out->add_keys(key.data(), key.size());
    bytes += key.size() + kFieldBytes;
    return bytes <= kReturnedBytesMax;
  });
  if (!read.ok() || bytes <= kReturnedBytesMax) return read;
  return Exhausted(absl::StrCat("the keys of lease ", asked.id(), " have over ",
                                kReturnedBytesMax >> 20, " MiB, and can't be listed"));
}

void ListLeases(int64_t from, const Keyspace& keyspace, EtcdAnswer::Leases* out) {
  auto lease = keyspace.leases.lower_bound(from);
  for (; lease != keyspace.leases.end() && out->leases_size() < EtcdPageLeases(); ++lease) {
    etcdserverpb::LeaseGrantRequest* listed = out->add_leases();
    listed->set_id(lease->first);
    listed->set_ttl(lease->second.ttl_s);
  }
  out->set_more(lease != keyspace.leases.end());
}

void ReadStatus(bool with_bytes, const shard::DataGroup& group, EtcdAnswer::Status* out) {
  out->set_compact_revision(group.meta().etcd.compacted);
  out->set_commit_index(group.host().core(group.group()).commit_index().value());
  out->set_applied_index(group.meta().applied.index.value());
  out->set_charged_bytes(group.meta().etcd.index.bytes());
  out->set_leases(group.meta().etcd.leases.size());
  if (!with_bytes) return;
  auto [begin, end] = storage::GroupBounds(group.group());
  out->set_bytes(group.engine().ApproximateBytes(begin, end));
}

}  // namespace

bool ReadsRange(const std::string& query) {
  EtcdQuery parsed;
  return parsed.ParseFromString(query) && !parsed.page().range_end().empty();
}

absl::Status AnswerQuery(const EtcdQuery& query, shard::DataGroup* group, MonotonicTime now,
                         EtcdAnswer* answer) {
  const shard::GroupMeta& meta = group->meta();
  if (meta.etcd.revision < query.stale_from()) return ReplicaBehind();
  absl::Status serves = meta.etcd.CheckServes(query.keyspace(), query.keyspace_id());
  if (!serves.ok()) return serves;
  if ((query.has_keep_alive() || query.has_time_to_live()) && !group->ready())
    return absl::UnavailableError("this replica is not the leader");
  // The links from leases to keys are not copied.
  if ((query.has_keep_alive() || query.time_to_live().keys()) && !meta.standby.writable())
    return meta.standby.CheckWritable();
  answer->set_revision(meta.etcd.revision);
  answer->set_term(group->host().core(group->group()).term().value());
  answer->set_leader(group->host().LeaderStore(group->group()).value());
  KeyspaceReader reader(&group->engine(), group->group(), &meta.etcd, group->current_rows(),
                        meta.ReadTime());
  switch (query.query_case()) {
    case EtcdQuery::kPage:
      return ReadPage(query.page(), reader, meta.safe_point, answer->mutable_page());
    case EtcdQuery::kTxn: return ReadTxn(query, reader, answer);
    case EtcdQuery::kEvents:
      if (meta.standby.is_standby() && meta.standby.role.successor &&
          query.events().from() > meta.etcd.revision)
        return meta.standby.CheckNotReplaced();
      return ReadEvents(query.events(), *group, reader, answer->mutable_events());
    case EtcdQuery::kTimeToLive:
      return ReadLease(query.time_to_live(), reader,
                       group->handlers().etcd.lease_clock().Left(query.time_to_live().id(), now),
                       answer->mutable_lease());
    case EtcdQuery::kKeepAlive: KeepAlive(query, group, now, answer); break;
    case EtcdQuery::kLeasesFrom:
      ListLeases(query.leases_from(), meta.etcd, answer->mutable_leases());
      break;
    default: ReadStatus(query.size(), *group, answer->mutable_status());
  }
  return absl::OkStatus();
}

}  // namespace kvd::etcd
