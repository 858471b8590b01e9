#include "client/tools/backup/restore.h"

#include <algorithm>
#include <map>
#include <set>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "client/tools/atomic/atomic_change.h"
#include "client/tools/backup/leases/kvd_leases.h"
#include "client/tools/backup/live_comparison.h"
#include "client/tools/backup/narrow_chain.h"
#include "client/tools/backup/restore_tables.h"
#include "client/tools/rows/batch_writer.h"
#include "proto/archive/frame_reader.h"
#include "proto/collection/keys.h"
#include "proto/foundation/base/budget.h"
#include "proto/foundation/base/limits.h"
#include "proto/foundation/base/status_message.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/types/etcd_keyspace.h"
#include "proto/types/etcd_lock_keys.h"
#include "proto/types/lease_records.h"
#include "proto/types/recipe_keys.h"
#include "proto/types/timestamp.h"

namespace kvd::backup {
namespace {

using std::chrono::milliseconds;

// Whether the number that ends the key is about the time of its put, in microseconds.
bool IsNumberedByClock(std::string_view key, const v1::Version& version) {
  constexpr uint64_t kSkewMillisMax = 3'600'000;
  const uint64_t number_ms =
      recipes::NumberIn("", key.substr(key.size() - recipes::kNumberDigits)).value_or(0) / 1'000;
  const uint64_t put_ms = MillisOf(Timestamp(version.version()));
  return std::max(number_ms, put_ms) - std::min(number_ms, put_ms) <= kSkewMillisMax;
}

class Restoration {
 public:
  Restoration(const RestoreOptions& options, Client* client, EtcdLeases* etcd_leases)
      : options_(options), client_(client), etcd_leases_(etcd_leases), writer_(client) {}

  absl::Status Check(const std::vector<Link>& chain) {
    absl::Status status = NeedsEtcdApi(chain) ? etcd_leases_->Check() : absl::OkStatus();
    if (status.ok() && !options_.replace) status = CheckRangeIsEmpty();
    return status.ok() ? tables_.Plan(chain) : status;
  }

  absl::StatusOr<RestoreResult> Run(const std::vector<Link>& chain) {
    ReadLeases();
    absl::Status status = Check(chain);
    if (status.ok()) {
      status = options_.dry_run           ? CountChanges(chain)
               : options_.load            ? LoadOnStores(chain)
               : options_.bulk != nullptr ? WriteAtomically(chain)
                                          : WriteInBatches(chain);
    }
    if (!status.ok()) return status;
    result_.type_changes = tables_.TypeChanges();
    if (options_.dry_run) return result_;
    status = WriteLeases();
    absl::StatusOr<uint64_t> etcd_ended = status.ok() ? etcd_leases_->Write() : status;
    if (!etcd_ended.ok()) return Incomplete(etcd_ended.status());
    result_.ended += *etcd_ended;
    return result_;
  }

 private:
  absl::Status CountChanges(const std::vector<Link>& chain) {
    if (!options_.replace) return absl::OkStatus();
    add_ = [](const BulkRow&) { return absl::OkStatus(); };
    LiveComparison comparison(chain, options_, attached_);
    absl::StatusOr<bool> compares = comparison.Prepare();
    return compares.ok() && *compares ? WriteDifferences(&comparison) : compares.status();
  }

  // With `replace` the change is exclusive: a write after the comparison would survive the restore.
  absl::Status WriteAtomically(const std::vector<Link>& chain) {
    AtomicChange change{.range = options_.range,
                        .descriptors = tables_.Changed(),
                        .options = {.duplicates = BulkDuplicates::kLastWins,
                                    .kind = "restore",
                                    .description = "as of " + TimeOf(options_.at),
                                    .exclusive = options_.replace,
                                    .cancel = options_.cancel}};
    auto produce = [&](uint64_t /*opened*/, const AddRow& add) {
      add_ = add;
      result_ = {};
      leased_.clear();
      rows_ = bytes_ = 0;
      LiveComparison comparison(chain, options_, attached_);
      absl::StatusOr<bool> compares = options_.replace ? comparison.Prepare() : false;
      if (!compares.ok()) return compares.status();
      return *compares ? WriteDifferences(&comparison) : WriteAll(chain);
    };
    absl::StatusOr<BulkResult> committed = RunAtomicChange(options_.bulk, change, produce);
    if (committed.ok()) result_.committed = *committed;
    return committed.status();
  }

