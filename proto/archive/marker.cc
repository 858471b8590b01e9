#include "proto/archive/marker.h"

#include "proto/archive/cipher.h"
#include "proto/foundation/base/status_message.h"
#include "proto/foundation/encoding/codec.h"
#include "proto/foundation/encoding/crc32c.h"

namespace kvd::backup {

absl::StatusOr<Marker> ReadMarker(ObjectStore* objects) {
  absl::StatusOr<std::string> bytes = ReadObject(objects, kMarkerName);
  if (absl::IsNotFound(bytes.status())) return Marker();
  if (!bytes.ok()) return bytes.status();
  Reader reader(*bytes);
  uint32_t crc = reader.Fixed32();
  Marker marker;
  bool intact = reader.ok() && crc == Crc32c(reader.rest()) &&
                marker.ParseFromString(std::string(reader.rest()));
  return intact ? marker : Marker();
}

absl::Status WriteMarker(const Archive& archive, Marker* marker, bool replaces) {
  absl::StatusOr<std::string> wrapped = archive.keys->Wrap(RandomKey());
  if (!wrapped.ok()) return wrapped.status();
  marker->set_wrapped_key(*wrapped);
  std::string message = marker->SerializeAsString();
  std::string checksum;
  Writer(&checksum).Fixed32(Crc32c(message));
  return replaces ? archive.objects->Put(kMarkerName, checksum + message)
                  : archive.objects->Create(kMarkerName, checksum + message);
}

absl::Status CheckMarkerKey(const Archive& archive, const Marker& marker) {
  if (marker.wrapped_key().empty()) return absl::OkStatus();
  absl::Status status = archive.keys->Unwrap(marker.wrapped_key()).status();
  if (status.ok()) return status;
  return WithMessage(
      status, archive.objects->PathOf(""), " cannot be decrypted: ", status.message(),
      "; add that key again until kvctl backup rekey has run, or use another prefix");
}

}  // namespace kvd::backup
