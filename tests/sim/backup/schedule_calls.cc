#include "tests/sim/backup/schedule_calls.h"

#include <optional>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/check.h"

namespace kvd::sim {
namespace {

constexpr Duration kCallTimeout = std::chrono::seconds(2);

internal::v1::ScheduleResponse CallUntilDone(World& world, Random& random,
                                             const internal::v1::ScheduleRequest& request) {
  const MonotonicTime deadline = world.scheduler().now() + std::chrono::minutes(1);
  for (;; world.Elapse(milliseconds(200))) {
    auto result = std::make_shared<std::optional<ScheduleResult>>();
    CallSchedules(world, random, request, [result](ScheduleResult r) { *result = std::move(r); });
    world.Await([&result] { return result->has_value(); }, 2 * kCallTimeout);
    ScheduleResult outcome = result->value_or(absl::UnavailableError("no response"));
    if (outcome.ok()) return *outcome;
    if (absl::IsNotFound(outcome.status())) return {};
    KVD_CHECK_MSG(world.scheduler().now() < deadline,
                  absl::StrCat(outcome.status().ToString(), "; ", world.Describe()));
  }
}

}  // namespace

void CallSchedules(World& world, Random& random, const internal::v1::ScheduleRequest& request,
                   const std::function<void(ScheduleResult)>& done) {
  NodeStore& store = world.AnyStoreThere(random);
  if (!store.running()) return done(absl::UnavailableError("the store is down"));
  internal::v1::StoreRequest wrapped;
  wrapped.set_backup_schedule(request.SerializeAsString());
  auto unwrap = [done](const absl::StatusOr<internal::v1::StoreResponse>& response) {
    KVD_CHECK_MSG(!absl::IsInvalidArgument(response.status()), response.status().ToString());
    if (!response.ok()) return done(response.status());
    internal::v1::ScheduleResponse parsed;
    KVD_CHECK(parsed.ParseFromString(response->backup_schedule()));
    done(std::move(parsed));
  };
  store.process().loop->Post([&store, wrapped, unwrap] {
    store.node().caller().ToLeader(shardctrler::kControllerGroup, wrapped, kCallTimeout, unwrap);
  });
}

v1::ChangeScheduleResponse ChangeSchedule(World& world, Random& random,
                                          const v1::ChangeScheduleRequest& change) {
  internal::v1::ScheduleRequest request;
  *request.mutable_change() = change;
  return CallUntilDone(world, random, request).change();
}

v1::ListSchedulesResponse ListSchedules(World& world, Random& random) {
  return CallUntilDone(world, random, {}).list();
}

internal::v1::RestoreRecord StartRestore(World& world, Random& random,
                                         const internal::v1::RestoreRecord& record) {
  internal::v1::ScheduleRequest request;
  *request.mutable_restore()->mutable_start() = record;
  return CallUntilDone(world, random, request).restores().restores(0);
}

internal::v1::BackupTaskResult RunBackupTask(World& world, NodeStore& store,
                                             const internal::v1::BackupTask& task) {
  internal::v1::StoreRequest request;
  request.set_backup_task(task.SerializeAsString());
  internal::v1::BackupTaskResult result;
  do {
    std::optional<absl::StatusOr<internal::v1::StoreResponse>> response;
    store.process().loop->Post([&] {
      store.node().caller().ToStore(store.id(), request, kCallTimeout,
                                    [&response](auto given) { response = std::move(given); });
    });
    KVD_CHECK(world.Await([&response] { return response.has_value(); }, 2 * kCallTimeout));
    KVD_CHECK_MSG(response->ok(), response->status().ToString());
    KVD_CHECK(result.ParseFromString((*response)->backup_task()));
  } while (result.running());
  return result;
}

}  // namespace kvd::sim
