#include "client/tools/backup/create.h"

#include <algorithm>
#include <random>
#include <thread>

#include "absl/strings/str_cat.h"
#include "client/tools/backup/cluster_records.h"
#include "client/tools/backup/copy_rows.h"
#include "client/tools/backup/directory/partial_backup.h"
#include "client/tools/backup/history.h"
#include "client/tools/backup/report.h"
#include "client/tools/backup/source.h"
#include "kvd/v1/cluster.grpc.pb.h"
#include "kvd/v1/standby.grpc.pb.h"

namespace kvd::backup {
namespace {

class Creation {
 public:
  Creation(client::AnyStore* stores, const CreateOptions& options)
      : stores_(stores), options_(options) {}

  absl::StatusOr<std::vector<Link>> Run() {
    absl::Status status = Survey();
    if (status.ok() && options_.discarded_at != 0) return SaveDiscarded();
    for (Link& link : links_) {
      if (status.ok() && link.partial) status = Resume(&link);
    }
    if (!status.ok()) return status;
    auto after = FindBase();
    status = after.ok() ? Make(*after) : after.status();
    // The history can change during a backup, and a controller that was recovered may not know how
    // much of it the groups have discarded.
    if (absl::IsOutOfRange(status)) {
      NoteFull(status.message());
      status = Make(0);
    }
    if (status.ok())
      status = PinHistory(stores_, pin_, made_.back().timestamp, options_.keep_history_s).status();
    if (!status.ok()) return status;
    return made_;
  }

 private:
  absl::Status Survey() {
    absl::StatusOr<std::string> key = options_.archive.keys->KeyId();
    if (!key.ok()) return key.status();
    encrypts_ = !key->empty();
    auto links = ListLinks(options_.archive);
    if (!links.ok()) return links.status();
    links_ = *std::move(links);
    // The marker identifies the stores' backups even if their manifests cannot be decrypted.
    bool of_stores = options_.archive.objects->Get(kMarkerName, 0, 1).ok();
    if (absl::Status loaded = LoadLinks(links_); !loaded.ok()) return loaded;
    if (std::ranges::any_of(links_, [of_stores](const Link& link) {
          return link.chain != 0 && (link.damage.ok() ? !IsLocal(link.manifest) : of_stores);
        })) {
      return absl::FailedPreconditionError(options_.directory +
                                           " holds backups that the stores wrote: name it as "
                                           "file:///PATH, or use another directory");
    }
    // A forgotten or wrong key must not begin a chain that is unencrypted, or has another key.
    if (!links_.empty() && absl::IsFailedPrecondition(links_.back().damage))
      return links_.back().damage;
    auto members = stores_->Call(&v1::Cluster::Stub::Members, {});
    if (!members.ok()) return members.status();
    for (const auto& store : members->stores()) stores_->Add({store.address()});
    cluster_ = members->cluster_id();
    pin_ = absl::StrCat("backup-", absl::Hex(std::random_device()(), absl::kZeroPad8));
    for (const Link& link : links_) {
      if (!link.damage.ok()) continue;
      pin_ = link.manifest.pin();
      if (link.manifest.cluster_id() == cluster_) continue;
      return absl::FailedPreconditionError(
          absl::StrCat(options_.directory, " holds backups of cluster ", link.manifest.cluster_id(),
                       ", and this is cluster ", cluster_, ": use another directory"));
    }
    return absl::OkStatus();
  }

  absl::StatusOr<uint64_t> Pin(uint64_t from) {
    return PinHistory(stores_, pin_, from, std::max(kPinSeconds, options_.keep_history_s));
  }

  void NoteFull(absl::string_view reason) const {
    options_.note(absl::StrCat("making a full backup: ", reason));
  }

  // Whether new segments can be added to the link's chain.
  absl::Status CheckFormat(const Link& link) const {
    if (link.manifest.discarded()) {
      return absl::FailedPreconditionError(
          absl::StrCat("backup ", link.timestamp, " has discarded keys"));
    }
    if (link.chain == 0) {
      return absl::FailedPreconditionError(
          absl::StrCat("backup ", link.timestamp, " has the layout of an older kvctl"));
    }
    if (IsEncrypted(link.manifest) == encrypts_) return absl::OkStatus();
    return absl::FailedPreconditionError(
        absl::StrCat("backup ", link.timestamp, " is not encrypted"));
  }

