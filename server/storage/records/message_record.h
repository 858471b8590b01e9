// Reads the record of a machine whose whole state is one Protobuf message.
#pragma once

#include <string>

#include "proto/types/record_machine.h"

namespace kvd::storage {

// An empty message if there is no record with this one-byte key.
template <class Message>
absl::Status LoadMessage(const RecordReader& reader, char key, Timestamp at, Message* message) {
  message->Clear();
  auto found = reader.GetRecord(std::string(1, key), at);
  if (!found.ok() || !found->has_value()) return found.status();
  if (message->ParseFromString(**found)) return absl::OkStatus();
  return absl::DataLossError("the record " + std::string(message->GetTypeName()) + " is malformed");
}

}  // namespace kvd::storage
