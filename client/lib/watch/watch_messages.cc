#include "client/lib/watch/watch_messages.h"

#include "proto/foundation/encoding/crc32c.h"
#include "proto/types/error.h"

namespace kvd::client {
namespace {

absl::Status CheckValue(const std::string& key, const v1::Version& version) {
  if (ValueChecksum(key, version.value()) == version.crc32c()) return absl::OkStatus();
  return CorruptionError("the value received does not match its checksum", key);
}

}  // namespace

v1::WatchRequest WatchRequestOf(uint64_t cluster_id, const WatchOptions& options) {
  v1::WatchRequest request;
  request.mutable_header()->set_cluster_id(cluster_id);
  request.mutable_range()->set_start(options.start);
  request.mutable_range()->set_end(options.end);
  request.set_after(options.after);
  request.set_resume(options.resume);
  request.set_previous(options.previous);
  request.set_keys_only(options.keys_only);
  request.set_only(static_cast<v1::WatchRequest::Kind>(options.only));
  request.set_value_matches(options.value_matches);
  return request;
}

absl::StatusOr<Changes> ChangesOf(const v1::WatchResponse& response, bool keys_only) {
  Changes out;
  out.changes.reserve(static_cast<size_t>(response.events_size()));
  for (const v1::WatchEvent& event : response.events()) {
    absl::Status valid;
    if (!keys_only && !event.deleted()) valid = CheckValue(event.key(), event.version());
    if (!keys_only && event.has_previous()) valid.Update(CheckValue(event.key(), event.previous()));
    if (!valid.ok()) return valid;
    Change& change = out.changes.emplace_back();
    change.key = event.key();
    change.deleted = event.deleted();
    change.value = event.version().value();
    change.version = event.version().version();
    change.expires_at = event.version().expires_at();
    if (event.has_previous()) change.previous = event.previous().value();
  }
  out.resolved = response.resolved();
  out.resume = response.resume();
  return out;
}

}  // namespace kvd::client
