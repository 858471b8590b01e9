#include "server/admission/slow_log.h"

#include <spdlog/spdlog.h>

#include "proto/foundation/encoding/bytes.h"
#include "server/admission/owner.h"

namespace kvd::admission {

std::string KeyStart::Text() const {
  std::string text = Printable({bytes_.data(), std::min<size_t>(size_, bytes_.size())});
  return size_ > bytes_.size() ? text + "..." : text;
}

void SlowLog::Add(const Connection& connection, const SlowRequest& request) {
  constexpr int kLinesMax = 5, kOwnerLinesMax = 2;
  Owner& owner = *connection.owner;
  if (lines_ == kLinesMax || owner.slow_lines == kOwnerLinesMax) return;
  ++lines_;
  ++owner.slow_lines;
  std::string source = connection.address;
  if (owner.kind == OwnerKind::kForwarded) source += " forwarded=true";
  if (!request.keyspace.empty()) source.append(" keyspace=").append(request.keyspace);
  constexpr Duration kMilli = milliseconds(1);
  const Waits& waits = request.waits;
  spdlog::warn(
      "slow request operation={} ms={} group={} store={} code={} request={} user={} from={} "
      "key={}{} queue_ms={} locks_ms={} replication_ms={} disk_ms={}",
      request.operation, request.took / kMilli, request.group, request.store,
      absl::StatusCodeToString(request.code), request.id,
      owner.kind == OwnerKind::kUser ? Printable(owner.name) : "-", source, request.key.Text(),
      request.end.empty() ? "" : " end=" + request.end.Text(), waits.queue / kMilli,
      waits.locks / kMilli, waits.replication / kMilli, waits.disk / kMilli);
}

}  // namespace kvd::admission
