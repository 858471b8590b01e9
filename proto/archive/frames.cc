#include "proto/archive/frames.h"

#include <google/protobuf/io/coded_stream.h>
#include <zstd.h>

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/archive/cipher.h"
#include "proto/foundation/base/check.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/codec.h"
#include "proto/foundation/encoding/crc32c.h"

namespace kvd::backup {
namespace {

absl::Status CheckValue(std::string_view key, std::string_view value, uint32_t crc32c) {
  if (ValueChecksum(key, value) == crc32c) return absl::OkStatus();
  return absl::DataLossError(
      absl::StrCat("the value of key ", Printable(key), " does not match its checksum"));
}

// The size of a length-delimited field whose number is below 16.
size_t FieldBytes(size_t size) {
  return 1 + google::protobuf::io::CodedOutputStream::VarintSize64(size) + size;
}

void BeginField(int number, size_t size, Writer* writer) {
  constexpr int kLengthDelimited = 2;
  writer->Byte(static_cast<uint8_t>(number << 3 | kLengthDelimited));
  writer->Varint(size);
}

std::string ContextOf(const FramePlace& place) {
  return absl::StrCat("kvd backup frame ", place.object, " ", place.offset);
}

}  // namespace

absl::Status CheckValues(const Rows& rows) {
  absl::Status status;
  for (const Row& row : rows.rows()) {
    if (!row.deleted())
      status.Update(CheckValue(row.key(), row.version().value(), row.version().crc32c()));
  }
  return status;
}

absl::Status AppendRow(std::string_view key, bool deleted, std::string_view value,
                       const v1::Version& version, std::string* rows) {
  absl::Status intact = deleted ? absl::OkStatus() : CheckValue(key, value, version.crc32c());
  if (!intact.ok()) return intact;
  const size_t rest_bytes = version.ByteSizeLong();
  const size_t version_bytes = FieldBytes(value.size()) + rest_bytes;
  Writer writer(rows);
  BeginField(Rows::kRowsFieldNumber,
             FieldBytes(key.size()) + (deleted ? 2 : 0) + FieldBytes(version_bytes), &writer);
  BeginField(Row::kKeyFieldNumber, key.size(), &writer);
  writer.Raw(key);
  if (deleted) {
    writer.Byte(Row::kDeletedFieldNumber << 3);
    writer.Byte(1);
  }
  BeginField(Row::kVersionFieldNumber, version_bytes, &writer);
  BeginField(v1::Version::kValueFieldNumber, value.size(), &writer);
  writer.Raw(value);
  rows->append(rest_bytes, '\0');
  auto* end = reinterpret_cast<uint8_t*>(rows->data() + rows->size());
  KVD_CHECK(version.SerializeWithCachedSizesToArray(end - rest_bytes) == end);
  return absl::OkStatus();
}

RowCompressor::RowCompressor() : context_(ZSTD_createCCtx(), ZSTD_freeCCtx) {}

std::string_view RowCompressor::Compress(std::string_view rows) {
  buffer_.resize(std::max(buffer_.size(), ZSTD_compressBound(rows.size())));
  size_t size = ZSTD_compressCCtx(context_.get(), buffer_.data(), buffer_.size(), rows.data(),
                                  rows.size(), /*compressionLevel=*/1);
  KVD_CHECK(ZSTD_isError(size) == 0);
  return {buffer_.data(), size};
}

void AppendFrame(std::string_view packed, const FramePlace& place, std::string* out) {
  size_t start = out->size();
  out->append(kFrameHeadBytes, '\0');
  if (place.data_key.empty()) {
    out->append(packed);
  } else {
    AppendEncrypted(place.data_key, ContextOf(place), packed, out);
  }
  std::string_view payload = std::string_view(*out).substr(start + kFrameHeadBytes);
  std::string head;
  Writer writer(&head);
  writer.Fixed32(static_cast<uint32_t>(payload.size()));
  writer.Fixed32(Crc32c(payload));
  head.copy(out->data() + start, kFrameHeadBytes);
}

std::optional<std::string> DecodeFrame(std::string_view frame, const FramePlace& place) {
  Reader reader(frame);
  uint32_t size = reader.Fixed32();
  uint32_t crc = reader.Fixed32();
  std::string_view packed = reader.Raw(size);
  if (!reader.Done() || Crc32c(packed) != crc) return std::nullopt;
  std::optional<std::string> decrypted;
  if (!place.data_key.empty()) {
    decrypted = Decrypt(place.data_key, ContextOf(place), packed);
    if (!decrypted) return std::nullopt;
    packed = *decrypted;
  }
  uint64_t plain_bytes = ZSTD_getFrameContentSize(packed.data(), packed.size());
  if (plain_bytes > kFrameBytesMax) return std::nullopt;
  std::string plain(plain_bytes, '\0');
  if (ZSTD_decompress(plain.data(), plain_bytes, packed.data(), packed.size()) != plain_bytes)
    return std::nullopt;
  return plain;
}

std::unique_ptr<UnpackedFrame> UnpackFrame(std::string_view frame, const FramePlace& place) {
  std::optional<std::string> plain = DecodeFrame(frame, place);
  if (!plain) return nullptr;
  auto out = std::make_unique<UnpackedFrame>();
  out->bytes = plain->size();
  out->stored_bytes = frame.size();
  bool whole = out->rows->ParseFromString(*plain) && CheckValues(*out->rows).ok();
  return whole ? std::move(out) : nullptr;
}

}  // namespace kvd::backup