  // The newest complete backup, if its chain is intact and belongs to `history`.
  absl::StatusOr<Link> UsableBase(const History& history) const {
    auto chain = ChainTo(links_, 0);
    if (!chain.ok()) return chain.status();
    absl::Status status = history.CheckIncludes(chain->back());
    if (status.ok()) status = CheckFormat(chain->back());
    if (status.ok()) status = options_.checker->Check(*chain);
    if (!status.ok()) return status;
    return chain->back();
  }

  absl::Status CheckResumable(const Link& link, const History& history) const {
    if (!link.damage.ok()) return link.damage;
    absl::Status included = history.CheckIncludes(link);
    included.Update(CheckFormat(link));
    if (!included.ok()) return included;
    if (!link.full()) {
      if (options_.full) return absl::CancelledError("it is incremental, and --full was given");
      auto base = UsableBase(history);
      if (!base.ok()) return base.status();
      if (base->timestamp != link.manifest.after())
        return absl::DataLossError(
            absl::StrCat("it follows the backup ", link.manifest.after(), ", which is missing"));
    }
    return options_.checker->Check({link});
  }

  absl::Status Resume(Link* link) {
    auto history = History::Fetch(stores_, pin_);
    if (!history.ok()) return history.status();
    absl::Status status = CheckResumable(*link, *history);
    if (status.ok()) {
      options_.note(
          absl::StrCat("resuming ", link->path, " after ", link->manifest.rows(), " rows"));
      status = DeleteUnfinishedSegments(*link);
      if (status.ok()) status = Fill(link);
      if (!absl::IsOutOfRange(status)) return status;
    }
    options_.note(absl::StrCat("dropping ", link->path, ": ", status.message()));
    return DiscardLink(*link);
  }

  // The timestamp of the backup that the new one can follow; 0: it has to be full.
  absl::StatusOr<uint64_t> FindBase() {
    bool has_full = !made_.empty() && made_.back().full();
    if ((options_.full && !has_full) || NewestComplete() == nullptr) return 0;
    auto history = History::Fetch(stores_, pin_);
    if (!history.ok()) return history.status();
    auto base = UsableBase(*history);
    if (!base.ok()) {
      NoteFull(base.status().message());
      return 0;
    }
    absl::Status pinned = Pin(base->timestamp).status();
    if (pinned.ok()) return base->timestamp;
    if (!absl::IsOutOfRange(pinned)) return pinned;
    NoteFull("the history since the last backup is no longer retained; see --keep-history-hours");
    return 0;
  }

  // Null if there is none.
  const Link* NewestComplete() const {
    auto newest =
        std::find_if(links_.rbegin(), links_.rend(), [](const Link& l) { return !l.partial; });
    return newest == links_.rend() ? nullptr : &*newest;
  }

  // Has the cluster mark the manifest's timestamp, and records its history in the manifest.
  absl::Status RecordHistory(Manifest* manifest) {
    absl::Status advanced = AdvanceGroups(stores_, manifest->timestamp());
    if (!advanced.ok()) return advanced;
    auto history = History::Fetch(stores_, pin_, manifest->timestamp());
    if (!history.ok()) return history.status();
    *manifest->mutable_history() = history->record();
    const Link* previous = NewestComplete();
    if (previous == nullptr) return absl::OkStatus();
    // The base was checked before the mark existed: a rollback in between shows only here.
    if (manifest->after() != 0) return history->CheckUnchangedSince(*previous);
    manifest->set_new_history(history->Divergence(*previous));
    return absl::OkStatus();
  }

  // A standby is read at its replicated time, which stands still while its primary is away.
  absl::StatusOr<uint64_t> ChooseTimestamp(uint64_t now) {
    const uint64_t previous = links_.empty() ? 0 : links_.back().timestamp;
    const auto role = stores_->Call(&v1::Standby::Stub::GetStandby, {});
    const bool standby = role.ok() && role->replicated() != 0;
    for (const auto deadline = stores_->Deadline();;
         std::this_thread::sleep_for(std::chrono::milliseconds(100))) {
      absl::StatusOr<uint64_t> latest = LatestTimestamp(stores_);
      if (!latest.ok() || (standby && *latest > previous)) return latest;
      if (!standby) return std::max({now, *latest, previous + 1});
      if (std::chrono::steady_clock::now() < deadline) continue;
      return absl::FailedPreconditionError(
          absl::StrCat("this standby has replicated nothing since the backup ", previous, " in ",
                       options_.directory));
    }
  }

