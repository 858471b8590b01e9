#include "server/controller/records/pin_role.h"

#include <algorithm>

#include "proto/types/error.h"

namespace kvd::node {
namespace {

constexpr size_t kPinNameBytesMax = 256;
constexpr uint64_t kPinSecondsMax = uint64_t{31} * 24 * 3600;

}  // namespace

void PinRole::HandleHistory(const v1::PinRequest::History& request, const StoreDone& done) {
  if (request.name().size() > kPinNameBytesMax)
    return done(LimitError("history.name", kPinNameBytesMax, request.name().size(), "bytes"));
  auto respond = Responder(done, [this, name = request.name()](wire::StoreResponse* response) {
    *response->mutable_pin() = machine_->PinsAt(group_->timestamps().Now());
    *response->mutable_pin()->mutable_history() = machine_->DescribeHistory(name, *cluster_);
  });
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
  auto answer = Responder(done, [this](wire::StoreResponse* response) {
    *response->mutable_pin() = machine_->PinsAt(group_->timestamps().Now());
  });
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
