#include "server/cluster/records/pins.h"

#include <algorithm>
#include <map>

#include "absl/strings/str_cat.h"
#include "proto/types/error.h"
#include "server/storage/records/message_record.h"

namespace kvd::node {
namespace {

constexpr size_t kPinsMax = 64;

}  // namespace

absl::Status PinMachine::Load(const RecordReader& reader, Timestamp at) {
  absl::Status loaded = marks_.Load(reader, at);
  if (!loaded.ok()) return loaded;
  return storage::LoadMessage(reader, kByte, at, &pins_);
}

v1::PinResponse PinMachine::PinsAt(Timestamp now) const {
  v1::PinResponse live;
  for (const auto& pin : pins_.pins()) {
    if (Timestamp(pin.ends()) > now) *live.add_pins() = pin;
  }
  return live;
}

v1::PinResponse::History PinMachine::DescribeHistory(const std::string& name,
                                                     const shardctrler::State& cluster) const {
  v1::PinResponse::History history = marks_.Describe(name, cluster);
  history.set_recovered_at(std::max(history.recovered_at(), standby_->record().discarded_upto()));
  return history;
}

absl::StatusOr<std::string> PinMachine::Apply(std::string_view command, const Position& position,
                                              RecordSink* records) {
  if (BackupMarks::IsCommand(command)) return marks_.Apply(command, records);
  v1::PinRequest request;
  if (!request.ParseFromString(std::string(command.substr(1))))
    return absl::InvalidArgumentError("pin: malformed command");
  v1::PinResponse live = PinsAt(position.timestamp);
  std::map<std::string, v1::PinResponse::Pin> pins;
  for (const auto& pin : live.pins()) pins[pin.name()] = pin;
  pins.erase(request.name());
  if (request.seconds() != 0) {
    uint64_t granted = jobs_->state().ids().granted.value();
    if (request.timestamp() != 0 && request.timestamp() < granted) {
      return absl::OutOfRangeError(absl::StrCat("timestamp ", request.timestamp(),
                                                " is too old: history begins at ", granted));
    }
    v1::PinResponse::Pin& pin = pins[request.name()];
    pin.set_name(request.name());
    pin.set_timestamp(std::max(request.timestamp(), granted));
    pin.set_ends(
        TimestampFromMillis(MillisOf(position.timestamp) + request.seconds() * 1000).value());
  }
  if (pins.size() > kPinsMax) return LimitError("pins", kPinsMax, pins.size(), "pins");
  pins_.Clear();
  for (auto& [name, pin] : pins) *pins_.add_pins() = std::move(pin);
  records->Put(std::string(1, kByte), pins_.SerializeAsString());
  return std::string();
}

}  // namespace kvd::node
