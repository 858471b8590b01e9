// The fields of a Protobuf message of etcd for which kvd has no type. Pure.
#pragma once

#include <google/protobuf/unknown_field_set.h>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace kvd::etcd_import {

class MessageFields {
 public:
  // False if the bytes are malformed.
  bool Parse(std::string_view bytes) {
    return fields_.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()));
  }

  // 0 if there is no such varint.
  uint64_t Number(int number) const {
    const Field* field = Find(number, Field::TYPE_VARINT);
    return field != nullptr ? field->varint() : 0;
  }
  // Nothing if there is no such string or message.
  std::optional<std::string_view> Bytes(int number) const {
    const Field* field = Find(number, Field::TYPE_LENGTH_DELIMITED);
    if (field == nullptr) return std::nullopt;
    return field->length_delimited();
  }

 private:
  using Field = google::protobuf::UnknownField;

  const Field* Find(int number, Field::Type type) const {
    for (int i = fields_.field_count() - 1; i >= 0; --i) {
      const Field& field = fields_.field(i);
      if (field.number() == number && field.type() == type) return &field;
    }
    return nullptr;
  }

  google::protobuf::UnknownFieldSet fields_;
};

}  // namespace kvd::etcd_import
