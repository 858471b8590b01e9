#include "server/etcd/admin/keyspace_duty.h"

#include <spdlog/spdlog.h>

#include <algorithm>

#include "proto/types/etcd_keyspace.h"

namespace kvd::etcd {
namespace {

constexpr Duration kLookInterval = milliseconds(500);
// While the keyspace does not answer.
constexpr Duration kPrepareInterval = milliseconds(100);
constexpr Duration kComplaintInterval = std::chrono::seconds(30);

}  // namespace

void KeyspaceDuty::Start() {
  MonotonicTime now = client_->loop()->Now();
  client_->view().led_at = now;
  next_complaint_ = now + std::chrono::seconds(10);
  Tick();
}

void KeyspaceDuty::Tick() {
  // A group that was given up and served anew has lost the keyspace, too.
  bool answers = open_at_ != kLongAgo && client_->loop()->Now() < open_at_ + 4 * kLookInterval;
  // The leader of its group opens a named keyspace. Aligned timers share one wake-up.
  bool prepares = !answers && !client_->view().spec.named();
  Loop* loop = client_->loop();
  timer_ = loop->After(UntilNext(loop->Now(), prepares ? kPrepareInterval : kLookInterval),
                       [this] { Tick(); });
  if (!looking_) Look();
  if (prepares && !preparing_) Prepare();
}

void KeyspaceDuty::Look() {
  looking_ = true;
  client_->Read({}, Freshness::kStale, [this](auto& answer) {
    looking_ = false;
    if (!answer.ok()) return;
    if (open_at_ == kLongAgo)
      spdlog::info("serving etcd's keyspace revision={} name={}", answer->revision(),
                   client_->view().spec.name);
    status_ = answer->status();
    open_at_ = client_->loop()->Now();
    compaction_.SetRule(store_rule_.With(client_->view().spec.compaction));
    int64_t due = compaction_.Due(answer->revision(), open_at_);
    if (due <= std::max<int64_t>(answer->status().compact_revision(), 1)) return;
    wire::EtcdCommand command;
    command.mutable_compact()->set_revision(due);
    client_->Write(command, [due, name = client_->view().spec.name](auto& compacted) {
      if (compacted.ok()) spdlog::info("compacted etcd's keyspace revision={} name={}", due, name);
    });
  });
}

void KeyspaceDuty::Prepare() {
  preparing_ = true;
  wire::StoreRequest request;
  request.mutable_list_settings();
  store_->AskController(std::move(request), [this](const auto& told) {
    told.ok() ? TakeSettings(told->list_settings()) : Complain(told.status());
  });
}

void KeyspaceDuty::TakeSettings(const kvd::v1::ListSettingsResponse& settings) {
  uint64_t asked = 0, group = 0;
  for (const auto& setting : settings.settings()) {
    if (setting.name() == kEtcdKeyspaceSetting) asked = setting.value();
    if (setting.name() == kEtcdGroupSetting) group = setting.value();
  }
  if (group != 0) {
    wire::EtcdCommand command;
    command.set_open(group);
    return client_->Write(command, [this](auto& answer) { Complain(answer.status()); });
  }
  if (asked != 0) return Complain(absl::UnavailableError("it has no group yet: kvctl op list"));
  wire::StoreRequest request;
  request.mutable_set_setting()->set_name(std::string(kEtcdKeyspaceSetting));
  request.mutable_set_setting()->set_value(1);
  store_->AskController(std::move(request), [this](const auto& told) { Complain(told.status()); });
}

// Ends an attempt to prepare the keyspace.
void KeyspaceDuty::Complain(const absl::Status& status) {
  preparing_ = false;
  MonotonicTime now = client_->loop()->Now();
  if (status.ok() || client_->stopped() || now < next_complaint_) return;
  next_complaint_ = now + kComplaintInterval;
  spdlog::warn("etcd's keyspace is not served: {}", std::string(status.message()));
}

}  // namespace kvd::etcd
