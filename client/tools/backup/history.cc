#include "client/tools/backup/history.h"

#include <algorithm>
#include <chrono>
#include <thread>

#include "absl/strings/str_cat.h"
#include "kvd/v1/controller.grpc.pb.h"

namespace kvd::backup {
namespace {

absl::StatusOr<v1::PinResponse> RequestHistory(client::AnyStore* stores, const std::string& name,
                                               uint64_t mark) {
  v1::PinRequest request;
  request.mutable_history()->set_name(name);
  request.mutable_history()->set_mark(mark);
  auto response = stores->Call(&v1::Controller::Stub::Pin, request);
  // The caller's next pin reports that the stores are too old.
  if (absl::IsUnimplemented(response.status())) return v1::PinResponse();
  return response;
}

}  // namespace

absl::StatusOr<History> History::Fetch(client::AnyStore* stores, const std::string& pin,
                                       uint64_t mark) {
  client::AnyStore::Time end = stores->Deadline();
  auto response = RequestHistory(stores, pin, mark);
  while (response.ok() && response->history().recovering_group_id() != 0) {
    if (std::chrono::steady_clock::now() >= end)
      return absl::UnavailableError(absl::StrCat(
          "group ", response->history().recovering_group_id(),
          " has lost its majority and is not recovered yet: see kvctl recover --plan"));
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
    response = RequestHistory(stores, pin, 0);
  }
  if (!response.ok()) return response.status();
  if (!response->has_history()) return FetchBelowVersion8(stores, pin, *response);
  const v1::PinResponse::History& reported = response->history();
  History history;
  history.record_.set_marked(true);
  history.record_.set_nonce(reported.nonce());
  history.record_.set_recovered_at(reported.recovered_at());
  history.marks_.insert(reported.marks().begin(), reported.marks().end());
  return history;
}

std::string History::Divergence(const Link& link) const {
  const internal::v1::BackupHistory& then = link.manifest.history();
  if (!link.damage.ok() || !then.marked() || !record_.marked()) return "";
  if (then.nonce() != record_.nonce())
    return absl::StrCat("the cluster was created again after backup ", link.timestamp);
  if (record_.recovered_at() > then.recovered_at())
    return absl::StrCat("kvctl recover or standby follow may have discarded writes of backup ",
                        link.timestamp);
  if (record_.recovered_at() != then.recovered_at() || !marks_.contains(link.timestamp))
    return absl::StrCat("the cluster has no record of backup ", link.timestamp,
                        ", as after a rollback of its data directories");
  return "";
}

absl::Status History::CheckUnchangedSince(const Link& link) const {
  const internal::v1::BackupHistory& then = link.manifest.history();
  std::string reason = Divergence(link);
  if (then.marked() != record_.marked()) {
    reason = absl::StrCat("the cluster's version has changed since backup ", link.timestamp);
  } else if (then.removed_stores() != record_.removed_stores()) {
    reason =
        absl::StrCat("a store was removed after backup ", link.timestamp,
                     ", and below cluster version 8 that cannot be distinguished from a recovery");
  }
  return reason.empty() ? absl::OkStatus() : absl::OutOfRangeError(reason);
}

absl::Status History::CheckIncludes(const Link& link) const {
  if (!link.manifest.has_history())
    return absl::OutOfRangeError(
        absl::StrCat("backup ", link.timestamp,
                     " was made by an older kvctl, which did not record its history"));
  absl::Status unchanged = CheckUnchangedSince(link);
  if (!unchanged.ok() || marks_.contains(link.timestamp)) return unchanged;
  return absl::OutOfRangeError(
      absl::StrCat("below cluster version 8 only a pin proves that backup ", link.timestamp,
                   " belongs to this history, and it has none; see --keep-history-hours"));
}

absl::StatusOr<bool> WasCreatedAgain(client::AnyStore* stores, const Manifest& manifest) {
  if (!manifest.history().marked()) return false;
  auto response = RequestHistory(stores, manifest.pin(), 0);
  if (!response.ok()) return response.status();
  // A cluster's version never falls, so one without a history is not the backup's.
  return !response->has_history() || response->history().nonce() != manifest.history().nonce();
}

std::string NewHistoryNote(const std::vector<Link>& links, const Link& link) {
  auto previous = std::find_if(links.rbegin(), links.rend(), [&](const Link& other) {
    return !other.partial && other.timestamp < link.timestamp;
  });
  if (link.partial || link.manifest.new_history().empty() || previous == links.rend()) return "";
  return absl::StrCat("backup ", link.timestamp,
                      " begins a new history: ", link.manifest.new_history(), "; restore --at ",
                      previous->timestamp, " selects the last backup of the earlier history");
}

}  // namespace kvd::backup
