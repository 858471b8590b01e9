#include "proto/archive/manifest.h"

#include "absl/strings/str_cat.h"
#include "proto/archive/cipher.h"
#include "proto/foundation/base/status_message.h"
#include "proto/foundation/encoding/codec.h"
#include "proto/foundation/encoding/crc32c.h"

namespace kvd::backup {
namespace {

constexpr char kManifestContext[] = "kvd backup manifest";

std::string WithChecksum(const Manifest& manifest) {
  std::string message = manifest.SerializeAsString();
  std::string checksum;
  Writer(&checksum).Fixed32(Crc32c(message));
  return checksum + message;
}

}  // namespace

absl::StatusOr<std::string> EncodeManifest(const Manifest& manifest, Keyring* keys) {
  if (keys == nullptr) return WithChecksum(manifest);
  std::string key = RandomKey();
  absl::StatusOr<std::string> wrapped = keys->Wrap(key);
  if (!wrapped.ok()) return wrapped;
  if (wrapped->empty())
    return absl::FailedPreconditionError("the backups are encrypted, and no key is given");
  Manifest envelope;
  envelope.set_format(kFormat);
  envelope.set_cluster_id(manifest.cluster_id());
  envelope.set_timestamp(manifest.timestamp());
  if (manifest.has_history()) *envelope.mutable_history() = manifest.history();
  envelope.set_pin(manifest.pin());
  envelope.set_wrapped_key(*wrapped);
  AppendEncrypted(key, kManifestContext, manifest.SerializeAsString(), envelope.mutable_sealed());
  return WithChecksum(envelope);
}

absl::StatusOr<Manifest> DecodeEnvelope(std::string_view bytes, const std::string& path) {
  Reader reader(bytes);
  uint32_t crc = reader.Fixed32();
  Manifest manifest;
  if (!reader.ok() || crc != Crc32c(reader.rest()) ||
      !manifest.ParseFromString(std::string(reader.rest())))
    return absl::DataLossError(path + " does not match its checksum");
  if (manifest.format() > kFormat) {
    return absl::FailedPreconditionError(absl::StrCat(path, " has format ", manifest.format(),
                                                      "; this program reads format ", kFormat));
  }
  return manifest;
}

absl::StatusOr<Manifest> DecodeManifest(std::string_view bytes, const std::string& path,
                                        Keyring* keys) {
  absl::StatusOr<Manifest> envelope = DecodeEnvelope(bytes, path);
  if (!envelope.ok() || (!IsEncrypted(*envelope) && envelope->sealed().empty())) return envelope;
  absl::StatusOr<std::string> key = keys->Unwrap(envelope->wrapped_key());
  if (!key.ok()) {
    return WithPrefix(key.status(), path, " cannot be decrypted: ");
  }
  std::optional<std::string> plain = Decrypt(*key, kManifestContext, envelope->sealed());
  Manifest manifest;
  if (!plain || !manifest.ParseFromString(*plain))
    return absl::DataLossError(path + " was modified: it fails authentication");
  manifest.set_wrapped_key(envelope->wrapped_key());
  return manifest;
}

v1::JobSpec AsRestoredJob(v1::JobSpec job) {
  job.clear_timestamp();
  job.set_allow_empty(true);
  if (job.output().kind() == v1::JobOutput::REPLACE) job.mutable_output()->set_replace_all(true);
  return job;
}

void AddContinuousJob(v1::JobSpec job, Manifest* manifest) {
  constexpr size_t kJobBytesMax = 2 << 20;
  manifest->add_continuous_outputs(job.output().prefix());
  size_t bytes = job.ByteSizeLong();
  for (const v1::JobSpec& earlier : manifest->continuous_jobs()) bytes += earlier.ByteSizeLong();
  if (bytes <= kJobBytesMax) *manifest->add_continuous_jobs() = std::move(job);
}

}  // namespace kvd::backup
