#include "client/archive/frames.h"

#include <zstd.h>

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "client/archive/cipher.h"
#include "proto/util/bytes.h"
#include "proto/util/codec.h"
#include "proto/util/crc32c.h"

namespace kvd::backup {
namespace {

absl::Status CheckValues(const Rows& rows) {
  for (const Row& row : rows.rows()) {
    if (!row.deleted() && ValueChecksum(row.key(), row.version().value()) != row.version().crc32c())
      return absl::DataLossError(
          absl::StrCat("the value of key ", Printable(row.key()), " does not match its checksum"));
  }
  return absl::OkStatus();
}

std::string ContextOf(const FramePlace& place) {
  return absl::StrCat("kvd backup frame ", place.object, " ", place.offset);
}

}  // namespace

absl::StatusOr<PackedRows> PackRows(const Rows& rows) {
  absl::Status intact = CheckValues(rows);
  if (!intact.ok()) return intact;
  if (rows.rows().empty()) return PackedRows();
  std::string plain = rows.SerializeAsString();
  std::string packed(ZSTD_compressBound(plain.size()), '\0');
  size_t size = ZSTD_compress(packed.data(), packed.size(), plain.data(), plain.size(),
                              /*compressionLevel=*/1);
  if (ZSTD_isError(size) != 0) return absl::InternalError(ZSTD_getErrorName(size));
  packed.resize(size);
  bool etcd_leases = std::any_of(rows.rows().begin(), rows.rows().end(),
                                 [](const Row& row) { return row.version().has_etcd_lease(); });
  return PackedRows{std::move(packed), static_cast<uint64_t>(rows.rows_size()), etcd_leases};
}

void AppendFrame(const PackedRows& packed, const FramePlace& place, std::string* out) {
  if (packed.rows == 0) return;
  size_t start = out->size();
  out->append(kFrameHeadBytes, '\0');
  if (place.data_key.empty()) {
    out->append(packed.bytes);
  } else {
    AppendEncrypted(place.data_key, ContextOf(place), packed.bytes, out);
  }
  std::string_view payload = std::string_view(*out).substr(start + kFrameHeadBytes);
  std::string head;
  Writer writer(&head);
  writer.Fixed32(static_cast<uint32_t>(payload.size()));
  writer.Fixed32(Crc32c(payload));
  head.copy(out->data() + start, kFrameHeadBytes);
}

std::unique_ptr<UnpackedFrame> UnpackFrame(std::string_view frame, const FramePlace& place) {
  Reader reader(frame);
  uint32_t size = reader.Fixed32();
  uint32_t crc = reader.Fixed32();
  std::string_view packed = reader.Raw(size);
  if (!reader.Done() || Crc32c(packed) != crc) return nullptr;
  std::optional<std::string> decrypted;
  if (!place.data_key.empty()) {
    decrypted = Decrypt(place.data_key, ContextOf(place), packed);
    if (!decrypted) return nullptr;
    packed = *decrypted;
  }
  uint64_t plain_bytes = ZSTD_getFrameContentSize(packed.data(), packed.size());
  if (plain_bytes > kFrameBytesMax) return nullptr;
  auto plain = std::make_unique_for_overwrite<char[]>(plain_bytes);
  if (ZSTD_decompress(plain.get(), plain_bytes, packed.data(), packed.size()) != plain_bytes)
    return nullptr;
  auto out = std::make_unique<UnpackedFrame>();
  out->bytes = plain_bytes;
  bool whole = out->rows->ParseFromArray(plain.get(), static_cast<int>(plain_bytes)) &&
               CheckValues(*out->rows).ok();
  return whole ? std::move(out) : nullptr;
}

}  // namespace kvd::backup
