#include "client/tools/history/undo.h"

#include <algorithm>
#include <set>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/tools/atomic/keyspace_growth.h"
#include "client/tools/history/revived_items.h"
#include "client/tools/history/undo_collections.h"
#include "client/tools/history/undo_rule.h"
#include "client/tools/history/undo_tables.h"
#include "client/tools/rows/batch_writer.h"
#include "client/tools/tables/table_transfer.h"
#include "proto/foundation/base/status_message.h"
#include "proto/types/recipe_keys.h"
#include "proto/types/timestamp.h"

namespace kvd::history {
namespace {

absl::Status DiscardRow(const BulkRow& /*row*/) { return absl::OkStatus(); }

class Reversion {
 public:
  Reversion(Client* client, Bulk* bulk, client::AnyStore* stores, const UndoOptions& options)
      : client_(client),
        bulk_(bulk),
        stores_(stores),
        options_(options),
        reader_(client, stores),
        leases_(client, stores, options.to) {}

  absl::StatusOr<UndoResult> Run() {
    std::optional<KeyRange> etcd = backup::EtcdPartOf(options_.range);
    absl::Status status = reader_.Settle(options_.range, options_.to);
    if (status.ok() && options_.until != 0) status = PrepareLimit();
    if (status.ok() && etcd) status = CheckKeyspacesFit(*etcd);
    if (status.ok()) status = RevertInBulk();
    if (status.ok() && etcd) status = RevertInBatches(*etcd);
    for (const SinglePut& put : single_puts_) {
      if (status.ok()) status = Put(put);
    }
    if (status.ok()) return result_;
    if (result_.first_write == 0) return status;
    return WithSuffix(status, "; the undo is incomplete: run it again ", "with --to ", options_.to,
                      options_.until != 0 ? absl::StrCat(" --until ", options_.until) : "");
  }

 private:
  absl::Status PrepareLimit() {
    absl::Status settled = reader_.Settle(options_.range, options_.until);
    if (!settled.ok()) return settled;
    auto reverted = RevertedWrites::After(options_.until, stores_);
    if (reverted.ok()) reverted_ = *reverted;
    return reverted.status();
  }

  // The descriptors whose keys lie in the range are reverted like all other keys.
  absl::StatusOr<DescriptorRows> PlanDescriptors(uint64_t now) {
    if (PrefixRange(".kvd").Contains(options_.range)) return DescriptorRows();
    auto catalog = tables::ReadCatalog(client_, options_.range, options_.to);
    if (!catalog.ok()) return catalog.status();
    auto had_rows = [this](const KeyRange& part) {
      return tables::HasKeys(client_, part, options_.to);
    };
    tables::TableTransfer transfer(
        client_, {"undo", options_.range, *std::move(catalog), /*replaces=*/true, had_rows});
    absl::Status planned = transfer.Plan();
    if (!planned.ok()) return planned;
    DescriptorRows rows = transfer.ChangedDescriptors();
    kept_descriptors_.clear();
    for (const auto& [key, value] : rows) {
      if (options_.until == 0) break;
      auto keeps = KeepsDescriptor(client_, &reader_, options_, reverted_,
                                   std::string(TableOfKey(key)), now);
      if (!keeps.ok()) return keeps.status();
      if (*keeps) kept_descriptors_.insert(key);
    }
    std::erase_if(rows, [this](const auto& row) {
      return options_.range.Contains(row.first) || kept_descriptors_.contains(row.first);
    });
    return rows;
  }

  absl::Status Compare(const RangeComparison& comparison, UndoRows* rows,
                       const backup::AddRow& add) {
    now_ = std::max(now_, comparison.until());
    now_read_at_ = std::chrono::steady_clock::now();
    RevertedCollections collections(&options_);
    RevivedItems revived(client_, options_.range, options_.to);
    absl::Status compared = comparison.ForEach([&](const ChangedKey& changed) {
      absl::Status status =
          backup::CheckNotCancelled(result_.first_write == 0 ? options_.cancel : nullptr);
      if (status.ok()) status = revived.Note(changed, now_);
      if (!status.ok() || kept_descriptors_.contains(changed.key)) return status;
      absl::StatusOr<bool> misdirected = ClaimsReplacedItem(changed, comparison.until());
      if (!misdirected.ok()) return misdirected.status();
      collections.Note(changed, now_);
      return *misdirected ? rows->Delete(changed.key, add) : rows->Revert(changed, now_, add);
    });
    absl::StatusOr<uint64_t> items = compared.ok() ? revived.Count() : compared;
    if (!items.ok()) return items.status();
    rows->AddRevivedItems(*items);
    return collections.CheckUnmixed(client_, &reader_, reverted_, comparison.until());
  }

