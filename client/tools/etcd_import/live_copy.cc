#include "client/tools/etcd_import/live_copy.h"

#include <algorithm>
#include <set>

#include "absl/strings/str_cat.h"
#include "etcd/watch.pb.h"

namespace kvd::etcd_import {
namespace {

// etcd limits a page only by its number of keys. That number follows the size of the last page.
constexpr int64_t kPageKeysFirst = 8;
constexpr int64_t kPageKeysMax = 2'000;
constexpr int64_t kPageBytes = 4 << 20;
// For a lease that has ended at the source while the deletion of its keys is still to arrive.
constexpr int64_t kEndedLeaseTtlSeconds = 10;
// Changes wait at most this long for their batch.
constexpr std::chrono::milliseconds kRoundTime(200);
// The copy has caught up when it takes over what is missing within this time.
constexpr std::chrono::seconds kCaughtUpRoundMax(1);
constexpr std::chrono::seconds kLeaseListInterval(5);
// A watch that owes changes and sends none for so long is opened again.
constexpr std::chrono::seconds kWatchSilenceMax(10);

absl::Status Compacted(int64_t revision) {
  return absl::AbortedError(absl::StrCat(
      "the source has compacted revision ", revision,
      ", which the import still needs; pause its compaction (etcd's --auto-compaction-retention, "
      "kube-apiserver's --etcd-compaction-interval) and import again with --replace, which first "
      "deletes all keys of the keyspace"));
}

class LiveCopy {
 public:
  LiveCopy(Source* source, Target* target) : source_(source), target_(target) {}

  absl::Status CopyKeys();
  // Takes over all changes up to the source's current revision; with `all_leases`, also the leases
  // that have no keys.
  absl::Status CatchUp(bool all_leases);
  // Takes over the changes that arrive within a round.
  absl::Status Listen();
  absl::Status CheckCount(int64_t keys);

 private:
  absl::StatusOr<etcdserverpb::RangeResponse> ReadPage(etcdserverpb::RangeRequest* range);
  absl::Status Add(mvccpb::Event event);
  // Adds the source's new leases; gives those that have ended there.
  absl::StatusOr<std::vector<int64_t>> CompareLeases();
  absl::Status ReadChanges(Clock::time_point until);
  absl::Status TakeChanges(etcdserverpb::WatchResponse* response);
  absl::Status CheckHistory();

