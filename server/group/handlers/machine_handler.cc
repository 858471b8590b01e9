#include "server/group/handlers/machine_handler.h"

#include "proto/foundation/encoding/crc32c.h"

namespace kvd::shard {
namespace {

// Gathers records as versions.
class VersionSink : public RecordSink {
 public:
  VersionSink(GroupId group, Timestamp timestamp, storage::WriteBatch* batch,
              storage::RowCache* rows)
      : group_(group), timestamp_(timestamp), batch_(batch), rows_(rows) {}

  void Put(std::string_view key, std::string_view value) override {
    storage::Version version;
    version.crc32c = ValueChecksum(key, value);
    version.value = value;
    Write(key, version);
  }
  void Delete(std::string_view key) override {
    storage::Version version;
    version.kind = storage::VersionKind::kTombstone;
    Write(key, version);
    deleted_ = true;
  }

  bool deleted() const { return deleted_; }

 private:
  void Write(std::string_view key, const storage::Version& version) {
    std::string encoded = storage::Encode(version);
    batch_->Put(storage::VersionKey(group_, key, timestamp_), encoded);
    rows_->Replace(key, timestamp_, encoded);
  }

  const GroupId group_;
  const Timestamp timestamp_;
  storage::WriteBatch* const batch_;
  storage::RowCache* const rows_;
  bool deleted_ = false;
};

}  // namespace

absl::StatusOr<CommandResult> MachineHandler::Execute(const Command& command,
                                                      const EntryContext& entry) {
  CommandResult result;
  if (replica_.options.machine == nullptr) {
    result.status = absl::UnimplementedError("this group has no record machine");
    return result;
  }
  VersionSink sink(replica_.group, entry.timestamp, &entry.batch, &replica_.row_cache);
  auto answer = replica_.options.machine->Apply(
      command.payload, {replica_.meta.applied.index + 1, entry.timestamp}, &sink);
  if (sink.deleted()) replica_.sweeper.NoteDeath(entry.timestamp);
  if (!answer.ok()) {
    result.status = answer.status();
    return result;
  }
  result.answer = *std::move(answer);
  return result;
}

absl::Status MachineHandler::Load(const storage::View& view) const {
  if (replica_.options.machine == nullptr) return absl::OkStatus();
  return replica_.options.machine->Load(
      storage::MvccReader(&view, replica_.group, replica_.meta.outputs.overlay()),
      replica_.meta.clock);
}

}  // namespace kvd::shard
