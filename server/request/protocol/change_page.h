// Changes as a watcher wants them, as many as go into a message: those of one timestamp together,
// unless that would be more than clients of gRPC take. Pure.
#pragma once

#include <memory>
#include <string>

#include "absl/status/status.h"
#include "kvd/v1/kv.pb.h"
#include "proto/types/change_point.h"
#include "server/storage/mvcc/version.h"

namespace re2 {
class RE2;
}

namespace kvd::watch {

using Events = google::protobuf::RepeatedPtrField<v1::WatchEvent>;

// INVALID_ARGUMENT names the field that is wrong.
absl::Status CheckWatch(const v1::WatchRequest& request);

// Which changes to tell. Thread-safe.
class ChangeFilter {
 public:
  // Requires: CheckWatch accepts it.
  explicit ChangeFilter(const v1::WatchRequest& request);
  ~ChangeFilter();

  bool Wants(const storage::Version& version) const;

 private:
  const v1::WatchRequest::Kind only_;
  std::unique_ptr<re2::RE2> value_;  // null: any
};

// Clients of gRPC refuse larger messages than 4 MiB unless they are told otherwise. What a message
// has beside its events takes less than the rest.
inline constexpr size_t kMessageBytesUsual = (4 << 20) - (16 << 10);

// What it takes of a message, at most.
inline size_t BytesOf(const v1::WatchEvent& event) {
  return event.key().size() + event.version().value().size() + event.previous().value().size() + 80;
}

// Says when a message is full. To be asked before each event is added, in order.
class PageBound {
 public:
  // `bytes`: of events after which no other timestamp begins.
  explicit PageBound(size_t bytes) : bytes_max_(bytes) {}
  bool HasRoomFor(const v1::WatchEvent& event);

 private:
  const size_t bytes_max_;
  size_t bytes_ = 0;
  uint64_t at_ = 0;
};

// The page goes up to `end`: if that cuts a timestamp in two and others are there too, all of it is
// left to the next page.
void LeaveCutTimestamp(Events* page, ChangePoint* end);

inline ChangePoint PointOf(const v1::WatchEvent& event) {
  return {Timestamp(event.version().version()), event.key()};
}

}  // namespace kvd::watch