  // Reads only the keys that WriteLeases needs.
  absl::Status LoadOnStores(const std::vector<Link>& chain) {
    std::set<std::string> keys;
    for (const auto& [put, lease] : attached_) {
      if (options_.range.Contains(put.first)) keys.insert(put.first);
    }
    add_ = [](const BulkRow&) { return absl::OkStatus(); };
    for (const Link& link : NarrowChainToLeasedKeys(chain, keys)) {
      absl::Status read = ReadRows(link, [&](Row& row) {
        return Select(row) && keys.contains(row.key()) ? Take(row, /*at_once=*/true)
                                                       : CheckNotCancelled(options_.cancel);
      });
      if (!read.ok()) return read;
    }
    // The stores do not recognise a lease from before cluster version 8.
    if (!std::ranges::all_of(leased_, [](const auto& entry) { return entry.second.leased(); }))
      return WriteAtomically(chain);
    auto loaded = options_.load(tables_.Changed());
    if (!loaded.ok()) return loaded.status();
    if (!*loaded) return WriteAtomically(chain);
    result_ = **loaded;
    options_.progress(result_.committed.rows + result_.ended + leased_.size(), 0);
    return absl::OkStatus();
  }

  absl::Status WriteInBatches(const std::vector<Link>& chain) {
    LiveComparison comparison(chain, options_, attached_);
    absl::StatusOr<bool> compares = options_.replace ? comparison.Prepare() : false;
    if (!compares.ok()) return compares.status();
    absl::Status status = tables_.Begin();
    if (status.ok()) status = *compares ? WriteDifferences(&comparison) : WriteAll(chain);
    if (status.ok()) status = WriteChanges();
    if (status.ok()) status = tables_.Finish();
    return status.ok() ? status : Incomplete(status);
  }

  void ReadLeases() {
    std::map<std::string, v1::Version> records;
    for (const Row& row : options_.metadata) {
      if (!IsOwnKey(row.key())) continue;
      // Also of versions that a later link replaces: they must not be written without a lease.
      if (auto record = lease::ParseRecordKey(row.key());
          record && !record->key.empty() && !row.deleted())
        attached_[{record->key, row.version().version()}] = record->lease;
      records.erase(row.key());
      if (!row.deleted()) records.emplace(row.key(), row.version());
    }
    for (const auto& [key, version] : records) {
      if (auto owned = lease::ParseOwnerKey(key)) owners_[*owned] = version.value();
      auto record = lease::ParseRecordKey(key);
      if (record && record->key.empty())
        ttls_[record->lease] = milliseconds(lease::DecodeTtl(version.value()));
    }
  }

  bool NeedsEtcdApi(const std::vector<Link>& chain) const {
    return options_.range.Overlaps(EtcdRegion()) &&
           std::any_of(chain.begin(), chain.end(),
                       [](const Link& link) { return link.manifest.etcd_leases(); });
  }

  absl::Status DeleteLiveKeys() {
    if (!add_) return tables_.DeleteRows();
    const KeyRange& range = options_.range;
    auto scanner = client_->Scan({.start = range.start, .end = range.end, .keys_only = true});
    while (scanner->Next()) {
      if (tables_.Handles(scanner->key()) || Omits(scanner->key())) continue;
      absl::Status deleted = Delete(scanner->key());
      if (!deleted.ok()) return deleted;
    }
    return scanner->status();
  }

  absl::Status WriteAll(const std::vector<Link>& chain) {
    absl::Status status = options_.replace ? DeleteLiveKeys() : absl::OkStatus();
    for (const Link& link : chain) {
      auto take = [&](Row& row) {
        return Select(row) ? Take(row, /*at_once=*/link.full()) : absl::OkStatus();
      };
      if (status.ok()) status = ReadRows(link, take);
    }
    return status;
  }