  // Whether the key is a live claim, and the undo puts another work item in the place of its own.
  // The worker would then remove that item undelivered. Released clients repeat item numbers.
  absl::StatusOr<bool> ClaimsReplacedItem(const ChangedKey& claim, uint64_t now) {
    std::optional<std::string> item = recipes::ItemOfClaim(claim.key);
    if (!item || !claim.after || !claim.after->leased || !options_.range.Contains(*item))
      return false;
    auto read_at = [&](uint64_t at) {
      return client_->Get(*item, {.consistency = Consistency::kSnapshot, .timestamp = at});
    };
    auto earlier = read_at(options_.to);
    if (!earlier.ok() || !earlier->has_value())
      return earlier.ok() ? absl::StatusOr<bool>(false) : earlier.status();
    auto present = read_at(now);
    if (!present.ok()) return present.status();
    if (!present->has_value()) return true;
    bool superseded = options_.until != 0 && (*present)->version > options_.until &&
                      !reverted_.Contains(*item, (*present)->version);
    return !superseded && (*present)->bytes != (*earlier)->bytes;
  }

  void Accept(const UndoRows& rows) {
    result_.counts.Add(rows.counts());
    single_puts_.insert(single_puts_.end(), rows.single_puts().begin(), rows.single_puts().end());
  }

  void NoteWrite(uint64_t version) {
    if (version != 0) result_.single_change = false;
    if (version != 0 && (result_.first_write == 0 || version < result_.first_write))
      result_.first_write = version;
  }

  // Compares without a lock first, so that writers wait only for the changes since then.
  absl::Status RevertInBulk() {
    std::vector<RangeComparison> parts;
    for (const KeyRange& part : backup::BulkPartsOf(options_.range))
      parts.emplace_back(&reader_, part, options_.to, options_.until, reverted_);
    if (parts.empty()) return absl::OkStatus();
    UndoRows rows(&leases_);
    bool may_differ = false;
    for (RangeComparison& part : parts) {
      absl::Status status = part.AdvanceToNow();
      bool deferred = part.scans() && !options_.dry_run;
      if (status.ok() && !deferred) status = Compare(part, &rows, DiscardRow);
      if (!status.ok()) return status;
      may_differ = may_differ || deferred || rows.counts().written + rows.counts().deleted > 0;
    }
    auto descriptors = PlanDescriptors(std::max(parts.front().until(), parts.back().until()));
    if (!descriptors.ok()) return descriptors.status();
    result_.descriptors = static_cast<uint64_t>(std::ranges::count_if(
        *descriptors, [](const auto& row) { return !IsDetailKey(row.first); }));
    if (!options_.dry_run && (may_differ || !descriptors->empty()))
      return Commit(parts, *descriptors);
    absl::Status fits = CheckPrefixesFit(parts, rows.single_puts());
    if (fits.ok()) Accept(rows);
    return fits;
  }

  absl::Status Commit(std::vector<RangeComparison>& parts, const DescriptorRows& descriptors) {
    UndoRows rows(&leases_);
    auto produce = [&](uint64_t opened, const backup::AddRow& add) {
      auto locked = PlanDescriptors(opened);
      if (!locked.ok()) return locked.status();
      if (*locked != descriptors)
        return absl::AbortedError("a table descriptor has changed during the undo: run it again");
      rows = UndoRows(&leases_);
      absl::Status status;
      for (RangeComparison& part : parts) {
        if (status.ok()) status = part.Advance(opened);
        if (status.ok()) status = Compare(part, &rows, add);
      }
      return status.ok() ? CheckPrefixesFit(parts, rows.single_puts()) : status;
    };
    backup::AtomicChange change{
        .range = options_.range,
        .descriptors = descriptors,
        .options = {.kind = kUndoKind,
                    .description = DescribeUndo(options_.to, options_.until),
                    .exclusive = true,
                    .cancel = options_.cancel}};
    auto committed = backup::RunAtomicChange(bulk_, change, produce);
    if (!committed.ok()) return committed.status();
    NoteWrite(committed->timestamp);
    result_.single_change = true;
    result_.window = committed->undo_window;
    Accept(rows);
    return absl::OkStatus();
  }

  absl::Status AddGrowth(const RangeComparison& comparison, backup::KeyspaceGrowth* growth) const {
    return comparison.ForEach([&](const ChangedKey& changed) {
      UndoAction action = UndoActionFor(changed, comparison.until());
      auto replaced = changed.after ? std::optional(changed.after->value.size()) : std::nullopt;
      if (action == UndoAction::kPut)
        growth->Add({.key = changed.key, .value = changed.before->value}, replaced);
      if (action == UndoAction::kDelete || (action == UndoAction::kExpire && replaced))
        growth->Add({.key = changed.key, .deletes = true}, replaced);
      return backup::CheckNotCancelled(options_.cancel);
    });
  }

