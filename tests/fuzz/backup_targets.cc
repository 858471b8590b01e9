// The readers of backups: manifests, frames, and a whole target with its marker and chains.
// The targets add valid checksums, so that mutated inputs reach the code behind them.
#include <google/protobuf/util/message_differencer.h>

#include "proto/archive/frame_reader.h"
#include "proto/archive/marker.h"
#include "proto/foundation/base/check.h"
#include "proto/foundation/encoding/codec.h"
#include "proto/foundation/encoding/crc32c.h"
#include "tests/fuzz/target.h"
#include "tests/sim/harness/sim_backups.h"

namespace kvd::backup {
namespace {

using google::protobuf::util::MessageDifferencer;

// An empty target in memory, with a key.
class MemoryTarget {
 public:
  MemoryTarget() {
    targets_.encrypted = true;
    archive = targets_.Inspect("s3://fuzz");
  }
  void Put(std::string_view name, std::string_view bytes) const {
    KVD_CHECK(archive.objects->Put(std::string(name), bytes).ok());
  }

  Archive archive;

 private:
  sim::SimTargets targets_{1};
};

std::string AfterItsChecksum(std::string_view message) {
  std::string bytes;
  Writer(&bytes).Fixed32(Crc32c(message));
  return bytes.append(message);
}

bool IsCorruptOrUnreadable(const absl::Status& status) {
  return absl::IsDataLoss(status) || absl::IsFailedPrecondition(status);
}

// Input: a manifest without its checksum.
KVD_FUZZ_TARGET(backup_manifest) {
  MemoryTarget target;
  Keyring* keys = target.archive.keys.get();
  (void)DecodeManifest(input, "m", keys);
  std::string bytes = AfterItsChecksum(input);
  absl::StatusOr<Manifest> manifest = DecodeManifest(bytes, "m", keys);
  KVD_CHECK(manifest.ok() || IsCorruptOrUnreadable(manifest.status()));
  if (!manifest.ok()) return;
  KVD_CHECK(IsEncrypted(DecodeEnvelope(bytes, "m").value()) == IsEncrypted(*manifest));
  manifest->clear_wrapped_key();
  for (Keyring* with : {keys, static_cast<Keyring*>(nullptr)}) {
    Manifest again = DecodeManifest(EncodeManifest(*manifest, with).value(), "m", keys).value();
    KVD_CHECK(IsEncrypted(again) == (with != nullptr));
    again.clear_wrapped_key();
    KVD_CHECK(MessageDifferencer::Equals(again, *manifest));
  }
  bytes[Crc32c(input) % bytes.size()] ^= 1;
  KVD_CHECK(absl::IsDataLoss(DecodeManifest(bytes, "m", keys).status()));
}

// The rows of a local backup whose manifest describes `data`, and whose file contains `stored`.
absl::StatusOr<Rows> RowsOfFile(std::string_view data, std::string_view stored,
                                const std::string& key) {
  MemoryTarget target;
  Link link{.archive = target.archive, .folder = TimestampName(1) + ".backup/"};
  link.manifest.set_bytes(data.size());
  link.manifest.set_crc32c(Crc32c(data));
  link.manifest.set_data_key(key);
  target.Put(link.folder + "DATA", stored);
  Rows all;
  absl::Status read = ReadFrames(link, [&all](Rows& rows) {
    all.MergeFrom(rows);
    return absl::OkStatus();
  });
  KVD_CHECK(read.ok() || absl::IsDataLoss(read));
  if (!read.ok()) return read;
  return all;
}

void CheckPayload(std::string_view packed, const std::string& key) {
  std::string frame;
  AppendFrame(packed, {key}, &frame);
  std::unique_ptr<UnpackedFrame> unpacked = UnpackFrame(frame, {key});
  absl::StatusOr<Rows> read = RowsOfFile(frame, frame, key);
  KVD_CHECK(read.ok() == (unpacked != nullptr));
  KVD_CHECK(!RowsOfFile(frame, frame.substr(0, Crc32c(packed) % frame.size()), key).ok());
  if (unpacked == nullptr) return;
  KVD_CHECK(MessageDifferencer::Equals(*read, *unpacked->rows));
  KVD_CHECK(CheckValues(*read).ok());
}

// The input is read as a data file, as the payload of a frame, and as uncompressed rows.
KVD_FUZZ_TARGET(backup_frames) {
  static RowCompressor compressor;
  const std::string key(input.size() % 2 == 0 ? 0 : 32, 'k');
  (void)RowsOfFile(input, input, "");
  CheckPayload(input, key);
  CheckPayload(compressor.Compress(input), key);
}

void CheckChainTo(const std::vector<Link>& links, uint64_t at) {
  absl::StatusOr<std::vector<Link>> chain = ChainTo(links, at);
  if (!chain.ok()) return;
  KVD_CHECK(chain->front().full() && chain->back().timestamp >= at);
  KVD_CHECK(at == 0 || chain->front().timestamp <= at);
  uint64_t previous = 0;
  for (const Link& link : *chain) {
    KVD_CHECK(link.loaded && link.damage.ok() && !link.partial);
    KVD_CHECK(link.manifest.after() == previous && link.manifest.timestamp() == link.timestamp);
    KVD_CHECK(IsEncrypted(link.manifest) == IsEncrypted(chain->front().manifest));
    KVD_CHECK(at == 0 || previous < at);
    previous = link.timestamp;
  }
}

void CheckMarker(const Archive& archive) {
  Marker marker = ReadMarker(archive.objects.get()).value();
  absl::Status key = CheckMarkerKey(archive, marker);
  KVD_CHECK(key.ok() || IsCorruptOrUnreadable(key));
  KVD_CHECK(WriteMarker(archive, &marker).ok() && CheckMarkerKey(archive, marker).ok());
  KVD_CHECK(MessageDifferencer::Equals(ReadMarker(archive.objects.get()).value(), marker));
}

// Input: objects, each as a name, a byte that is odd if a checksum is to be added, and contents.
KVD_FUZZ_TARGET(backup_catalog) {
  MemoryTarget target;
  for (Reader r(input); r.ok() && !r.rest().empty();) {
    std::string_view name = r.Bytes();
    bool adds_checksum = r.Byte() % 2 != 0;
    std::string_view bytes = r.Bytes();
    target.Put(name, adds_checksum ? AfterItsChecksum(bytes) : std::string(bytes));
  }
  CheckMarker(target.archive);
  absl::StatusOr<std::vector<Link>> links = ListLinks(target.archive);
  KVD_CHECK(links.ok() || absl::IsInvalidArgument(links.status()));
  if (!links.ok()) return;
  CheckChainTo(*links, 0);
  for (const Link& link : *links) {
    for (uint64_t at : {link.timestamp - 1, link.timestamp, link.timestamp + 1})
      CheckChainTo(*links, at);
  }
  KVD_CHECK(LoadLinks(*links).ok());
  for (const Link& link : *links) {
    absl::Status verified = VerifyRows(link);
    KVD_CHECK(verified.ok() || IsCorruptOrUnreadable(verified));
  }
}

}  // namespace
}  // namespace kvd::backup