  absl::Status WriteDifferences(LiveComparison* comparison) {
    RestoreChanges& changes = result_.changes.emplace();
    using Verdict = LiveComparison::Verdict;
    auto take = [&](Row& row, Verdict verdict) {
      if (!Select(row) || verdict == Verdict::kSkip) return CheckNotCancelled(options_.cancel);
      const bool deleted = row.deleted();
      const uint64_t ended = result_.ended;
      absl::Status taken = Take(row, /*at_once=*/true);
      auto leased = leased_.find(row.key());
      bool omitted = deleted || result_.ended != ended ||
                     (leased != leased_.end() && IsPlace(leased->first, leased->second));
      if (!omitted) ++changes.written;
      if (omitted && verdict == Verdict::kDiffers) ++changes.deleted;
      return taken;
    };
    absl::Status status = comparison->Run(take, [&](const std::string& key) {
      if (tables_.Handles(key) || Omits(key)) return absl::OkStatus();
      ++changes.deleted;
      return Delete(key);
    });
    changes.unchanged = comparison->unchanged();
    return status;
  }

  static absl::Status Incomplete(const absl::Status& cause) {
    return WithSuffix(cause,
                      "; the restore is incomplete: run it again with --replace, which also "
                      "reverts later writes to its range");
  }

  absl::Status CheckRangeIsEmpty() {
    const KeyRange& range = options_.range;
    auto scanner = client_->Scan({.start = range.start, .end = range.end, .limit = 1});
    if (!scanner->Next()) return scanner->status();
    return absl::FailedPreconditionError(absl::StrCat(
        "the cluster has keys in the range to restore, such as ", Printable(scanner->key()),
        "; --replace overwrites them, and deletes those that the backup lacks"));
  }

  bool Omits(const std::string& key) const {
    return options_.bulk != nullptr && IsInEtcdRegion(key);
  }

  // Counts a row of the chain, and returns whether it is restored as an ordinary key.
  bool Select(const Row& row) {
    if (!attached_.empty() && row.key().ends_with('#')) counters_.insert(row.key());
    if (IsOwnKey(row.key()) || !options_.range.Contains(row.key()) ||
        row.version().version() > options_.at || Omits(row.key()))
      return false;
    options_.progress(++rows_, bytes_ += row.key().size() + row.version().value().size());
    return !tables_.Handles(row.key());
  }

  // `at_once`: no other write of the key can be in flight.
  absl::Status Take(Row& row, bool at_once) {
    size_t bytes = row.key().size() + row.version().value().size();
    leased_.erase(row.key());
    // A lease's record has the version of the put, whatever modifications followed.
    if (row.version().put_version() != 0)
      row.mutable_version()->set_version(row.version().put_version());
    if (!attached_.empty() && attached_.contains({row.key(), row.version().version()})) {
      leased_[row.key()] = row.version();
      row.set_deleted(true);
    }
    // A revived holder of an etcd lock could act beside the holders that have followed it.
    if (!row.deleted() && IsEtcdLockKey(row.key(), row.version().etcd_lease().id())) {
      ++result_.ended;
      row.set_deleted(true);
    }
    if (etcd_leases_->Hold(row)) row.set_deleted(true);
    if (absl::Status kept = KeepHigherCounter(row); !kept.ok()) return kept;
    if (at_once || add_) return Write(row);
    // Only the last change of each key is written.
    changes_[row.key()].Swap(&row);
    change_bytes_ += bytes + sizeof(Row) + sizeof(v1::Version);
    return change_bytes_ < Budget(size_t{64} << 20, 4096) ? absl::OkStatus() : WriteChanges();
  }

  // The numbers of a queue's items and of a lock's holders must not repeat.
  absl::Status KeepHigherCounter(Row& row) {
    uint64_t saved = 0, present = 0;
    if (!options_.replace || row.deleted() || !row.key().ends_with('#') ||
        !absl::SimpleAtoi(row.version().value(), &saved))
      return absl::OkStatus();
    auto live = client_->Get(row.key());
    if (live.ok() && live->has_value() && absl::SimpleAtoi((*live)->bytes, &present) &&
        present > saved) {
      row.mutable_version()->set_value((*live)->bytes);
      row.mutable_version()->set_expires_at((*live)->expires_at);
    }
    return live.status();
  }

  // The time left until the version expires; zero if it never does. A version that has expired
  // gives nothing, and is counted in `result_`.
  std::optional<milliseconds> TtlOf(const v1::Version& version) {
    if (version.expires_at() == 0) return milliseconds(0);
    auto passed = std::chrono::floor<milliseconds>(std::chrono::steady_clock::now() - began_);
    milliseconds left = milliseconds(MillisOf(Timestamp(version.expires_at()))) -
                        milliseconds(MillisOf(Timestamp(options_.now))) - passed;
    // The clock of this cluster can be behind that of the backup's.
    if (left.count() > 0) return std::min(left, milliseconds(kTtlMillisMax));
    ++result_.ended;
    return std::nullopt;
  }

