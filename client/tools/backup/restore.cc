#include "client/tools/backup/restore.h"

#include <algorithm>
#include <map>
#include <set>

#include "absl/strings/str_cat.h"
#include "client/tools/backup/bulk_writer.h"
#include "client/tools/backup/data_file.h"
#include "client/tools/backup/restore_tables.h"
#include "kvd/v1/kv.grpc.pb.h"
#include "proto/types/etcd_keyspace.h"
#include "proto/types/lease_records.h"
#include "proto/types/recipe_keys.h"
#include "proto/types/timestamp.h"
#include "proto/util/budget.h"
#include "proto/util/bytes.h"
#include "proto/util/limits.h"

namespace kvd::backup {
namespace {

using std::chrono::milliseconds;

class Restoration {
 public:
  Restoration(const RestoreOptions& options, Client* client, EtcdLeases* etcd_leases)
      : options_(options), client_(client), etcd_leases_(etcd_leases), writer_(client) {}

  absl::StatusOr<uint64_t> Run(const std::vector<Link>& chain) {
    absl::Status status = ReadLeases(chain);
    if (status.ok() && NeedsEtcdApi(chain)) status = etcd_leases_->Check();
    if (status.ok() && !options_.replace) status = CheckRangeIsEmpty();
    if (status.ok()) status = tables_.Plan(chain);
    // Every check belongs above this line, every change below it.
    if (status.ok() && options_.dry_run) return 0;
    if (status.ok()) status = MakeRoom();
    if (!status.ok()) return status;
    for (const Link& link : chain) {
      if (status.ok()) status = ReadRows(link, [&](Row& row) { return Take(row, link.full()); });
    }
    if (status.ok()) status = WriteChanges();
    if (status.ok()) status = tables_.Finish();
    if (status.ok()) status = WriteLeases();
    absl::StatusOr<uint64_t> etcd_ended = status.ok() ? etcd_leases_->Write() : status;
    if (etcd_ended.ok()) return ended_ + *etcd_ended;
    return Incomplete(etcd_ended.status());
  }

 private:
  // Reads, and so checks, the whole chain.
  absl::Status ReadLeases(const std::vector<Link>& chain) {
    std::map<std::string, v1::Version> records;
    for (const Link& link : chain) {
      absl::Status read = ReadOwnRows(link, [&](Row& row) {
        if (row.version().version() > options_.at) return absl::OkStatus();
        // Also of versions that a later link replaces: they must not be written without a lease.
        if (auto record = lease::ParseRecordKey(row.key());
            record && !record->key.empty() && !row.deleted())
          attached_[{record->key, row.version().version()}] = record->lease;
        records.erase(row.key());
        if (!row.deleted()) records.emplace(row.key(), row.version());
        return absl::OkStatus();
      });
      if (!read.ok()) return read;
    }
    for (const auto& [key, version] : records) {
      if (auto owned = lease::ParseOwnerKey(key)) owners_[*owned] = version.value();
      auto record = lease::ParseRecordKey(key);
      if (record && record->key.empty())
        ttls_[record->lease] = milliseconds(lease::DecodeTtl(version.value()));
    }
    return absl::OkStatus();
  }

  bool NeedsEtcdApi(const std::vector<Link>& chain) const {
    return options_.range.Overlaps(EtcdRange()) &&
           std::any_of(chain.begin(), chain.end(),
                       [](const Link& link) { return link.manifest.etcd_leases(); });
  }

  absl::Status MakeRoom() {
    absl::Status status = tables_.Begin();
    if (status.ok() && options_.replace) status = tables_.DeleteRows();
    return status.ok() ? status : Incomplete(status);
  }

  static absl::Status Incomplete(const absl::Status& cause) {
    return absl::Status(
        cause.code(),
        absl::StrCat(cause.message(), "; the restore is incomplete: run it again with --replace"));
  }

  absl::Status CheckRangeIsEmpty() {
    const KeyRange& range = options_.range;
    auto scanner = client_->Scan({.start = range.start, .end = range.end, .limit = 1});
    if (!scanner->Next()) return scanner->status();
    return absl::FailedPreconditionError(
        absl::StrCat("the cluster has keys in the range to restore, such as ",
                     Printable(scanner->key()), "; --replace deletes them first"));
  }

  absl::Status Take(Row& row, bool full) {
    if (!attached_.empty() && row.key().ends_with('#')) counters_.insert(row.key());
    if (IsOwnKey(row.key()) || !options_.range.Contains(row.key()) ||
        row.version().version() > options_.at)
      return absl::OkStatus();
    size_t bytes = row.key().size() + row.version().value().size();
    options_.progress(++rows_, bytes_ += bytes);
    if (tables_.Handles(row.key())) return absl::OkStatus();
    leased_.erase(row.key());
    // A lease's record has the version of the put, whatever modifications followed.
    if (row.version().put_version() != 0)
      row.mutable_version()->set_version(row.version().put_version());
    if (!attached_.empty() && attached_.contains({row.key(), row.version().version()})) {
      leased_[row.key()] = row.version();
      row.set_deleted(true);
    }
    if (etcd_leases_->Hold(row)) row.set_deleted(true);
    if (full) return Write(row);
    // Only the last change of each key is written.
    changes_[row.key()].Swap(&row);
    change_bytes_ += bytes + sizeof(Row) + sizeof(v1::Version);
    return change_bytes_ < Budget(size_t{64} << 20, 4096) ? absl::OkStatus() : WriteChanges();
  }