  Manifest NewManifest(uint64_t after, uint64_t timestamp) const {
    Manifest manifest;
    manifest.set_format(kFormat);
    if (after == 0) manifest.add_hashes();
    manifest.set_cluster_id(cluster_);
    manifest.set_pin(pin_);
    manifest.set_after(after);
    manifest.set_timestamp(timestamp);
    return manifest;
  }

  absl::StatusOr<Link> Begin(Manifest manifest) {
    const bool full = manifest.after() == 0;
    auto parts = LocateParts(stores_);
    if (!parts.ok()) return parts.status();
    for (uint32_t i = 0; full && i < parts->size(); ++i) {
      v1::KeyRange& range = (*manifest.mutable_unread())[i];
      range.set_start((*parts)[i].start());
      range.set_end((*parts)[i].end());
    }
    return BeginLink(options_.archive, full ? manifest.timestamp() : NewestComplete()->chain,
                     manifest);
  }

  // These keys are no part of the cluster's history, and its users and settings are the primary's.
  absl::StatusOr<std::vector<Link>> SaveDiscarded() {
    if (!links_.empty()) {
      return absl::FailedPreconditionError(
          options_.directory + " holds backups already: --discarded needs another directory");
    }
    Manifest manifest = NewManifest(0, options_.discarded_at);
    manifest.set_discarded(true);
    auto link = Begin(std::move(manifest));
    if (!link.ok()) return link.status();
    auto pin = [this] { Pin(options_.discarded_at - 1).IgnoreError(); };
    pin();
    absl::Status status = CopyRows(stores_, options_, pin, &*link);
    status.Update(status.ok() ? CompleteLink(&*link) : DiscardLink(*link));
    PinHistory(stores_, pin_, 0, 0).IgnoreError();
    if (!status.ok()) return status;
    return std::vector{*link};
  }

  absl::Status Make(uint64_t after) {
    auto now = Pin(after);
    auto timestamp = now.ok() ? ChooseTimestamp(*now) : now;
    if (!timestamp.ok()) return timestamp.status();
    Manifest manifest = NewManifest(after, *timestamp);
    absl::Status fetched = RecordHistory(&manifest);
    if (fetched.ok()) fetched = FetchRecords(stores_, &manifest);
    // No file has the pin's name yet, so each refused attempt would leave another pin.
    if (absl::IsFailedPrecondition(fetched) && links_.empty())
      PinHistory(stores_, pin_, 0, 0).IgnoreError();
    if (!fetched.ok()) return fetched;
    auto link = Begin(std::move(manifest));
    if (!link.ok()) return link.status();
    absl::Status filled = Fill(&*link);
    absl::Status removed = absl::IsOutOfRange(filled) ? DiscardLink(*link) : absl::OkStatus();
    return removed.ok() ? filled : removed;
  }

  absl::Status Fill(Link* link) {
    uint64_t from = link->full() ? link->timestamp : link->manifest.after();
    absl::Status status = Pin(from).status();
    // If the pin ends although it is renewed, a read fails.
    if (status.ok())
      status = CopyRows(
          stores_, options_, [&] { Pin(from).IgnoreError(); }, link);
    // Streams survive restarts of stores, so the rows may have come from two histories.
    auto history = status.ok() ? History::Fetch(stores_, pin_) : status;
    status = history.ok() ? history->CheckUnchangedSince(*link) : history.status();
    if (status.ok()) status = CompleteLink(link);
    if (status.ok()) made_.push_back(*link);
    return status;
  }

  client::AnyStore* const stores_;
  const CreateOptions& options_;
  std::vector<Link> links_;
  std::vector<Link> made_;
  uint64_t cluster_ = 0;
  std::string pin_;
  bool encrypts_ = false;
};

}  // namespace

absl::StatusOr<std::vector<Link>> Create(client::AnyStore* stores, const CreateOptions& options) {
  // Discarded keys are no backup of the cluster, so its health must not count them.
  if (options.discarded_at != 0) return Creation(stores, options).Run();
  return WithReports(stores, options,
                     [stores](const CreateOptions& own) { return Creation(stores, own).Run(); });
}

}  // namespace kvd::backup
