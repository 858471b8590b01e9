#include <set>

#include "absl/strings/str_cat.h"
#include "client/tools/etcd_import/snapshots.h"
#include "proto/foundation/base/limits.h"

namespace kvd::etcd_import {
namespace {

constexpr std::string_view kKvdSnapshotMagic = "kvd-etcd-snapshot-1\n";
constexpr size_t kFrameSizeBytes = 4;

using Frame = etcd::v1::LoadRequest;

absl::Status ForEachFrame(const InputFile& file, const std::function<absl::Status(Frame*)>& visit) {
  for (uint64_t at = kKvdSnapshotMagic.size();;) {
    absl::StatusOr<std::string> bytes = file.Read(at, kFrameSizeBytes);
    if (!bytes.ok()) return bytes.status();
    uint64_t size = BigEndian(*bytes, kFrameSizeBytes);
    if (size == 0) return absl::OkStatus();
    if (size > kMessageBytesMax) {
      return file.Damaged(absl::StrCat("the frame at offset ", at, " has ", size,
                                       " bytes; the limit is ", kMessageBytesMax));
    }
    bytes = file.Read(at + kFrameSizeBytes, size);
    if (!bytes.ok()) return bytes.status();
    Frame frame;
    if (!frame.ParseFromString(*bytes))
      return file.Damaged(absl::StrCat("the frame at offset ", at, " is malformed"));
    if (absl::Status status = visit(&frame); !status.ok()) return status;
    at += kFrameSizeBytes + size;
  }
}

absl::Status WriteFrame(Frame* frame, Target* target) {
  absl::Status status;
  for (const auto& lease : frame->leases()) {
    if (status.ok()) status = target->AddLease(lease.id(), lease.ttl());
  }
  for (mvccpb::Event& event : *frame->mutable_events()) {
    if (status.ok()) status = target->Add(std::move(event));
  }
  return status;
}

}  // namespace

bool IsKvdSnapshot(const InputFile& file) {
  return file.Read(0, kKvdSnapshotMagic.size()).value_or("") == kKvdSnapshotMagic;
}

absl::Status CopyKvdSnapshot(const InputFile& file, Target* target) {
  int64_t revision = 0;
  uint64_t keys = 0, bytes = 0;
  std::set<int64_t> leases = {0};
  auto check = [&](Frame* frame) {
    revision = frame->revision();
    keys += frame->events_size();
    for (const auto& lease : frame->leases()) leases.insert(lease.id());
    for (const mvccpb::Event& event : frame->events()) {
      bytes += event.kv().key().size() + event.kv().value().size();
      if (!leases.contains(event.kv().lease()))
        return file.Damaged(absl::StrCat("it lacks the lease ", absl::Hex(event.kv().lease())));
      if (absl::Status status = CheckLimits(event.kv()); !status.ok()) return status;
    }
    return absl::OkStatus();
  };
  absl::Status status = file.VerifyChecksum();
  if (status.ok()) status = ForEachFrame(file, check);
  if (status.ok() && revision <= 0) return file.Damaged("it has no revision");
  if (status.ok()) status = target->CheckQuota(keys, bytes);
  if (status.ok()) status = target->Begin(revision, keys);
  if (status.ok())
    status = ForEachFrame(file, [target](Frame* frame) { return WriteFrame(frame, target); });
  return status.ok() ? target->EndCopy() : status;
}

}  // namespace kvd::etcd_import
