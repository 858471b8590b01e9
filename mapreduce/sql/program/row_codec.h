// The encoding of values between stages. It does not depend on their types. Pure.
//
//   value = 0 | 1 integer | 2 integer scale | 3 integer scale size | 4 length bytes
#pragma once

#include <string>

#include "mapreduce/sql/values/value.h"
#include "proto/foundation/encoding/codec.h"

namespace kvd::sql {

inline constexpr uint8_t kBytesTag = 4;

inline void AppendValue(const Value& value, std::string* out) {
  Writer writer(out);
  if (value.is_null()) return writer.Byte(0);
  if (value.has_bytes()) {
    writer.Byte(kBytesTag);
    return writer.Bytes(value.bytes());
  }
  uint8_t fields = value.size != 0 ? 3 : value.scale != 0 ? 2 : 1;
  writer.Byte(fields);
  writer.SignedVarint(value.integer);
  if (fields >= 2) writer.SignedVarint(value.scale);
  if (fields == 3) writer.SignedVarint(value.size);
}

// Precedes the keys of a WindowSink: the length of their part that identifies the partition.
inline constexpr size_t kPartitionLengthBytes = 4;

inline std::string_view PartitionKeyOf(std::string_view key) {
  return key.substr(0, kPartitionLengthBytes + Reader(key).Fixed32());
}

// The result points into the reader's input.
inline Value TakeValue(Reader& reader) {
  uint8_t tag = reader.Byte();
  if (tag == 0) return {};
  if (tag == kBytesTag) return Value::Bytes(reader.Bytes());
  Value value = Value::Integer(reader.SignedVarint());
  if (tag >= 2) value.scale = static_cast<int16_t>(reader.SignedVarint());
  if (tag == 3) value.size = static_cast<int32_t>(reader.SignedVarint());
  return value;
}

}  // namespace kvd::sql
