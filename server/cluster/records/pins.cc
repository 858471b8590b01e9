#include "server/cluster/records/pins.h"

#include <algorithm>
#include <map>

#include "absl/strings/str_cat.h"
#include "proto/types/error.h"
#include "server/storage/records/message_record.h"

namespace kvd::node {
namespace {

constexpr size_t kPinsMax = 64;
constexpr size_t kPinNameBytesMax = 256;
constexpr uint64_t kPinSecondsMax = uint64_t{31} * 24 * 3600;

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

void PinRole::HandleHistory(const v1::PinRequest::History& request, const StoreDone& done) {
  if (request.name().size() > kPinNameBytesMax)
    return done(LimitError("history.name", kPinNameBytesMax, request.name().size(), "bytes"));
  auto respond = [this, done, name = request.name()](const absl::Status& status) {
    if (!status.ok()) return done(status);
    wire::StoreResponse response;
    *response.mutable_pin() = machine_->PinsAt(group_->timestamps().Now());
    *response.mutable_pin()->mutable_history() = machine_->DescribeHistory(name, *cluster_);
    done(std::move(response));
  };
  if (request.mark() == 0) return log_.Confirm(respond);
  log_.Propose(BackupMarks::CommandFor(request), respond);
}

void PinRole::Handle(const v1::PinRequest& request, const StoreDone& done) {
  if (request.has_history() && !request.name().empty())
    return done(absl::InvalidArgumentError("name must be empty in a request with history"));
  if (request.has_history() && cluster_->identity().version >= kBackgroundRecordClusterVersion)
    return HandleHistory(request.history(), done);
  if (request.name().size() > kPinNameBytesMax)
    return done(LimitError("name", kPinNameBytesMax, request.name().size(), "bytes"));
  if (request.seconds() > kPinSecondsMax)
    return done(LimitError("seconds", kPinSecondsMax, request.seconds(), "seconds"));
  auto answer = [this, done](const absl::Status& status) {
    if (!status.ok()) return done(status);
    wire::StoreResponse response;
    *response.mutable_pin() = machine_->PinsAt(group_->timestamps().Now());
    done(std::move(response));
  };
  if (request.name().empty()) return log_.Confirm(answer);
  ++proposed_;
  log_.Propose(PinMachine::kByte + request.SerializeAsString(),
               [this, answer](const absl::Status& status) {
                 --proposed_;
                 answer(status);
               });
}

Timestamp PinRole::Lowest() const {
  Timestamp lowest = proposed_ > 0 ? Timestamp() : kTimestampMax;
  Timestamp now = group_->timestamps().Now();
  v1::PinResponse live = machine_->PinsAt(now);
  for (const auto& pin : live.pins()) lowest = std::min(lowest, Timestamp(pin.timestamp()));
  // A store that has just started does not know the setting yet, and asks according to its flag.
  uint64_t kept_millis =
      cluster_->settings()[shardctrler::Setting::kHistoryRetentionSeconds] * 1000;
  if (kept_millis == 0) return lowest;
  return std::min(lowest,
                  TimestampFromMillis(MillisOf(now) - std::min(MillisOf(now), kept_millis)));
}

}  // namespace kvd::node