  Source* const source_;
  Target* const target_;
  int64_t revision_ = 0;       // the target has been given all changes up to it
  int64_t seen_revision_ = 0;  // of the last event; above revision_ between two fragments
  int64_t head_ = 0;           // the source's revision, as last seen
  std::unique_ptr<GenericCall> watch_;
};

absl::Status LiveCopy::CopyKeys() {
  etcdserverpb::RangeRequest range = RangeFrom(kFirstKey);
  range.set_limit(kPageKeysFirst);
  auto page = ReadPage(&range);
  if (!page.ok()) return page.status();
  head_ = seen_revision_ = revision_ = page->header().revision();
  range.set_revision(revision_);
  absl::Status status = target_->Begin(revision_, page->count());
  while (status.ok()) {
    bool more = page->more() && !page->kvs().empty();
    if (more) range.set_key(page->kvs().rbegin()->key() + '\0');
    for (mvccpb::KeyValue& pair : *page->mutable_kvs()) {
      mvccpb::Event put;
      put.mutable_kv()->Swap(&pair);
      if (status = Add(std::move(put)); !status.ok()) return status;
    }
    if (!more) return target_->EndCopy();
    page = ReadPage(&range);
    status = page.status();
  }
  return status;
}

absl::StatusOr<etcdserverpb::RangeResponse> LiveCopy::ReadPage(etcdserverpb::RangeRequest* range) {
  auto page = source_->Range(*range);
  while (absl::IsResourceExhausted(page.status()) && range->limit() > 1) {
    range->set_limit(std::max<int64_t>(range->limit() / 16, 1));
    page = source_->Range(*range);
  }
  if (absl::IsOutOfRange(page.status())) return Compacted(revision_);
  if (!page.ok()) return page;
  int64_t fitting = range->limit() * kPageBytes / static_cast<int64_t>(page->ByteSizeLong() + 1);
  range->set_limit(std::clamp<int64_t>(fitting, 1, std::min(2 * range->limit(), kPageKeysMax)));
  return page;
}

absl::Status LiveCopy::Add(mvccpb::Event event) {
  int64_t lease = event.kv().lease();
  if (lease != 0 && !target_->leases().contains(lease)) {
    auto ttl_s = source_->GrantedTtl(lease);
    if (!ttl_s.ok()) return ttl_s.status();
    absl::Status status = target_->AddLease(lease, ttl_s->value_or(kEndedLeaseTtlSeconds));
    if (!status.ok()) return status;
  }
  return target_->Add(std::move(event));
}

absl::StatusOr<std::vector<int64_t>> LiveCopy::CompareLeases() {
  auto listed = source_->Leases();
  if (!listed.ok()) return listed.status();
  std::set<int64_t> differing(listed->begin(), listed->end());
  for (const auto& [id, unused] : target_->leases()) {
    if (differing.erase(id) == 0) differing.insert(id);
  }
  std::vector<int64_t> ended;
  for (int64_t id : differing) {
    // A member's list may be stale; the leader answers this call.
    auto ttl_s = source_->GrantedTtl(id);
    if (!ttl_s.ok()) return ttl_s.status();
    if (!ttl_s->has_value()) {
      ended.push_back(id);
    } else if (absl::Status status = target_->AddLease(id, **ttl_s); !status.ok()) {
      return status;
    }
  }
  return ended;
}

absl::Status LiveCopy::CatchUp(bool all_leases) {
  // Before the revision is read: the keys of the leases that have ended are deleted by then.
  auto ended = all_leases ? CompareLeases() : std::vector<int64_t>();
  if (!ended.ok()) return ended.status();
  absl::StatusOr<int64_t> goal = source_->Head();
  if (!goal.ok()) return goal.status();
  head_ = std::max(head_, *goal);
  absl::Status status = target_->Reach(revision_, head_);
  // It does not stop between two fragments of a transaction.
  for (auto heard_at = Clock::now(); status.ok() && revision_ < std::max(*goal, seen_revision_);) {
    int64_t before = revision_;
    status = Listen();
    if (revision_ > before) heard_at = Clock::now();
    if (!status.ok() || Clock::now() - heard_at < kWatchSilenceMax) continue;
    watch_ = nullptr;
    source_->Skip();
    status = CheckHistory();
    heard_at = Clock::now();
  }
  for (int64_t id : *ended) {
    if (status.ok()) status = target_->DropLease(id, *goal);
  }
  return status;
}

absl::Status LiveCopy::Listen() {
  absl::Status status = ReadChanges(Clock::now() + kRoundTime);
  return status.ok() ? target_->Reach(revision_, head_) : status;
}

absl::Status LiveCopy::ReadChanges(Clock::time_point until) {
  if (watch_ == nullptr) {
    // Finds an endpoint that answers, and renews the token.
    if (absl::Status status = source_->Head().status(); !status.ok()) return status;
    etcdserverpb::WatchRequest request;
    etcdserverpb::WatchCreateRequest* create = request.mutable_create_request();
    create->set_key(kFirstKey);
    create->set_range_end(kFirstKey);
    create->set_start_revision(revision_ + 1);
    create->set_fragment(true);
    watch_ = source_->OpenWatch();
    watch_->Write(request);
  }
  do {
    etcdserverpb::WatchResponse response;
    GenericCall::Outcome outcome = watch_->Read(&response, until);
    if (outcome == GenericCall::Outcome::kNotYet) break;
    if (outcome == GenericCall::Outcome::kEnded) {
      grpc::Status end = std::exchange(watch_, nullptr)->Finish();
      if (end.error_code() == grpc::StatusCode::RESOURCE_EXHAUSTED)
        return absl::ResourceExhaustedError("the source's watch: " + end.error_message());
      source_->Skip();
      std::this_thread::sleep_until(until);
      break;
    }
    if (absl::Status status = TakeChanges(&response); !status.ok()) return status;
  } while (Clock::now() < until);
  return absl::OkStatus();
}

absl::Status LiveCopy::TakeChanges(etcdserverpb::WatchResponse* response) {
  if (response->compact_revision() != 0) return Compacted(revision_ + 1);
  if (response->canceled())
    return absl::AbortedError("the source has cancelled the watch: " + response->cancel_reason());
  head_ = std::max(head_, response->header().revision());
  for (mvccpb::Event& event : *response->mutable_events()) {
    int64_t revision = event.kv().mod_revision();
    // Each revision has an event, but etcd omits a deletion at the very revision it has compacted.
    absl::Status status = revision > seen_revision_ + 1 ? CheckHistory() : absl::OkStatus();
    if (status.ok()) status = Add(std::move(event));
    if (!status.ok()) return status;
    seen_revision_ = revision;
    revision_ = std::max(revision_, revision - 1);
  }
  // The next fragment may have more events of the last revision.
  if (!response->fragment() && !response->events().empty()) revision_ = seen_revision_;
  return absl::OkStatus();
}

absl::Status LiveCopy::CheckHistory() {
  etcdserverpb::RangeRequest probe;
  probe.set_key(kFirstKey);
  probe.set_revision(revision_);
  absl::Status status = source_->Range(probe).status();
  return absl::IsOutOfRange(status) ? Compacted(revision_) : status;
}

absl::Status LiveCopy::CheckCount(int64_t keys) {
  etcdserverpb::RangeRequest range = RangeFrom(kFirstKey);
  range.set_count_only(true);
  range.set_revision(revision_);
  auto found = source_->Range(range);
  // The import is complete: a source that has compacted or stopped since does not undo that.
  if (!found.ok() || found->count() == keys) return absl::OkStatus();
  return absl::AbortedError(absl::StrCat("kvd has ", keys, " keys, and the source had ",
                                         found->count(), " at revision ", revision_,
                                         ": has a client written to kvd during the import?"));
}

}  // namespace

absl::StatusOr<int64_t> CopyLive(Source* source, Target* target,
                                 const std::function<bool()>& follows) {
  LiveCopy copy(source, target);
  absl::Status status = copy.CopyKeys();
  for (bool close = false; status.ok() && !close;) {
    auto start = Clock::now();
    status = copy.CatchUp(/*all_leases=*/false);
    close = Clock::now() - start < kCaughtUpRoundMax;
  }
  for (Clock::time_point listed_at; status.ok() && follows();) {
    bool lists = listed_at == Clock::time_point() || Clock::now() - listed_at > kLeaseListInterval;
    if (lists) listed_at = Clock::now();
    status = lists ? copy.CatchUp(/*all_leases=*/true) : copy.Listen();
  }
  // A missing change may add a lease that has since ended at the source. The first call applies
  // those changes, so that the second one finds such leases and revokes them.
  if (status.ok()) status = copy.CatchUp(/*all_leases=*/false);
  if (status.ok()) status = copy.CatchUp(/*all_leases=*/true);
  if (!status.ok()) return status;
  absl::StatusOr<int64_t> keys = target->Finish();
  if (keys.ok()) status = copy.CheckCount(*keys);
  return status.ok() ? keys : status;
}

}  // namespace kvd::etcd_import
