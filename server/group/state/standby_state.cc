#include "server/group/state/standby_state.h"

#include "absl/strings/str_cat.h"
#include "proto/types/error.h"

namespace kvd::shard {
namespace {

constexpr uint8_t kHasSuccessorBit = 0x80;

void EncodeClusterRole(Writer& w, const ClusterRole& role) {
  w.Fixed64(role.epoch);
  w.Byte(static_cast<uint8_t>(role.mode) | (role.successor ? kHasSuccessorBit : 0));
  w.Fixed64(role.replicated.value());
  w.Fixed64(role.floor.value());
  EncodeInterval(w, role.hidden);
  w.Byte(role.purge ? 1 : 0);
  w.Byte(role.follows ? 1 : 0);
  w.Fixed64(role.promoted.value());
  if (!role.successor) return;
  w.Fixed64(role.successor.value());
  w.Bytes(role.successor_addresses);
}

bool DecodeClusterRole(Reader& r, ClusterRole* role) {
  const uint64_t epoch = r.Fixed64();
  const uint8_t mode = r.Byte();
  *role = {.epoch = epoch,
           .mode = static_cast<ClusterRole::Mode>(mode & ~kHasSuccessorBit),
           .replicated = Timestamp(r.Fixed64()),
           .floor = Timestamp(r.Fixed64()),
           .hidden = DecodeInterval(r),
           .purge = r.Byte() != 0,
           .follows = r.Byte() != 0,
           .promoted = Timestamp(r.Fixed64())};
  if ((mode & kHasSuccessorBit) != 0) {
    role->successor = ClusterId(r.Fixed64());
    role->successor_addresses = r.Bytes();
  }
  return r.ok() && role->mode <= ClusterRole::Mode::kStandby;
}

}  // namespace

absl::Status StandbyError() {
  return WithReason(
      absl::FailedPreconditionError(
          "this cluster is a read-only standby: use its primary, or see kvctl standby status"),
      ErrorReason::kReadOnly);
}

absl::Status FencingError() { return BusyError("the cluster is becoming read-only", 50); }

absl::Status ReplacedError(ClusterId successor, std::string_view addresses) {
  return WithReason(absl::FailedPreconditionError(absl::StrCat(
                        "this cluster has been replaced by cluster ", successor.value(), " at ",
                        std::string(addresses), ", which is now the primary")),
                    ErrorReason::kReplaced);
}

absl::Status StandbyState::CheckWritable() const {
  if (writable()) return absl::OkStatus();
  if (!is_standby()) return FencingError();
  return role.successor ? CheckNotReplaced() : StandbyError();
}

absl::Status StandbyState::CheckNotReplaced() const {
  if (!role.successor) return absl::OkStatus();
  return ReplacedError(role.successor, role.successor_addresses);
}

void EncodeInterval(Writer& w, const TimeInterval& interval) {
  w.Fixed64(interval.after.value());
  w.Fixed64(interval.upto.value());
}

TimeInterval DecodeInterval(Reader& r) { return {Timestamp(r.Fixed64()), Timestamp(r.Fixed64())}; }

std::string Encode(const StandbyState& state) {
  std::string out;
  Writer w(&out);
  EncodeClusterRole(w, state.role);
  w.Fixed64(state.fenced_at.value());
  w.SignedVarint(state.pending_revision);
  w.Varint(state.discarded.size());
  for (const TimeInterval& interval : state.discarded) EncodeInterval(w, interval);
  return out;
}

bool DecodeStandbyState(Reader& r, StandbyState* state) {
  if (!DecodeClusterRole(r, &state->role)) return false;
  state->fenced_at = Timestamp(r.Fixed64());
  state->pending_revision = r.SignedVarint();
  state->discarded.clear();
  for (uint64_t left = r.Count(); left > 0 && r.ok(); --left)
    state->discarded.push_back(DecodeInterval(r));
  return r.Done();
}

void EncodeStandbyStep(Writer& w, const StandbyStep& step) {
  EncodeClusterRole(w, step.role);
  w.Byte(static_cast<uint8_t>(step.keyspace));
  w.Bytes(step.rows);
  w.Varint(step.leases.count);
  w.Varint(step.leases.buckets.size());
  for (const auto& [number, leases] : step.leases.buckets) {
    w.Varint(number);
    w.Varint(leases.size());
    for (auto [id, ttl_s] : leases) {
      w.SignedVarint(id);
      w.SignedVarint(ttl_s);
    }
  }
}

bool DecodeStandbyStep(Reader& r, StandbyStep* step) {
  if (!DecodeClusterRole(r, &step->role)) return false;
  step->keyspace = static_cast<KeyspaceKind>(r.Byte());
  step->rows = r.Bytes();
  step->leases.count = r.Varint();
  for (uint64_t buckets = r.Count(); buckets > 0 && r.ok(); --buckets) {
    etcd::LeaseTtls& leases = step->leases.buckets[r.Varint()];
    for (uint64_t left = r.Count(); left > 0 && r.ok(); --left) {
      const int64_t id = r.SignedVarint();
      leases.emplace_back(id, r.SignedVarint());
    }
  }
  return r.ok() && step->keyspace <= KeyspaceKind::kNamed &&
         (step->leases.buckets.empty() || step->leases.count != 0);
}

}  // namespace kvd::shard
