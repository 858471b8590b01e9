#include "server/controller/backup/controller_facts.h"

#include <algorithm>

#include "mapreduce/messages/messages.h"
#include "proto/archive/manifest.h"
#include "proto/types/etcd_keyspace.h"
#include "server/controller/cluster/controller_health.h"
#include "server/controller/cluster/routing_answer.h"

namespace kvd::node {
namespace {

// The record of a schedule has every range, and is written for each task that ends.
constexpr size_t kBackupRangesMax = 64;
// A group's keys are cut further at shards, so that several stores can read them.
constexpr uint64_t kBackupRangeBytesMin = 64 << 20;
constexpr uint64_t kBackupRangesWanted = 16;

template <class Infos, class Values>
void AddChangedSettings(const Infos& infos, const Values& values,
                        google::protobuf::Map<std::string, uint64_t>* out) {
  for (const auto& info : infos) {
    // The controller of each cluster chooses that group itself.
    if (values[info.setting] != info.initial && info.name != kEtcdGroupSetting)
      (*out)[std::string(info.name)] = values[info.setting];
  }
}

}  // namespace

void ControllerFacts::SetTime(Timestamp time) {
  now = time;
  issued = sources_.issued();
  granted = sources_.jobs->ids().granted;
  const shardctrler::State& state = sources_.controller->state();
  const StandbyRecord& standby = sources_.standby->record();
  recovered_at = std::max(state.ids().recovered_at, Timestamp(state.identity().reign_mark));
  history.set_recovered_at(std::max(history.recovered_at(), standby.discarded_upto()));
  replicated.reset();
  if (standby.role().mode() != GroupRole::PRIMARY) {
    const bool complete = standby.role().mode() == GroupRole::STANDBY && standby.promotable();
    replicated = Timestamp(complete ? standby.role().replicated() : 0);
  }
  const internal::v1::RestoreList& restores = sources_.restores->record();
  incomplete_restore =
      restores.has_incomplete() ? std::optional(restores.incomplete()) : std::nullopt;
}

void ControllerFacts::Refresh() {
  const shardctrler::State& state = sources_.controller->state();
  const shardctrler::ClusterLoad& load = sources_.controller->load();
  v1::PinResponse::History described = sources_.pins->DescribeHistory("", state);
  history.set_marked(true);
  history.set_nonce(described.nonce());
  history.set_recovered_at(described.recovered_at());
  recovering = described.recovering_group_id() != 0;
  used_bytes = 1;
  bool complete = KnowsStores(*sources_.controller);
  for (const auto& [id, group] : state.groups()) {
    const auto& shards = state.shards().Of(id);
    complete = complete && (shards.empty() || load.Find(*shards.begin()) != nullptr);
    used_bytes += load.Of(id).bytes * group.replicas.size();
  }
  if (!complete) used_bytes = 0;
  disk_bytes = 0;
  disk_low = encrypted_at_rest = false;
  version = state.identity().version;
  responding.clear();
  for (const auto& [id, store] : state.stores()) {
    const shardctrler::StoreReport* report = load.Find(id);
    if (report == nullptr || store.state == shardctrler::StoreState::kGone) continue;
    if (sources_.controller->SilenceOf(id) < health::kSilentAfter) responding.push_back(id);
    disk_bytes += report->disk_size;
    disk_low = disk_low || report->disk_low;
    encrypted_at_rest = encrypted_at_rest || sources_.controller->Encrypts(id).value_or(false);
  }
}

std::vector<KeyRange> ControllerFacts::CutKeys() const {
  const shardctrler::ClusterLoad& load = sources_.controller->load();
  const uint64_t bytes_max =
      std::max(kBackupRangeBytesMin, load.total().bytes / kBackupRangesWanted);
  std::vector<std::string> starts;
  GroupId group;
  uint64_t bytes = 0;
  for (const auto& [start, shard] : sources_.controller->state().shards().shards()) {
    if (std::exchange(group, shard.group) != shard.group || bytes >= bytes_max) {
      starts.push_back(start);
      bytes = 0;
    }
    if (const shardctrler::ShardReport* report = load.Find(shard.id)) bytes += report->bytes;
  }
  const size_t count = std::min(starts.size(), kBackupRangesMax);
  std::vector<KeyRange> ranges(1);
  for (size_t i = 1; i < count; ++i) {
    ranges.back().end = starts[i * starts.size() / count];
    ranges.push_back({ranges.back().end, ""});
  }
  return ranges;
}

std::vector<StoreId> ControllerFacts::StoresFor(const std::string* key) const {
  const shardctrler::State& state = sources_.controller->state();
  GroupId id =
      key == nullptr ? shardctrler::kControllerGroup : state.shards().At(*key)->second.group;
  std::vector<StoreId> all, responding;
  for (const shardctrler::Replica& replica : state.groups().at(id).replicas) {
    all.push_back(replica.store);
    if (sources_.controller->SilenceOf(replica.store) < health::kSilentAfter)
      responding.push_back(replica.store);
  }
  // A task that fails is reported, unlike one that is never sent.
  return responding.empty() ? all : responding;
}

void ControllerFacts::FillRecords(internal::v1::BackupManifest* manifest) const {
  const shardctrler::State& state = sources_.controller->state();
  manifest->set_cluster_id(sources_.cluster.value());
  *manifest->mutable_access() = sources_.access->record().rules();
  AddChangedSettings(shardctrler::kSettings, state.settings(), manifest->mutable_settings());
  AddChangedSettings(jobs::kSettings, sources_.jobs->settings(), manifest->mutable_job_settings());
  for (const auto& [name, keyspace] : state.keyspaces())
    *manifest->add_etcd_keyspaces() = KeyspaceMessage(keyspace);
  for (const auto& [target, record] : sources_.schedules->records()) {
    if (record.schedule().every_s() != 0) *manifest->add_schedules() = record.schedule();
  }
  const StandbyRecord& standby = sources_.standby->record();
  if (standby.role().mode() == GroupRole::FENCING || IsSettledPrimary(standby)) {
    for (const auto& [id, entry] : sources_.jobs->jobs()) {
      if (entry.spec == nullptr || !entry.spec->standing || IsOver(entry.job.state)) continue;
      backup::AddContinuousJob(jobs::ToMessage(*entry.spec), manifest);
    }
    return;
  }
  // A standby runs neither the jobs nor the schedules that it has inherited.
  const internal::v1::BackupManifest& inherited = sources_.inherited->record().records();
  *manifest->mutable_continuous_outputs() = inherited.continuous_outputs();
  const uint64_t replicated = standby.role().mode() == GroupRole::STANDBY
                                  ? standby.role().replicated()
                                  : standby.promotion().summary().kept();
  *manifest->mutable_continuous_jobs() = JobsAt(sources_.inherited->record(), replicated);
  for (const v1::BackupSchedule& schedule : inherited.schedules()) {
    if (std::ranges::count(manifest->schedules(), schedule.target(), &v1::BackupSchedule::target) ==
        0)
      *manifest->add_schedules() = schedule;
  }
}

}  // namespace kvd::node
