#include "client/backup/create.h"

#include <algorithm>
#include <random>

#include "absl/strings/str_cat.h"
#include "client/backup/cluster_records.h"
#include "client/backup/copy_rows.h"
#include "client/backup/source.h"
#include "kvd/v1/cluster.grpc.pb.h"

namespace kvd::backup {
namespace {

class Creation {
 public:
  Creation(client::AnyStore* stores, const CreateOptions& options)
      : stores_(stores), options_(options) {}

  absl::StatusOr<std::vector<Link>> Run() {
    absl::Status status = Survey();
    for (Link& link : links_) {
      if (status.ok() && link.partial) status = Resume(&link);
    }
    if (!status.ok()) return status;
    auto after = FindBase();
    status = after.ok() ? Make(*after) : after.status();
    // A controller that was recovered may not know how much history the groups have given up.
    if (absl::IsOutOfRange(status)) status = Make(0);
    if (status.ok())
      status = PinHistory(stores_, pin_, made_.back().timestamp, options_.keep_history_s).status();
    if (!status.ok()) return status;
    return made_;
  }

 private:
  absl::Status Survey() {
    auto links = ListLinks(options_.directory);
    if (!links.ok()) return links.status();
    links_ = *std::move(links);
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
                       ", and this is cluster ", cluster_, ": name another directory"));
    }
    return absl::OkStatus();
  }

  absl::StatusOr<uint64_t> Pin(uint64_t from) {
    return PinHistory(stores_, pin_, from, std::max(kPinSeconds, options_.keep_history_s));
  }

  absl::Status Resume(Link* link) {
    absl::Status status = VerifyRows(*link);
    if (status.ok()) {
      options_.note(
          absl::StrCat("resuming ", link->path, " behind ", link->manifest.rows(), " rows"));
      status = Fill(link);
      if (!absl::IsOutOfRange(status)) return status;
    }
    options_.note(absl::StrCat("dropping ", link->path, ": ", status.message()));
    return RemoveLink(*link);
  }

  // The timestamp of the backup that the new one can follow; 0: it has to be full.
  absl::StatusOr<uint64_t> FindBase() {
    bool has_full = !made_.empty() && made_.back().full();
    auto chain = ChainTo(links_, 0);
    if ((options_.full && !has_full) || absl::IsNotFound(chain.status())) return 0;
    if (!chain.ok()) {
      options_.note(absl::StrCat("making a full backup: ", chain.status().message()));
      return 0;
    }
    absl::Status pinned = Pin(chain->back().timestamp).status();
    if (pinned.ok()) return chain->back().timestamp;
    if (!absl::IsOutOfRange(pinned)) return pinned;
    options_.note(
        "making a full backup: the history since the last one is gone; see --keep-history-hours");
    return 0;
  }

  absl::Status Make(uint64_t after) {
    auto now = Pin(after);
    auto latest = now.ok() ? LatestTimestamp(stores_) : now;
    if (!latest.ok()) return latest.status();
    Manifest manifest;
    manifest.set_format(kFormat);
    manifest.set_cluster_id(cluster_);
    manifest.set_pin(pin_);
    manifest.set_after(after);
    manifest.set_timestamp(
        std::max({*now, *latest, links_.empty() ? 0 : links_.back().timestamp + 1}));
    absl::Status fetched = FetchRecords(stores_, &manifest);
    if (!fetched.ok()) return fetched;
    auto parts = LocateParts(stores_);
    if (!parts.ok()) return parts.status();
    for (uint32_t i = 0; after == 0 && i < parts->size(); ++i) {
      v1::KeyRange& range = (*manifest.mutable_unread())[i];
      range.set_start((*parts)[i].start());
      range.set_end((*parts)[i].end());
    }
    auto link = BeginLink(options_.directory, manifest);
    if (!link.ok()) return link.status();
    absl::Status filled = Fill(&*link);
    if (absl::IsOutOfRange(filled)) filled.Update(RemoveLink(*link));
    return filled;
  }

  absl::Status Fill(Link* link) {
    uint64_t from = link->full() ? link->timestamp : link->manifest.after();
    absl::Status status = Pin(from).status();
    // If the pin ends although it is renewed, a read fails.
    if (status.ok())
      status = CopyRows(
          stores_, options_, [&] { Pin(from).IgnoreError(); }, link);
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
};

}  // namespace

absl::StatusOr<std::vector<Link>> Create(client::AnyStore* stores, const CreateOptions& options) {
  return Creation(stores, options).Run();
}

}  // namespace kvd::backup
