#include "client/tools/backup/source.h"

#include <algorithm>
#include <set>
#include <thread>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/lib/connection/message_stream.h"
#include "kvd/v1/cluster.grpc.pb.h"
#include "kvd/v1/controller.grpc.pb.h"
#include "proto/foundation/base/budget.h"
#include "proto/foundation/base/limits.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/network/grpc/grpc_network.h"
#include "proto/types/error_rules.h"
#include "proto/types/own_keys.h"
#include "proto/types/timestamp.h"

namespace kvd::backup {
namespace {

using client::AnyStore;
using Clock = std::chrono::steady_clock;

uint64_t PageBytes() { return Budget(uint64_t{1} << 20, kScanPageBytesMin); }

// The effect of one message of a stream.
enum class Progress {
  kDone,
  kAdvanced,  // a new stream would begin further on
  kWorking,   // the store has advanced, but a new stream would repeat that work
  kNone,
};

// When a stream that does not advance from now on is aborted: after the deadline of a call, and the
// time that a fail-over may take.
AnyStore::Time StallDeadline(const AnyStore& stores) {
  Clock::duration timeout = stores.Deadline() - Clock::now();
  return stores.Deadline() + 3 * std::min<Clock::duration>(timeout, std::chrono::seconds(10));
}

// The worst health problem of the cluster, as the end of an error message.
std::string HealthHint(AnyStore* stores) {
  auto listed = stores->Call(&v1::Cluster::Stub::ListTroubles, {});
  if (!listed.ok()) return "; kvctl health may name the cause";
  if (listed->troubles().empty())
    return "; kvctl health reports no problem: if the stores are slow, raise --timeout-ms";
  const auto& worst = listed->troubles(0);
  return absl::StrCat("; kvctl health reports ", worst.name(), ": ", worst.what());
}

// Reads a stream until `take` returns kDone or fails. `take` updates `request` so that a new stream
// continues where this one is. Fails if no store responds within the deadline of `stores`, or the
// stream does not advance until the StallDeadline; the error has the `activity` and its cause.
template <class Response, class Method, class Request, class Take>
absl::Status Follow(AnyStore* stores, Method method, const Request& request, Take take,
                    const std::function<std::string()>& activity) {
  AnyStore::Time advanced_at = Clock::now();
  AnyStore::Time stalled_at = StallDeadline(*stores);
  auto stalled = [&](absl::string_view cause) {
    auto seconds = std::chrono::round<std::chrono::seconds>(Clock::now() - advanced_at).count();
    return absl::DeadlineExceededError(absl::StrCat("no progress for ", seconds, " s ", activity(),
                                                    ": ", cause, HealthHint(stores)));
  };
  for (AnyStore::Time end = stores->Deadline();;) {
    std::unique_ptr<client::MessageStream<Response>> stream;
    Response page;
    absl::Status status = client::OpenStream(stores, end, method, request, &stream, &page);
    if (status.ok()) {
      do {
        absl::StatusOr<Progress> progress = take(page);
        if (!progress.ok() || *progress == Progress::kDone) return progress.status();
        if (*progress == Progress::kAdvanced) {
          advanced_at = Clock::now();
          stalled_at = StallDeadline(*stores);
        }
        if (*progress == Progress::kNone && Clock::now() >= stalled_at)
          return stalled("the store responds, but a group does not deliver its changes");
      } while (stream->Read(&page, stores->Deadline()));
      end = stores->Deadline();
      status = client::FromGrpc(stream->Finish());
      if (status.ok()) status = absl::UnavailableError("the store closed the stream early");
    }
    if (!IsResumable(status)) return status;
    if (Clock::now() >= std::min(end, stalled_at)) return stalled(status.message());
    stores->Skip();
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
  }
}

// The timestamp that a scan reads at.
absl::StatusOr<uint64_t> BeginScan(AnyStore* stores, v1::ScanRequest request) {
  request.set_keys_only(true);
  request.set_page_bytes(kScanPageBytesMin);
  uint64_t timestamp = 0;
  auto on_page = [&](const v1::ScanResponse& page) {
    timestamp = page.read_timestamp();
    return Progress::kDone;
  };
  absl::Status status =
      Follow<v1::ScanResponse>(stores, &v1::Kv::Stub::PrepareAsyncScan, request, on_page,
                               [] { return "reading the timestamps of the groups"; });
  if (!status.ok()) return status;
  return timestamp;
}

// A read at `timestamp` advances the clock of the key's group to it.
absl::Status AdvanceGroupOf(const std::string& key, uint64_t timestamp, AnyStore* stores) {
  // Unlike a Get, a scan can address the stores' own keys.
  v1::ScanRequest scan;
  scan.mutable_range()->set_start(key);
  scan.mutable_range()->set_end(key + '\0');
  scan.set_own_keys(IsOwnKey(key));
  scan.mutable_read()->set_consistency(v1::ReadOptions::SNAPSHOT);
  scan.mutable_read()->set_timestamp(timestamp);
  return BeginScan(stores, std::move(scan)).status();
}

}  // namespace

absl::StatusOr<std::vector<v1::LocateResponse::Shard>> LocateParts(AnyStore* stores) {
  std::vector<v1::LocateResponse::Shard> parts;
  v1::LocateRequest locate;
  locate.set_limit(1000);
  do {
    auto located = stores->Call(&v1::Kv::Stub::Locate, locate);
    if (!located.ok()) return located.status();
    if (located->shards().empty()) return absl::UnavailableError("the store has no shard map yet");
    for (const auto& shard : located->shards()) {
      // The shard may begin earlier, if it was merged since the last page.
      if (parts.empty() || parts.back().group_id() != shard.group_id())
        parts.emplace_back(shard).set_start(locate.start());
      parts.back().set_end(shard.end());
      locate.set_start(shard.end());
    }
  } while (!locate.start().empty());
  return parts;
}

absl::Status FetchKeys(AnyStore* stores, const Manifest& manifest, const KeyRange& range,
                       const TakeRows& take, uint64_t page_bytes) {
  v1::ScanRequest request;
  request.mutable_header()->set_cluster_id(manifest.cluster_id());
  request.mutable_range()->set_start(range.start);
  request.mutable_range()->set_end(range.end);
  request.mutable_read()->set_consistency(v1::ReadOptions::SNAPSHOT);
  request.mutable_read()->set_timestamp(manifest.timestamp());
  request.set_page_bytes(page_bytes != 0 ? page_bytes : PageBytes());
  request.set_own_keys(true);
  request.set_discarded(manifest.discarded());
  Rows rows;
  auto on_page = [&](v1::ScanResponse& page) -> absl::StatusOr<Progress> {
    if (!page.rows().empty())
      request.mutable_range()->set_start(page.rows().rbegin()->key() + '\0');
    rows.Clear();
    for (auto& scanned : *page.mutable_rows()) {
      Row* row = rows.add_rows();
      row->mutable_key()->swap(*scanned.mutable_key());
      row->set_allocated_version(scanned.release_version());
    }
    bool done = page.done() || (!range.end.empty() && request.range().start() >= range.end);
    absl::Status taken = take(rows, done ? std::nullopt : std::optional(request.range().start()));
    if (!taken.ok()) return taken;
    if (done) return Progress::kDone;
    return rows.rows().empty() ? Progress::kWorking : Progress::kAdvanced;
  };
  return Follow<v1::ScanResponse>(stores, &v1::Kv::Stub::PrepareAsyncScan, request, on_page, [&] {
    return "reading the keys from " + Printable(request.range().start());
  });
}

absl::Status ScanLiveKeys(AnyStore* stores, const KeyRange& keys,
                          const std::function<absl::Status(const Row&)>& take) {
  // A user's rate limit delays the next page in proportion to this one, which must not look like a
  // stalled stream.
  const uint64_t page_bytes = Budget(uint64_t{64} << 10, kScanPageBytesMin);
  KeyRange range = keys;
  for (bool more = !keys.Empty(); std::exchange(more, false);) {
    int pages = Budget(256, 2);
    auto take_page = [&](const Rows& page, const std::optional<std::string>& resume) {
      for (const Row& row : page.rows()) {
        absl::Status taken = take(row);
        if (!taken.ok()) return taken;
      }
      more = resume && !page.rows().empty() && --pages == 0;
      if (more) range.start = *resume;
      return more ? absl::AlreadyExistsError("") : absl::OkStatus();
    };
    absl::Status scanned = FetchKeys(stores, Manifest(), range, take_page, page_bytes);
    if (!more) return scanned;
  }
  return absl::OkStatus();
}

absl::Status FetchChanges(AnyStore* stores, const Manifest& manifest, const TakeRows& take) {
  v1::WatchRequest request;
  request.mutable_header()->set_cluster_id(manifest.cluster_id());
  request.set_resume(manifest.resume());
  request.set_own_keys(true);
  return FollowChanges(stores, std::move(request), manifest.after(), manifest.timestamp(), take);
}

absl::Status FollowChanges(AnyStore* stores, v1::WatchRequest request, uint64_t after,
                           uint64_t until, const TakeChanges& take) {
  if (request.resume().empty()) request.set_after(after);
  request.set_page_bytes(PageBytes());
  request.set_progress_ms(100);
  uint64_t resolved = after;
  auto on_page = [&](v1::WatchResponse& page) -> absl::StatusOr<Progress> {
    // A watch sends empty messages while it waits for a group. Those of older stores can lack the
    // token, and a request without one would watch from now on.
    if (page.resume().empty() && page.events().empty()) return Progress::kNone;
    bool advanced = !page.events().empty() || page.resolved() > resolved;
    resolved = std::max(resolved, page.resolved());
    request.clear_after();
    request.set_resume(page.resume());
    Rows rows;
    for (Row& event : *page.mutable_events()) {
      if (event.version().version() <= until) rows.add_rows()->Swap(&event);
    }
    absl::Status taken = take(rows, page.resume());
    if (!taken.ok()) return taken;
    if (page.resolved() >= until) return Progress::kDone;
    if (advanced) return Progress::kAdvanced;
    return page.searching() ? Progress::kWorking : Progress::kNone;
  };
  return Follow<v1::WatchResponse>(stores, &v1::Kv::Stub::PrepareAsyncWatch, request, on_page,
                                   [&] { return "reading the changes after " + TimeOf(resolved); });
}

absl::StatusOr<uint64_t> PinHistory(AnyStore* stores, const std::string& name, uint64_t from,
                                    uint64_t seconds) {
  v1::PinRequest request;
  request.set_name(name);
  request.set_timestamp(from);
  request.set_seconds(seconds);
  auto pinned = stores->Call(&v1::Controller::Stub::Pin, request);
  if (absl::IsUnimplemented(pinned.status()))
    return absl::FailedPreconditionError(
        "backups need cluster version 6: upgrade all stores, or use kvctl export");
  if (!pinned.ok()) return pinned.status();
  for (const auto& pin : pinned->pins()) {
    if (pin.name() == name) return pin.ends() - TimestampFromMillis(seconds * 1000).value();
  }
  if (seconds == 0) return 0;
  return absl::AbortedError("the pin " + name + " was released immediately");
}

absl::StatusOr<uint64_t> LatestTimestamp(AnyStore* stores, const KeyRange& range) {
  // A scan without a limit asks all groups before its first page.
  v1::ScanRequest scan;
  scan.mutable_range()->set_start(range.start);
  scan.mutable_range()->set_end(range.end);
  scan.mutable_read()->set_consistency(v1::ReadOptions::SNAPSHOT);
  return BeginScan(stores, std::move(scan));
}

absl::Status AdvanceGroups(AnyStore* stores, uint64_t timestamp,
                           const std::optional<KeyRange>& range) {
  auto parts = LocateParts(stores);
  if (!parts.ok()) return parts.status();
  std::set<uint64_t> groups;
  for (const auto& part : *parts) {
    std::string key = std::max({part.start(), range ? range->start : "", std::string(1, '\0')});
    bool wanted = !range || (range->Contains(key) && !IsOwnKey(key) &&
                             KeyRange{part.start(), part.end()}.Contains(key));
    if (!wanted || !groups.insert(part.group_id()).second) continue;
    absl::Status advanced = AdvanceGroupOf(key, timestamp, stores);
    if (!advanced.ok()) return advanced;
  }
  return absl::OkStatus();
}

}  // namespace kvd::backup
