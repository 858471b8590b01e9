#include "server/cluster/records/backup_marks.h"

#include <algorithm>

namespace kvd::node {
namespace {

constexpr std::string_view kMarkCommandPrefix("p\0", 2);
constexpr char kMarksRecordKey[] = "pm";
constexpr int kMarksPerNameMax = 8;
constexpr int kMarksMax = 512;

// A recovered group reports its new members to the controller only after it serves again. Until
// then its record shows the majority that it lost.
bool AwaitsRecovery(const shardctrler::Group& group, const shardctrler::State& cluster) {
  const shardctrler::Operation* open = cluster.FindOperation(group.operation);
  if (open != nullptr && open->kind == shardctrler::OperationKind::kRestartGroup) return true;
  size_t removed = 0;
  for (const auto& replica : group.replicas) {
    const shardctrler::Store* store = cluster.FindStore(replica.store);
    if (store == nullptr || store->state == shardctrler::StoreState::kGone) ++removed;
  }
  return removed > 0 && 2 * removed >= group.replicas.size();
}

}  // namespace

std::string BackupMarks::CommandFor(const v1::PinRequest::History& request) {
  return std::string(kMarkCommandPrefix) + request.SerializeAsString();
}

bool BackupMarks::IsCommand(std::string_view command) {
  return command.starts_with(kMarkCommandPrefix);
}

absl::Status BackupMarks::Load(const RecordReader& reader, Timestamp at) {
  record_.Clear();
  auto found = reader.GetRecord(kMarksRecordKey, at);
  if (!found.ok() || !found->has_value()) return found.status();
  if (record_.ParseFromString(**found)) return absl::OkStatus();
  return absl::DataLossError("the record of backup marks is malformed");
}

absl::StatusOr<std::string> BackupMarks::Apply(std::string_view command, RecordSink* records) {
  v1::PinRequest::History request;
  if (!request.ParseFromString(std::string(command.substr(kMarkCommandPrefix.size()))))
    return absl::InvalidArgumentError("backup mark: malformed command");
  auto& marks = *record_.mutable_marks();
  auto named = [&](const auto& mark) { return mark.name() == request.name(); };
  auto repeated = [&](const auto& mark) {
    return named(mark) && mark.timestamp() == request.mark();
  };
  if (std::any_of(marks.begin(), marks.end(), repeated)) return std::string();
  if (std::count_if(marks.begin(), marks.end(), named) >= kMarksPerNameMax)
    marks.erase(std::find_if(marks.begin(), marks.end(), named));
  if (marks.size() >= kMarksMax) marks.erase(marks.begin());
  auto* added = marks.Add();
  added->set_name(request.name());
  added->set_timestamp(request.mark());
  records->Put(kMarksRecordKey, record_.SerializeAsString());
  return std::string();
}

v1::PinResponse::History BackupMarks::Describe(const std::string& name,
                                               const shardctrler::State& cluster) const {
  v1::PinResponse::History history;
  history.set_nonce(cluster.identity().birth);
  // The mark of a reign is the timestamp at which the controller was recovered. The entries that it
  // lost may have recorded the recovery of a data group.
  history.set_recovered_at(
      std::max(cluster.ids().recovered_at.value(), cluster.identity().reign_mark));
  for (const auto& [id, group] : cluster.groups()) {
    if (!cluster.shards().Of(id).empty() && AwaitsRecovery(group, cluster))
      history.set_recovering_group_id(id.value());
  }
  for (const auto& mark : record_.marks()) {
    if (mark.name() == name) history.add_marks(mark.timestamp());
  }
  return history;
}

}  // namespace kvd::node