  // The time left until the version expires; zero if it never does. A version that has expired
  // gives nothing, and is counted in `ended_`.
  std::optional<milliseconds> TtlOf(const v1::Version& version) {
    if (version.expires_at() == 0) return milliseconds(0);
    auto passed = std::chrono::floor<milliseconds>(std::chrono::steady_clock::now() - began_);
    milliseconds left = milliseconds(MillisOf(Timestamp(version.expires_at()))) -
                        milliseconds(MillisOf(Timestamp(options_.now))) - passed;
    // The clock of this cluster can be behind that of the backup's.
    if (left.count() > 0) return std::min(left, milliseconds(kTtlMillisMax));
    ++ended_;
    return std::nullopt;
  }

  absl::Status Write(Row& row) {
    std::optional<milliseconds> ttl = row.deleted() ? std::nullopt : TtlOf(row.version());
    if (!ttl) return writer_.Add(Operation::Delete(row.key()));
    return writer_.Add(
        Operation::Put(row.key(), std::move(*row.mutable_version()->mutable_value())), *ttl);
  }

  absl::Status WriteChanges() {
    absl::Status status = writer_.Flush();
    for (auto& [key, row] : changes_) {
      if (status.ok()) status = Write(row);
    }
    changes_.clear();
    change_bytes_ = 0;
    return status.ok() ? writer_.Flush() : status;
  }

  // Whether a key with a lease is the holder or a waiter of a lock, election or barrier.
  bool IsPlace(const std::string& key, const v1::Version& version) const {
    auto name = recipes::NameOfPlace(key, version.value());
    return name && counters_.contains(recipes::CounterOf(*name));
  }

  // NOT_FOUND if the lease has ended during the restore, or another lease has its id.
  absl::Status GrantAgain(uint64_t id, milliseconds ttl) {
    v1::LeaseRequest request;
    request.set_action(v1::LeaseRequest::GRANT);
    request.add_lease_ids(id);
    request.set_ttl_ms(static_cast<uint64_t>(ttl.count()));
    request.mutable_restore()->set_owner(owners_[id]);
    request.mutable_restore()->set_ended_before(options_.now);
    absl::Status status = options_.stores->Call(&v1::Kv::Stub::Lease, request).status();
    bool gone = absl::IsFailedPrecondition(status) || absl::IsAlreadyExists(status);
    return gone ? absl::NotFoundError(status.message()) : status;
  }

  // Last, so that holders have a whole term to come back.
  absl::Status WriteLeases() {
    std::map<uint64_t, std::vector<std::string>> keys;
    std::set<uint64_t> of_places;
    for (const auto& [key, version] : leased_) {
      uint64_t id = attached_.at({key, version.version()});
      // A lock may have had other holders since: its key would let fenced writes pass again.
      if (IsPlace(key, version)) {
        of_places.insert(id);
        ++ended_;
      } else {
        keys[id].push_back(key);
      }
    }
    for (const auto& [id, ttl] : ttls_) {
      if (!keys.contains(id) && (options_.range != KeyRange() || of_places.contains(id))) continue;
      absl::Status status = GrantAgain(id, ttl);
      for (const std::string& key : keys[id]) {
        std::optional<milliseconds> left = TtlOf(leased_[key]);
        if (status.ok() && left)
          status = client_->PutWithLease(key, leased_[key].value(), id, {.ttl = *left}).status();
        if (!status.ok() && left) ++ended_;
      }
      if (!status.ok() && !absl::IsNotFound(status)) return status;
    }
    return absl::OkStatus();
  }

  const RestoreOptions& options_;
  Client* const client_;
  EtcdLeases* const etcd_leases_;
  const std::chrono::steady_clock::time_point began_ = std::chrono::steady_clock::now();
  BulkWriter writer_;
  RestoredTables tables_{options_, client_};
  std::map<uint64_t, milliseconds> ttls_;                          // by lease
  std::map<std::pair<std::string, uint64_t>, uint64_t> attached_;  // lease by key and version
  std::map<std::string, v1::Version> leased_;                      // held back for WriteLeases
  std::map<uint64_t, std::string> owners_;                         // by lease
  std::set<std::string> counters_;  // keys that may be the counters of recipes
  std::map<std::string, Row> changes_;
  size_t change_bytes_ = 0;
  uint64_t rows_ = 0, bytes_ = 0, ended_ = 0;
};

}  // namespace

absl::StatusOr<uint64_t> Restore(const std::vector<Link>& chain, const RestoreOptions& options,
                                 Client* client, EtcdLeases* etcd_leases) {
  return Restoration(options, client, etcd_leases).Run(chain);
}

}  // namespace kvd::backup
