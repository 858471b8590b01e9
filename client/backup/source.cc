#include "client/backup/source.h"

#include <set>
#include <thread>

#include "client/network/grpc_network.h"
#include "client/src/message_stream.h"
#include "kvd/v1/controller.grpc.pb.h"
#include "proto/timestamp.h"

namespace kvd::backup {
namespace {

using client::AnyStore;
using Clock = std::chrono::steady_clock;

constexpr uint64_t kPageBytes = 1 << 20;

// Reads a stream until `take` gives true or fails. `take` keeps `request` such that a new stream
// goes on where this one is. Gives up once nothing has come for the deadline of `stores`.
template <class Response, class Method, class Request, class Take>
absl::Status Follow(AnyStore* stores, Method method, const Request& request, Take take) {
  for (AnyStore::Time end = stores->Deadline();;) {
    std::unique_ptr<client::MessageStream<Response>> stream;
    Response page;
    auto open = [&](const auto& channel, AnyStore::Time until) {
      auto prepare = [&](auto* context, auto* queue) {
        return (v1::Kv::Stub(channel).*method)(context, request, queue);
      };
      return client::ReadFirst<Response>(prepare, until, &stream, &page);
    };
    absl::Status status = stores->Try(open, end);
    if (status.ok()) {
      do {
        absl::StatusOr<bool> over = take(page);
        if (!over.ok() || *over) return over.status();
      } while (stream->Read(&page, stores->Deadline()));
      end = stores->Deadline();
      status = client::FromGrpc(stream->Finish());
    }
    // UNKNOWN: a store that the read was forwarded to has not answered.
    bool passes = status.ok() || client::IsPassing(status) || absl::IsResourceExhausted(status) ||
                  absl::IsUnknown(status) || absl::IsCancelled(status);
    if (!passes || (!status.ok() && Clock::now() >= end)) return status;
    stores->Skip();
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
  }
}

// A read at `timestamp` brings a group's clock there. Without it a watch waits up to 10 s for an
// idle group, so errors cost only time.
void AdvanceGroups(AnyStore* stores, uint64_t timestamp) {
  v1::GetRequest get;
  get.set_token_only(true);
  get.mutable_read()->set_consistency(v1::ReadOptions::SNAPSHOT);
  get.mutable_read()->set_timestamp(timestamp);
  auto parts = LocateParts(stores);
  if (!parts.ok()) return;
  std::set<uint64_t> groups;
  for (const auto& part : *parts) {
    get.set_key(std::max(part.start(), std::string(1, '\0')));
    if (groups.insert(part.group_id()).second) stores->Call(&v1::Kv::Stub::Get, get).IgnoreError();
  }
}

}  // namespace

absl::StatusOr<std::vector<v1::LocateResponse::Shard>> LocateParts(AnyStore* stores) {
  std::vector<v1::LocateResponse::Shard> parts;
  v1::LocateRequest locate;
  locate.set_limit(1000);
  do {
    auto located = stores->Call(&v1::Kv::Stub::Locate, locate);
    if (!located.ok()) return located.status();
    if (located->shards().empty()) return absl::UnavailableError("the store knows no shards yet");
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

absl::Status FetchKeys(AnyStore* stores, const Manifest& manifest, const v1::KeyRange& range,
                       const TakeRows& take) {
  v1::ScanRequest request;
  request.mutable_header()->set_cluster_id(manifest.cluster_id());
  *request.mutable_range() = range;
  request.mutable_read()->set_consistency(v1::ReadOptions::SNAPSHOT);
  request.mutable_read()->set_timestamp(manifest.timestamp());
  request.set_page_bytes(kPageBytes);
  request.set_own_keys(true);
  Rows rows;
  auto on_page = [&](v1::ScanResponse& page) -> absl::StatusOr<bool> {
    if (!page.rows().empty())
      request.mutable_range()->set_start(page.rows().rbegin()->key() + '\0');
    rows.Clear();
    for (auto& scanned : *page.mutable_rows()) {
      Row* row = rows.add_rows();
      row->mutable_key()->swap(*scanned.mutable_key());
      row->set_allocated_version(scanned.release_version());
    }
    bool done = page.done() || (!range.end().empty() && request.range().start() >= range.end());
    absl::Status taken = take(rows, done ? std::nullopt : std::optional(request.range().start()));
    if (!taken.ok()) return taken;
    return done;
  };
  return Follow<v1::ScanResponse>(stores, &v1::Kv::Stub::PrepareAsyncScan, request, on_page);
}

absl::Status FetchChanges(AnyStore* stores, const Manifest& manifest, const TakeRows& take) {
  AdvanceGroups(stores, manifest.timestamp());
  v1::WatchRequest request;
  request.mutable_header()->set_cluster_id(manifest.cluster_id());
  request.set_resume(manifest.resume());
  if (manifest.resume().empty()) request.set_after(manifest.after());
  request.set_page_bytes(kPageBytes);
  request.set_progress_ms(100);
  request.set_own_keys(true);
  // A watch sends empty messages for as long as a group is away.
  auto patience = [stores] { return stores->Deadline() + std::chrono::seconds(30); };
  AnyStore::Time stuck_at = patience();
  auto on_page = [&](v1::WatchResponse& page) -> absl::StatusOr<bool> {
    if (page.resume() != request.resume()) stuck_at = patience();
    if (Clock::now() > stuck_at)
      return absl::DeadlineExceededError("a group does not tell its changes: see kvctl health");
    request.clear_after();
    request.set_resume(page.resume());
    Rows rows;
    for (Row& event : *page.mutable_events()) {
      if (event.version().version() <= manifest.timestamp()) rows.add_rows()->Swap(&event);
    }
    absl::Status taken = take(rows, page.resume());
    if (!taken.ok()) return taken;
    return page.resolved() >= manifest.timestamp();
  };
  return Follow<v1::WatchResponse>(stores, &v1::Kv::Stub::PrepareAsyncWatch, request, on_page);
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
  return absl::AbortedError("the pin " + name + " was released at once");
}

absl::StatusOr<uint64_t> LatestTimestamp(AnyStore* stores) {
  // A scan without a limit asks all groups before its first page.
  v1::ScanRequest request;
  request.set_keys_only(true);
  request.set_page_bytes(1024);
  uint64_t latest = 0;
  absl::Status status = Follow<v1::ScanResponse>(stores, &v1::Kv::Stub::PrepareAsyncScan, request,
                                                 [&](const v1::ScanResponse& page) {
                                                   latest = page.read_timestamp();
                                                   return true;
                                                 });
  if (!status.ok()) return status;
  return latest;
}

}  // namespace kvd::backup
