#include "server/controller/cluster/controller_role.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/fault_point.h"
#include "proto/foundation/base/limits.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/types/error.h"
#include "server/controller/cluster/operator_gate.h"
#include "shardctrler/scheduler/sizing.h"

namespace kvd::node {

namespace wire = internal::v1;
using shardctrler::Command;
using shardctrler::CommandKind;

ControllerRole::ControllerRole(Loop* loop, shard::DataGroup* group,
                               const shardctrler::Machine* machine, shardctrler::Port* port,
                               const ControllerOptions& options)
    : loop_(loop),
      group_(group),
      machine_(machine),
      options_(options),
      driver_(
          loop, &machine->state(), port,
          [this](Command command, std::function<void(absl::Status)> done) {
            Propose(command, [this, command, done = std::move(done)](const auto& result) {
              if (result.ok()) NoteEnd(command);
              done(result.status());
            });
          },
          options.driver),
      gate_(std::make_unique<OperatorGate>(loop, this)) {}

ControllerRole::~ControllerRole() = default;

void ControllerRole::NoteEnd(const Command& command) {
  if (command.kind != CommandKind::kAdvance || shardctrler::IsOpen(command.next)) return;
  const shardctrler::Operation* over = state().FindOperation(command.id);
  if (over != nullptr) ++ended_[{over->kind, command.next}];
}

Duration ControllerRole::TimeSincePause() const {
  constexpr Duration kPauseMin = std::chrono::seconds(2);
  MonotonicTime now = loop_->Now();
  return now - ticked_at_ >= kPauseMin ? Duration::zero() : now - resumed_at_;
}

void ControllerRole::Tick() {
  if (TimeSincePause() == Duration::zero()) resumed_at_ = loop_->Now();
  ticked_at_ = loop_->Now();
  NoteRole();
  gate_->Tick();
  if (!leads_) return;
  RaiseVersion();
  driver_.Look();
  if (!options_.by_hand && IsScheduleDue()) Begin();
}

// An operator waits for a new keyspace, so its operations follow each other without a pause.
bool ControllerRole::IsScheduleDue() const {
  if (loop_->Now() >= next_schedule_) return true;
  return state().version() != scheduled_version_ &&
         std::any_of(state().keyspaces().begin(), state().keyspaces().end(),
                     [](const auto& keyspace) { return !keyspace.second.group; });
}

void ControllerRole::NoteRole() {
  bool leads = group_->ready() && state().ids().cluster;
  Term term = group_->applied().term;
  if (leads != leads_ || (leads && term != term_)) {
    leads_ = leads;
    term_ = term;
    if (leads) Lead();
    driver_.SetLeads(leads);
  }
}

void ControllerRole::Lead() {
  led_since_ = loop_->Now();
  next_schedule_ = loop_->Now() + options_.schedule_interval;
  heard_.clear();
  load_.Clear();
  handovers_.clear();
  dwelling_.Clear();
  planner_.Clear();
  busy_balancer_ = {};
  limits_ = shardctrler::LimitsFor(state(), load_);
  beginning_ = 0;
  raising_ = false;
}

bool ControllerRole::TermHasBegun() const { return leads_ && term_ == group_->applied().term; }

Duration ControllerRole::SilenceOf(StoreId store) const {
  if (!TermHasBegun()) return Duration::zero();
  auto it = heard_.find(store);
  return loop_->Now() - (it == heard_.end() ? led_since_ : it->second.at);
}

std::optional<bool> ControllerRole::Encrypts(StoreId store) const {
  return HasHeardOf(store) ? heard_.at(store).encrypted : std::nullopt;
}

const wire::Authorities* ControllerRole::AuthoritiesOf(StoreId store) const {
  auto it = heard_.find(store);
  if (it == heard_.end() || it->second.authorities.chain().empty()) return nullptr;
  return &it->second.authorities;
}

// What was asked for and is not in the state yet would be asked for again.
void ControllerRole::Begin() {
  auto began = loop_->Now();
  next_schedule_ = loop_->Now() + options_.schedule_interval;
  if (beginning_ > 0) return;
  scheduled_version_ = state().version();
  NoteSilent();
  load_.Follow(state());
  dwelling_.Follow(state(), began);
  limits_ = shardctrler::LimitsFor(state(), load_);
  shardctrler::View view = ViewNow();
  SpreadLeaders(view);
  std::vector<Command> commands;
  for (OperationId id : shardctrler::Hopeless(state(), view)) {
    Command& command = commands.emplace_back();
    command.kind = CommandKind::kAdvance;
    command.id = id;
    command.next = shardctrler::Phase::kCancelling;
  }
  for (const shardctrler::Operation& operation : planner_.Next(state(), view)) {
    Command& command = commands.emplace_back();
    command.kind = CommandKind::kOpen;
    command.operation = operation;
  }
  if (auto change = busy_balancer_.Next(state(), view, began); change && commands.empty())
    commands.push_back({.kind = CommandKind::kOpen, .operation = *std::move(change)});
  // However large the cluster is, the store has other things to do.
  constexpr int kPart = 20;
  auto now = loop_->Now();
  schedule_time_ = now - began;
  next_schedule_ = std::max(next_schedule_, now + kPart * schedule_time_);
  for (const Command& command : commands) {
    KVD_FAULT_POINT(kOperationBegun);
    ++beginning_;
    Propose(command, lifetime_.Bind([this, term = term_](const auto&) {
      if (term == term_ && beginning_ > 0) --beginning_;
    }));
  }
}

void ControllerRole::Propose(const Command& command, Done<shardctrler::Result> done) {
  shard::Command logged;
  logged.kind = shard::CommandKind::kMachine;
  logged.payload = Encode(command);
  group_->Submit(std::move(logged), [this, alive = lifetime_.Observe(), done = std::move(done)](
                                        absl::StatusOr<shard::CommandResult> result) {
    // The replica is being removed: its proposals end without it.
    if (alive.expired())
      return done(OutcomeUnknownError("the controller's replica was removed from this store"));
    if (!result.ok()) return done(result.status());
    done(shardctrler::DecodeResult(result->answer));
    if (!alive.expired() && leads_) driver_.Look();
  });
}

// Whether those whose place it takes are gone, as far as a leader can tell.
absl::Status ControllerRole::CheckPlace(const shardctrler::JoiningStore& joining) const {
  for (const auto& [id, store] : state().stores()) {
    bool same = store.address == joining.address || (joining.lost && id == joining.lost);
    if (!same || store.nonce == joining.nonce || store.state == shardctrler::StoreState::kGone)
      continue;
    Duration silence = SilenceOf(id);
    if (silence >= options_.silence_min) continue;
    auto ms = std::chrono::duration_cast<milliseconds>(silence).count();
    if (heard_.contains(id)) {
      return absl::AlreadyExistsError(
          absl::StrCat("address ", Printable(joining.address), " is in use by store ", id.value(),
                       ", which was heard from ", ms,
                       " ms ago: one of the two needs a different --listen or --advertise"));
    }
    return absl::UnavailableError(absl::StrCat("the controller's leader was elected ", ms,
                                               " ms ago and cannot determine yet whether store ",
                                               id.value(), " at ", Printable(joining.address),
                                               " is gone"));
  }
  return absl::OkStatus();
}

void ControllerRole::Join(const shardctrler::JoiningStore& joining, Done<StoreId> done) {
  // For how long stores were silent counts from when this leader began.
  NoteRole();
  if (!leads_) {
    return done(absl::UnavailableError("the controller's new leader is not ready yet"));
  }
  if (joining.address.empty() || joining.address.size() > kAddressBytesMax)
    return done(LimitError("address", kAddressBytesMax, joining.address.size(), "bytes"));
  if (joining.nonce == 0) return done(LimitError("join_nonce", 1, 0, ""));
  absl::Status place = CheckPlace(joining);
  if (!place.ok()) return done(place);
  // Two that come at once: the second one is told of the first once that is known.
  if (!joining_.insert(joining.address).second) {
    return done(absl::UnavailableError(
        absl::StrCat("a store at address ", Printable(joining.address), " is already joining")));
  }
  Command command;
  command.kind = CommandKind::kJoin;
  command.joining = {joining};
  Propose(command, [this, alive = lifetime_.Observe(), address = joining.address,
                    done = std::move(done)](absl::StatusOr<shardctrler::Result> result) {
    if (alive.expired()) return done(result.status());
    joining_.erase(address);
    if (!result.ok()) return done(result.status());
    heard_[result->stores[0]].at = loop_->Now();
    done(result->stores[0]);
  });
}

bool ControllerRole::IsAddressInUse(const std::string& address, StoreId except) const {
  for (const auto& [id, store] : state().stores()) {
    if (id == except || store.state == shardctrler::StoreState::kGone || store.address != address)
      continue;
    if (state().identity().version < kAddressSwapClusterVersion) return true;
    auto heard = heard_.find(id);
    bool moved = heard != heard_.end() && !heard->second.description.address.empty() &&
                 heard->second.description.address != address;
    if (!moved && SilenceOf(id) < options_.silence_min) return true;
  }
  return false;
}

// A store may have been started elsewhere, or on another machine. Runs for each report, because the
// new address may become free only later.
void ControllerRole::UpdateStore(StoreId id, Heard* heard) {
  const shardctrler::Store* known = state().FindStore(id);
  const shardctrler::JoiningStore& now = heard->description;
  if (known == nullptr || now.address.empty() || now.nonce != known->nonce) return;
  if (now.address == known->address && now.cores == known->cores && now.labels == known->labels)
    return;
  if (loop_->Now() < heard->next_update || IsAddressInUse(now.address, id)) return;
  heard->next_update = loop_->Now() + milliseconds(500);
  Command command;
  command.kind = CommandKind::kUpdateStore;
  command.store = id;
  command.joining = {now};
  Propose(command, [](const auto&) {});
}

}  // namespace kvd::node
