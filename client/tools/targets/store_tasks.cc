#include "client/tools/targets/store_tasks.h"

#include <algorithm>
#include <set>
#include <thread>

#include "absl/strings/str_cat.h"
#include "kvd/internal/v1/backup_tasks.grpc.pb.h"
#include "kvd/v1/cluster.grpc.pb.h"
#include "proto/foundation/runtime/random_id.h"
#include "proto/types/cluster_identity.h"
#include "proto/types/error.h"
#include "proto/types/error_rules.h"

namespace kvd::backup {
namespace {

using Clock = std::chrono::steady_clock;

constexpr int kTaskTimeoutsMax = 3;
// A store responds within a second, and forwards a call for at most four.
constexpr std::chrono::seconds kTaskCallDuration(5);
constexpr std::chrono::seconds kAvoidedFor(10);

}  // namespace

absl::Status WithVersionAdvice(const absl::Status& status) {
  if (!absl::IsUnimplemented(status)) return status;
  return absl::FailedPreconditionError(absl::StrCat("backups by the stores need cluster version ",
                                                    kBackupScheduleClusterVersion,
                                                    ": upgrade all stores"));
}

absl::StatusOr<std::shared_ptr<StoreTasks>> StoreTasks::Create(const Connect& connect) {
  auto tasks = std::make_shared<StoreTasks>();
  tasks->own_ = connect({});
  auto members = tasks->own_->Call(&v1::Cluster::Stub::Members, {});
  if (!members.ok()) return members.status();
  std::vector<std::string> addresses;
  for (const auto& store : members->stores()) {
    if (!store.address().empty()) addresses.push_back(store.address());
  }
  tasks->own_->Add(addresses);
  for (const auto& store : members->stores()) {
    if (store.address().empty()) continue;
    Member& member = tasks->members_.emplace_back();
    member.id = store.store_id();
    member.address = store.address();
    member.connection = connect({store.address()});
    tasks->usable_.push_back(&member);
  }
  if (tasks->usable_.empty()) return absl::UnavailableError("the store knows of no stores yet");
  return tasks;
}

std::vector<uint64_t> StoreTasks::store_ids() const {
  std::vector<uint64_t> ids;
  ids.reserve(members_.size());
  for (const Member& member : members_) ids.push_back(member.id);
  return ids;
}

void StoreTasks::Exclude(uint64_t store_id) {
  if (usable_.size() > 1)
    std::erase_if(usable_, [store_id](const Member* member) { return member->id == store_id; });
}

StoreTasks::Result StoreTasks::RunOnce(const internal::v1::BackupTask& task,
                                       client::AnyStore* stores) {
  auto member = std::ranges::find(members_, task.store_id(), &Member::id);
  bool named = member != members_.end();
  auto frozen_error = [&member] {
    return absl::UnavailableError("the store at " + member->address + " does not respond");
  };
  if (named && Clock::now() < member->frozen_until.load()) return frozen_error();
  internal::v1::BackupTaskResult result;
  bool frozen = false;
  auto attempt = [&](const std::shared_ptr<grpc::Channel>& channel, Clock::time_point) {
    grpc::Status status;
    do {
      grpc::ClientContext context;
      context.set_deadline(std::max(stores->Deadline(), Clock::now() + kTaskCallDuration));
      client::CallWatchdog watchdog(
          named ? own_->NewLivenessCheck(member->address) : stores->NewLivenessCheck(), &context);
      status = internal::v1::BackupTasks::Stub(channel).Run(&context, task, &result);
      grpc::StatusCode code = status.error_code();
      status = watchdog.Finish(status);
      frozen = status.error_code() != code;
    } while (status.ok() && result.running());
    return status;
  };
  absl::Status status;
  // The objects that are read ahead can exceed a limit of bytes for longer than a deadline.
  do {
    status = stores->Try(attempt, stores->Deadline(), {.repeatable = false});
  } while (ReasonOf(status) == ErrorReason::kRateLimited);
  if (named && frozen) {
    member->avoided_until = member->frozen_until = Clock::now() + kAvoidedFor;
    return frozen_error();
  }
  if (absl::IsDeadlineExceeded(status)) stores->Skip();
  if (!status.ok()) return WithVersionAdvice(status);
  return result;
}

StoreTasks::Member* StoreTasks::Next() {
  Member* member = nullptr;
  for (size_t i = 0; i <= usable_.size(); ++i) {
    member = usable_[turn_++ % usable_.size()];
    if (member->avoided_until.load() <= Clock::now()) break;
  }
  return member;
}

StoreTasks::Result StoreTasks::Run(internal::v1::BackupTask task) {
  task.set_id(RandomId());
  if (task.has_get() || task.has_hash()) task.set_bytes_per_second(bytes_per_second_);
  if (task.store_id() != 0) return RunOnce(task, own_.get());
  const Clock::time_point began = Clock::now();
  const Clock::time_point end = began + kTaskTimeoutsMax * (own_->Deadline() - began);
  std::set<const Member*> refused;
  absl::Status refusal;
  for (Member* member = Next();;) {
    // A hash of the cluster is forwarded to a replica of its keys.
    task.set_store_id(task.target().empty() ? 0 : member->id);
    Result result = RunOnce(task, member->connection.get());
    // An unreadable key file is INVALID_ARGUMENT.
    if (absl::IsFailedPrecondition(result.status()) || absl::IsInvalidArgument(result.status())) {
      refusal.Update(result.status());
      refused.insert(member);
      if (refused.size() == usable_.size()) return refusal;
    } else if (!ShouldChangeStore(result.status())) {
      return result;
    } else if (Clock::now() >= end || !refusal.ok()) {
      // The stores that respond agree, so waiting for the others is futile.
      refused.insert(member);
      if (refusal.ok() || refused.size() == usable_.size()) return refusal.ok() ? result : refusal;
    } else {
      member->avoided_until = Clock::now() + kAvoidedFor;
      std::this_thread::sleep_for(std::chrono::milliseconds(100));
    }
    auto untried = [&refused](const Member* other) { return !refused.contains(other); };
    member = refused.empty() ? Next() : *std::find_if(usable_.begin(), usable_.end(), untried);
  }
}

}  // namespace kvd::backup