  absl::Status Delete(const std::string& key) {
    return add_ ? add_({.key = key, .deletes = true}) : writer_.Add(Operation::Delete(key));
  }

  absl::Status Write(Row& row) {
    std::optional<milliseconds> ttl = row.deleted() ? std::nullopt : TtlOf(row.version());
    if (!ttl && (row.deleted() || !add_ || !collections::HasRecordForm(row.key())))
      return Delete(row.key());
    if (add_) {
      uint64_t latest_ms = MillisOf(Timestamp(options_.now)) + kTtlMillisMax;
      uint64_t expires_at_ms = std::min(MillisOf(Timestamp(row.version().expires_at())), latest_ms);
      return add_(
          {.key = row.key(), .value = row.version().value(), .expires_at_ms = expires_at_ms});
    }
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

  // Whether a key with a lease is the holder or a waiter of a lock, election or barrier, or the
  // claim of a work item.
  bool IsPlace(const std::string& key, const v1::Version& version) const {
    auto name = recipes::NameOfPlace(key, version.value());
    // The counter of a lock can expire while the lock is held.
    if (name && IsNumberedByClock(key, version)) return true;
    if (recipes::ItemOfClaim(key))
      name = std::string_view(key).substr(0, key.size() - recipes::kNumberDigits - 1);
    return name && counters_.contains(recipes::CounterOf(*name));
  }

  // Last, so that holders have a whole term to come back.
  absl::Status WriteLeases() {
    std::map<uint64_t, std::vector<LeasedKey>> keys;
    std::set<uint64_t> of_places;
    for (const auto& [key, version] : leased_) {
      uint64_t id = attached_.at({key, version.version()});
      // A lock may have had other holders since: its key would let fenced writes pass again.
      if (IsPlace(key, version)) {
        of_places.insert(id);
        ++result_.ended;
      } else if (std::optional<milliseconds> left = TtlOf(version)) {
        LeasedKey& added = keys[id].emplace_back(LeasedKey{key, version.value(), std::nullopt});
        if (left->count() != 0) added.expires = std::chrono::steady_clock::now() + *left;
      }
    }
    std::vector<SavedLease> leases;
    for (const auto& [id, ttl] : ttls_) {
      if (!keys.contains(id) && (options_.range != KeyRange() || of_places.contains(id))) continue;
      leases.push_back({id, ttl, owners_[id], std::move(keys[id])});
    }
    absl::StatusOr<uint64_t> omitted =
        WriteKvdLeases(leases, {options_.stores, client_, options_.now, options_.cancel});
    result_.ended += omitted.value_or(0);
    return omitted.status();
  }

  const RestoreOptions& options_;
  Client* const client_;
  EtcdLeases* const etcd_leases_;
  const std::chrono::steady_clock::time_point began_ = std::chrono::steady_clock::now();
  BatchWriter writer_;
  AddRow add_;  // if set, it receives the rows instead of writer_; the last row of a key counts
  RestoredTables tables_{options_, client_};
  std::map<uint64_t, milliseconds> ttls_;  // by lease
  AttachedLeases attached_;
  std::map<std::string, v1::Version> leased_;  // held back for WriteLeases
  std::map<uint64_t, std::string> owners_;     // by lease
  std::set<std::string> counters_;             // keys that may be the counters of recipes
  std::map<std::string, Row> changes_;
  size_t change_bytes_ = 0;
  uint64_t rows_ = 0, bytes_ = 0;
  RestoreResult result_;
};

}  // namespace

absl::Status CheckRestore(const std::vector<Link>& chain, const RestoreOptions& options,
                          Client* client, EtcdLeases* etcd_leases) {
  return Restoration(options, client, etcd_leases).Check(NarrowChain(chain, options.range));
}

absl::StatusOr<RestoreResult> Restore(const std::vector<Link>& chain, const RestoreOptions& options,
                                      Client* client, EtcdLeases* etcd_leases) {
  return Restoration(options, client, etcd_leases).Run(NarrowChain(chain, options.range));
}

}  // namespace kvd::backup
