// A record machine whose whole state is one message, which the controller's leader replaces.
// Deterministic.
//
//   command = Byte Message
//   record  = Byte -> Message
#pragma once

#include <string>

#include "server/storage/records/message_record.h"

namespace kvd::node {

template <class Message, char Byte>
class MessageMachine : public RecordMachine {
 public:
  static constexpr char kByte = Byte;
  static std::string Command(const Message& record) { return kByte + record.SerializeAsString(); }

  absl::Status Load(const RecordReader& reader, Timestamp at) override {
    return storage::LoadMessage(reader, kByte, at, &record_);
  }
  absl::StatusOr<std::string> Apply(std::string_view command, const Position& /*position*/,
                                    RecordSink* records) override {
    Message parsed;
    if (!parsed.ParseFromString(std::string(command.substr(1))))
      return absl::InvalidArgumentError(std::string(parsed.GetTypeName()) + ": malformed command");
    records->Put(std::string(1, kByte), command.substr(1));
    record_ = std::move(parsed);
    return std::string();
  }

  const Message& record() const { return record_; }

 private:
  Message record_;
};

}  // namespace kvd::node
