#include "server/request/protocol/request_options.h"

#include "proto/foundation/base/status_message.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/items/reservation.h"
#include "proto/types/error.h"

namespace kvd::service {
namespace {

// The error has the details of a LimitError whose limit is 0.
absl::Status NoEffect(std::string_view field, uint64_t value, std::string_view needs) {
  return WithMessage(LimitError(field, 0, value, ""), ToAbsl(field), " is ", value,
                     ", which has no effect ", ToAbsl(needs));
}

absl::Status CheckReadOptions(const v1::ReadOptions& read) {
  bool snapshot = read.consistency() == v1::ReadOptions::SNAPSHOT;
  bool stale = read.consistency() == v1::ReadOptions::BOUNDED_STALE;
  if (read.timestamp() != 0 && !snapshot)
    return NoEffect("read.timestamp", read.timestamp(), "unless read.consistency is SNAPSHOT");
  bool fixed = snapshot && read.timestamp() != 0;
  // The C++ client sends both when it resumes a scan at the scan's timestamp.
  if (read.staleness_ms_max() != 0 && !stale && !fixed) {
    return NoEffect("read.staleness_ms_max", read.staleness_ms_max(),
                    "unless read.consistency is BOUNDED_STALE");
  }
  if (read.mode() != v1::ReadOptions::MODE_DEFAULT && (stale || fixed)) {
    return NoEffect(
        "read.mode", static_cast<uint64_t>(read.mode()),
        stale ? "when read.consistency is BOUNDED_STALE"
              : "on a read at a timestamp: omit read.timestamp to read the current state");
  }
  return absl::OkStatus();
}

// Without the client's id a second attempt of a write can't be told from another write.
absl::Status CheckWriter(const v1::Writer& writer) {
  constexpr char kNeeds[] = "without header.writer.client_id";
  if (writer.client_id() != 0) return absl::OkStatus();
  if (writer.sequence() != 0) return NoEffect("header.writer.sequence", writer.sequence(), kNeeds);
  if (writer.attempt() > 1) return NoEffect("header.writer.attempt", writer.attempt(), kNeeds);
  return absl::OkStatus();
}

}  // namespace

absl::Status CheckOptions(const RequestItem& item) {
  const v1::Reservation& reservation = item.batch().reservation();
  if (reservation.duration_ms() > kReservationMillisMax)
    return LimitError("reservation.duration_ms", kReservationMillisMax, reservation.duration_ms(),
                      "ms");
  if (reservation.duration_ms() != 0 && reservation.id() == 0)
    return NoEffect("reservation.duration_ms", reservation.duration_ms(), "without reservation.id");
  return IsRead(item) ? CheckReadOptions(ReadOptionsOf(item))
                      : CheckWriter(HeaderOf(item)->writer());
}

absl::Status CheckStreamOptions(const v1::ScanRequest& request) {
  return request.probe() ? NoEffect("probe", 1, "outside of a pipeline") : absl::OkStatus();
}

}  // namespace kvd::service