  absl::Status CheckKeyspacesFit(const KeyRange& range) {
    auto growth = backup::KeyspaceGrowth::Read(stores_, range);
    if (!growth.ok() || !growth->has_quotas()) return growth.status();
    RangeComparison comparison(&reader_, range, options_.to, options_.until);
    absl::Status status = comparison.AdvanceToNow();
    if (status.ok()) status = AddGrowth(comparison, &*growth);
    return status.ok() ? growth->Check("undo") : status;
  }

  // The stores check a bulk change when it commits, but the single puts follow the commit.
  absl::Status CheckPrefixesFit(const std::vector<RangeComparison>& parts,
                                const std::vector<SinglePut>& single_puts) {
    if (!options_.dry_run && single_puts.empty()) return absl::OkStatus();
    auto growth = backup::KeyspaceGrowth::Read(stores_, options_.range);
    if (!growth.ok() || !growth->has_quotas()) return growth.status();
    absl::Status status;
    for (const RangeComparison& part : parts) {
      if (status.ok()) status = AddGrowth(part, &*growth);
    }
    if (status.ok()) status = growth->CheckNetEffect();
    if (!status.ok()) return status;
    growth->EndAtomicChange();
    for (const SinglePut& put : single_puts) {
      growth->Add({.key = put.key, .value = put.value},
                  put.replaced_version != 0 ? std::optional(put.replaced_bytes) : std::nullopt);
    }
    return growth->Check("undo");
  }

  // After a conflict, the keys of the applied batches no longer differ.
  absl::Status RevertInBatches(const KeyRange& range) {
    constexpr int kAttemptsMax = 20;
    RangeComparison comparison(&reader_, range, options_.to, options_.until);
    for (int attempt = 1;; ++attempt) {
      absl::Status status = comparison.AdvanceToNow();
      if (!status.ok()) return status;
      UndoRows rows(&leases_);
      backup::BatchWriter batches(client_, range, comparison.until());
      status = Compare(comparison, &rows, [&](const BulkRow& row) {
        if (options_.dry_run) return absl::OkStatus();
        std::string key(row.key);
        return batches.Add(row.deletes ? Operation::Delete(key)
                                       : Operation::Put(key, std::string(row.value)));
      });
      if (status.ok()) status = batches.Flush();
      NoteWrite(batches.applied().first_version);
      if (status.ok()) Accept(rows);
      if (!absl::IsAborted(status) || attempt == kAttemptsMax) return status;
      result_.counts.written += batches.applied().written;
      result_.counts.deleted += batches.applied().deleted;
    }
  }

  // The time until the timestamp, but at least 1 ms: a TTL of 0 means no expiry.
  std::chrono::milliseconds TtlUntil(uint64_t expires_at) const {
    using std::chrono::milliseconds;
    if (expires_at == 0) return milliseconds(0);
    auto passed = std::chrono::floor<milliseconds>(std::chrono::steady_clock::now() - now_read_at_);
    return std::max(milliseconds(1), milliseconds(MillisOf(Timestamp(expires_at))) -
                                         milliseconds(MillisOf(Timestamp(now_))) - passed);
  }

  absl::Status Put(const SinglePut& put) {
    if (options_.dry_run) {
      ++result_.counts.written;
      return absl::OkStatus();
    }
    WriteOptions write;
    write.ttl = TtlUntil(put.expires_at);
    write.conditions = {put.replaced_version == 0
                            ? Condition::Absent(put.key)
                            : Condition::VersionEquals(put.key, put.replaced_version)};
    auto written = put.lease == 0 ? client_->Put(put.key, put.value, write)
                                  : client_->PutWithLease(put.key, put.value, put.lease, write);
    if (absl::IsNotFound(written.status())) {
      result_.counts.Skip(put.key, "its lease has ended");
    } else if (!written.ok()) {
      return written.status();
    } else if (!written->applied) {
      result_.counts.Skip(put.key, "another client has written it during the undo");
    } else {
      ++result_.counts.written;
      NoteWrite(written->version);
    }
    return absl::OkStatus();
  }

  Client* const client_;
  Bulk* const bulk_;
  client::AnyStore* const stores_;
  const UndoOptions& options_;
  HistoryReader reader_;
  PastLeases leases_;
  RevertedWrites reverted_;
  uint64_t now_ = 0;  // the cluster's time at now_read_at_
  std::chrono::steady_clock::time_point now_read_at_;
  std::vector<SinglePut> single_puts_;
  std::set<std::string, std::less<>> kept_descriptors_;  // their keys
  UndoResult result_;
};

}  // namespace

absl::StatusOr<UndoResult> Undo(Client* client, Bulk* bulk, client::AnyStore* stores,
                                const UndoOptions& options) {
  return Reversion(client, bulk, stores, options).Run();
}

}  // namespace kvd::history
