#include "server/controller/standby/inherited_changes.h"

#include <algorithm>

#include "kvd/internal/v1/backup_tasks.pb.h"
#include "kvd/internal/v1/rules.pb.h"
#include "mapreduce/coordinator/state/settings.h"
#include "proto/archive/manifest.h"
#include "proto/foundation/encoding/bytes.h"
#include "server/controller/standby/stable_bytes.h"

namespace kvd::node {
namespace {

using KeyspaceRequest = v1::ChangeEtcdKeyspaceRequest;
using JobSpecs = google::protobuf::RepeatedPtrField<v1::JobSpec>;
using SettingMap = google::protobuf::Map<std::string, uint64_t>;

InheritedChange KeyspaceChangeOf(KeyspaceRequest::Action action, const std::string& name) {
  InheritedChange change{"etcd keyspace " + name, {}};
  change.request.mutable_change_keyspace()->set_action(action);
  change.request.mutable_change_keyspace()->set_name(name);
  return change;
}

bool WantsDefaultKeyspace(const internal::v1::BackupManifest& records) {
  return records.settings().count(std::string(kEtcdKeyspaceSetting)) != 0;
}

// Calls `set` for each setting that differs between the two maps, which omit the defaults.
template <class Infos, class Set>
void ForEachChangedSetting(const Infos& infos, const SettingMap& before, const SettingMap& now,
                           Set set) {
  for (const auto& info : infos) {
    const std::string name(info.name);
    auto value_in = [&](const SettingMap& map) {
      return map.count(name) != 0 ? map.at(name) : info.initial;
    };
    if (name != kEtcdKeyspaceSetting && value_in(before) != value_in(now)) set(name, value_in(now));
  }
}

bool AreSameJobs(const JobSpecs& first, const JobSpecs& second) {
  return std::ranges::equal(first, second, {}, StableBytes, StableBytes);
}

}  // namespace

std::optional<InheritedChange> NextKeyspaceChange(const internal::v1::BackupManifest& records,
                                                  const shardctrler::State& cluster,
                                                  bool may_delete, uint64_t kept) {
  if (WantsDefaultKeyspace(records) && !cluster.lacks_etcd_group() && !cluster.etcd_group()) {
    InheritedChange change{"the default etcd keyspace", {}};
    change.request.mutable_set_setting()->set_name(std::string(kEtcdKeyspaceSetting));
    change.request.mutable_set_setting()->set_value(1);
    return change;
  }
  const auto& wanted = records.etcd_keyspaces();
  for (const v1::EtcdKeyspace& keyspace : wanted) {
    const shardctrler::KeyspaceRecord* own = cluster.FindKeyspace(keyspace.name());
    if ((own == nullptr || own->spec.deleted) && kept == 0)
      return KeyspaceChangeOf(KeyspaceRequest::CREATE, keyspace.name());
  }
  for (const auto& [name, own] : cluster.keyspaces()) {
    auto found = std::ranges::find(wanted, name, &v1::EtcdKeyspace::name);
    const bool gone =
        found == wanted.end() ? may_delete : found->deleted() && found->version() <= kept;
    // No round has completed since a keyspace without a group was created. It would begin empty,
    // and repeat the primary's revisions.
    const bool later = kept != 0 && !own.group && found != wanted.end() && found->id() > kept;
    if ((gone || later) && !own.spec.deleted)
      return KeyspaceChangeOf(KeyspaceRequest::DELETE, name);
  }
  return std::nullopt;
}

bool HasKeyspaceGroups(const internal::v1::BackupManifest& records,
                       const shardctrler::State& cluster) {
  if (WantsDefaultKeyspace(records) && !cluster.etcd_group()) return false;
  return std::ranges::all_of(
      records.etcd_keyspaces(), [&cluster](const v1::EtcdKeyspace& keyspace) {
        const shardctrler::KeyspaceRecord* own = cluster.FindKeyspace(keyspace.name());
        return own != nullptr && !own->spec.deleted && own->group;
      });
}

void TakeRecords(const internal::v1::StandbyOffer& offer, const StandbyRecord& record,
                 InheritedRecord* inherited) {
  const uint64_t replicated = record.role().replicated();
  const uint64_t partial_digest = offer.digest() ^ 2;
  if (inherited->digest() != partial_digest) inherited->set_timestamp(offer.timestamp());
  const JobSpecs& offered = offer.records().continuous_jobs();
  JobSpecs jobs = offer.timestamp() <= replicated ? offered : JobsAt(*inherited, replicated);
  if (inherited->digest() == 0) {
    // These are the cluster's own jobs, whose outputs may have been discarded.
    auto is_own = [&offered](const v1::JobSpec& job) {
      return std::ranges::count(offered, StableBytes(job), StableBytes) == 0;
    };
    jobs.erase(std::remove_if(jobs.begin(), jobs.end(), is_own), jobs.end());
  }
  if (inherited->digest() == 0 && offer.has_promoted_settings()) {
    *inherited->mutable_settings() = offer.promoted_settings().settings();
    *inherited->mutable_job_settings() = offer.promoted_settings().job_settings();
  }
  // A promotion can keep the replicated time, the round in progress, or the next round.
  auto& later = *inherited->mutable_later_jobs();
  if (inherited->later_digest() != inherited->digest()) later.Clear();
  auto is_needless = [&](const InheritedRecord::Jobs& one) {
    return one.timestamp() <= replicated ||
           (one.timestamp() > record.round().timestamp() && !AreSameJobs(one.jobs(), offered));
  };
  later.erase(std::remove_if(later.begin(), later.end(), is_needless), later.end());
  if (!AreSameJobs(later.empty() ? jobs : later.rbegin()->jobs(), offered)) {
    InheritedRecord::Jobs* added = later.Add();
    added->set_timestamp(offer.timestamp());
    *added->mutable_jobs() = offered;
  }
  // With a partial digest, the next offer has the records again.
  const uint64_t digest = later.empty() ? offer.digest() : partial_digest;
  if (digest != inherited->digest()) inherited->clear_applied();
  *inherited->mutable_records() = offer.records();
  *inherited->mutable_records()->mutable_continuous_jobs() = std::move(jobs);
  inherited->set_digest(digest);
  inherited->set_later_digest(digest);
}

std::vector<InheritedChange> MirroredChanges(const InheritedRecord& inherited,
                                             const shardctrler::State& cluster) {
  const internal::v1::BackupManifest& records = inherited.records();
  std::vector<InheritedChange> changes = {{"the users and roles", {}}};
  internal::v1::AccessRequest access;
  *access.mutable_command()->mutable_rules() = records.access();
  changes[0].request.set_access(access.SerializeAsString());
  auto add = [&changes](const std::string& name, uint64_t value, auto field) {
    auto* set = (changes.emplace_back(InheritedChange{"setting " + name, {}}).request.*field)();
    set->set_name(name);
    set->set_value(value);
  };
  ForEachChangedSetting(shardctrler::kSettings, inherited.settings(), records.settings(),
                        [&](const std::string& name, uint64_t value) {
                          add(name, value, &wire::StoreRequest::mutable_set_setting);
                        });
  ForEachChangedSetting(jobs::kSettings, inherited.job_settings(), records.job_settings(),
                        [&](const std::string& name, uint64_t value) {
                          add(name, value, &wire::StoreRequest::mutable_set_job_setting);
                        });
  // A port can be refused by itself, and may be free only once another keyspace has given it up.
  for (const auto& [name, own] : cluster.keyspaces()) {
    if (own.spec.deleted ||
        std::ranges::count(records.etcd_keyspaces(), name, &v1::EtcdKeyspace::name) != 0)
      continue;
    changes.push_back(KeyspaceChangeOf(KeyspaceRequest::UPDATE, name));
    changes.back().request.mutable_change_keyspace()->set_port_offset(0);
  }
  for (bool ports : {false, true}) {
    for (const v1::EtcdKeyspace& keyspace : records.etcd_keyspaces()) {
      const uint32_t port = keyspace.deleted() ? 0 : keyspace.port();
      const uint32_t offset = keyspace.deleted() ? 0 : keyspace.port_offset();
      if (ports && port + offset == 0) continue;
      changes.push_back(KeyspaceChangeOf(KeyspaceRequest::UPDATE, keyspace.name()));
      KeyspaceRequest* update = changes.back().request.mutable_change_keyspace();
      if (ports || port + offset == 0)
        port != 0 ? update->set_port(port) : update->set_port_offset(offset);
      update->set_quota_bytes(keyspace.quota_bytes());
      *update->mutable_compaction() = keyspace.compaction();
    }
  }
  return changes;
}

std::vector<InheritedChange> PromotionChanges(const InheritedRecord& inherited,
                                              const v1::ListSchedulesResponse& own,
                                              const v1::StandbyStatus::Promotion& promotion) {
  std::vector<InheritedChange> changes;
  for (const v1::JobSpec& job : JobsAt(inherited, promotion.kept())) {
    changes.push_back({"the continuous job of " + Printable(job.output().prefix()), {}});
    v1::SubmitJobRequest* submit = changes.back().request.mutable_submit_job();
    *submit->mutable_spec() = backup::AsRestoredJob(job);
    submit->set_nonce(promotion.timestamp() * 0x9E3779B97F4A7C15 + changes.size());
  }
  for (const v1::BackupSchedule& schedule : inherited.records().schedules()) {
    auto target_of = [](const v1::BackupScheduleStatus& one) { return one.schedule().target(); };
    if (std::ranges::count(own.schedules(), schedule.target(), target_of) != 0) continue;
    internal::v1::ScheduleRequest request;
    (*request.mutable_change()->mutable_set() = schedule).set_paused(true);
    changes.push_back({"the schedule of " + schedule.target(), {}});
    changes.back().request.set_backup_schedule(request.SerializeAsString());
  }
  return changes;
}

}  // namespace kvd::node
