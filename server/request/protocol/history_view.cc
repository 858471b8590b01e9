#include "server/request/protocol/history_view.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/items/items.h"
#include "proto/types/error.h"
#include "proto/types/etcd_keyspace.h"
#include "proto/types/history_error.h"
#include "proto/types/timestamp_text.h"

namespace kvd::service {
namespace {

using internal::v1::HistoryFork;

// Clients recognise the detail as they do for discarded history.
absl::Status NotCoveredError(const std::string& cause) {
  return HistoryLimitError(cause + ": read the keys again, and continue from that read", "history");
}

bool ForkAffects(const HistoryFork& fork, const KeyRange& range) {
  return std::ranges::any_of(fork.ranges(), [&range](const v1::KeyRange& lost) {
    return range.Overlaps({lost.start(), lost.end()});
  });
}

bool IsInLostInterval(const HistoryFork& fork, Timestamp at) {
  return at.value() > fork.kept() && at.value() < fork.resumed();
}

// Clients pass 1 for the beginning of the history. No cluster has issued such a timestamp.
bool IsBeforeCreation(const internal::v1::HistoryRecord& record, Timestamp at) {
  return MillisOf(at) != 0 && at.value() < record.created();
}

absl::Status LostBranchError(const HistoryFork& fork, Timestamp at) {
  if (fork.truncates()) {
    return HistoryDiscardedError(at, Timestamp(fork.resumed()),
                                 "the history of a standby begins with its copy");
  }
  return NotCoveredError(absl::StrCat(
      "timestamp ", at.value(), " (", TimeText(at), ") may include writes that ",
      fork.group_id() == 0 ? "a change of the cluster's role"
                           : absl::StrCat("the recovery of group ", fork.group_id()),
      " has discarded, which had timestamps between ", fork.kept(), " and ", fork.resumed()));
}

const google::protobuf::RepeatedPtrField<v1::Condition>& ConditionsOfItem(const RequestItem& item) {
  if (item.has_put()) return item.put().conditions();
  if (item.has_delete_()) return item.delete_().conditions();
  if (item.has_increment()) return item.increment().conditions();
  return item.has_append() ? item.append().conditions() : item.batch().conditions();
}

}  // namespace

watch::HistoryName HistoryView::name() const {
  if (record_.eras().empty()) return {};
  return {record_.nonce(), Timestamp(record_.eras().rbegin()->last())};
}

bool HistoryView::IsDoubtful(Timestamp at) const {
  return IsBeforeCreation(record_, at) ||
         std::ranges::any_of(record_.forks(),
                             [at](const HistoryFork& fork) { return IsInLostInterval(fork, at); });
}

absl::Status HistoryView::CheckTimestamp(const KeyRange& range, Timestamp at) const {
  if (IsBeforeCreation(record_, at)) return BeforeCreationError(at, Timestamp(record_.created()));
  for (const HistoryFork& fork : record_.forks()) {
    if (IsInLostInterval(fork, at) && ForkAffects(fork, range)) return LostBranchError(fork, at);
  }
  return absl::OkStatus();
}

absl::Status HistoryView::CheckRequest(const RequestItem& item) const {
  // An earlier attempt may be among the writes that a forced promotion has lost.
  const v1::Writer& writer = HeaderOf(item)->writer();
  if (writer.attempt() > 1 && writer.token() < record_.forced_at() && !IsRead(item))
    return SessionExpiredError(Timestamp(record_.forced_at()), Timestamp(record_.forced_at()));
  absl::Status status;
  for (const v1::Condition& condition : ConditionsOfItem(item)) {
    Timestamp since(condition.unchanged().since());
    if (since) status.Update(CheckTimestamp({condition.key(), condition.unchanged().end()}, since));
  }
  Timestamp at(ReadOptionsOf(item).timestamp());
  if (!at || !IsDoubtful(at) || item.scan().discarded()) return status;
  auto check_key = [&](const std::string& key) {
    status.Update(CheckTimestamp({key, key + '\0'}, at));
  };
  if (item.has_get()) check_key(item.get().key());
  for (const std::string& key : item.multi_get().keys()) check_key(key);
  if (item.has_scan())
    status.Update(CheckTimestamp({item.scan().range().start(), item.scan().range().end()}, at));
  return status;
}

// A mark above the latest known one comes from a store with a newer copy. After a rollback, the
// first copy already has a later mark than all lost ones.
bool HistoryView::HasMark(Timestamp mark) const {
  return mark > name().mark || std::ranges::any_of(record_.eras(), [mark](const auto& era) {
           return era.first() <= mark.value() && mark.value() <= era.last();
         });
}

const internal::v1::HistoryAncestor* HistoryView::FindAncestor(uint64_t nonce) const {
  auto found = std::ranges::find(record_.ancestors(), nonce,
                                 [](const auto& ancestor) { return ancestor.history().nonce(); });
  return found == record_.ancestors().end() ? nullptr : &*found;
}

Timestamp HistoryView::CommonUpto(const watch::HistoryName& name, Timestamp upto) const {
  if (const auto* ancestor = FindAncestor(name.nonce))
    return HistoryView(ancestor->history())
        .CommonUpto(name, std::min(upto, Timestamp(ancestor->until())));
  if (name.nonce != record_.nonce() || !HasMark(name.mark)) return {};
  for (const HistoryFork& fork : record_.forks()) {
    if (name.mark.value() < fork.mark()) upto = std::min(upto, Timestamp(fork.kept()));
  }
  return upto;
}

absl::Status HistoryView::CheckPosition(const KeyRange& range, const watch::HistoryName& name,
                                        Timestamp resolved, Timestamp start) const {
  if (record_.eras().empty()) return absl::OkStatus();
  if (const auto* ancestor = FindAncestor(name.nonce)) {
    if (resolved.value() <= ancestor->until())
      return HistoryView(ancestor->history()).CheckPosition(range, name, resolved, start);
    return NotCoveredError(
        absl::StrCat("resume: the token is from the former primary, whose writes after ",
                     TimeText(Timestamp(ancestor->until())), " are not in this cluster"));
  }
  if (name.nonce != record_.nonce()) {
    return NotCoveredError(absl::StrCat(
        "resume: the token is from another cluster, such as one that a backup has replaced"));
  }
  if (!HasMark(name.mark)) {
    return NotCoveredError(absl::StrCat(
        "resume: the cluster has no record of the time at which the token was issued (",
        TimeText(name.mark), "), as after a rollback of its data directories"));
  }
  for (const HistoryFork& fork : record_.forks()) {
    bool may_have_seen_it = name.mark.value() < fork.mark() && resolved.value() > fork.kept() &&
                            start.value() < fork.resumed();
    if (may_have_seen_it && ForkAffects(fork, range)) return LostBranchError(fork, resolved);
  }
  return absl::OkStatus();
}

absl::Status HistoryView::CheckKeyspaceAge(const KeyRange& range, Timestamp at) const {
  if (!EtcdRegion().Contains(range)) return absl::OkStatus();
  for (const auto& keyspace : record_.keyspaces()) {
    if (at.value() >= keyspace.created() || !EtcdRangeOf(keyspace.name()).Overlaps(range)) continue;
    return HistoryDiscardedError(
        at, Timestamp(keyspace.created()),
        absl::StrCat("etcd keyspace ", keyspace.name(),
                     " was created then, and earlier times need the role admin"));
  }
  return absl::OkStatus();
}

}  // namespace kvd::service
