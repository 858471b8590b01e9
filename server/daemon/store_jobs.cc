#include "server/daemon/store_jobs.h"

#include <spdlog/spdlog.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "mapreduce/coordinator/shares/slot_policy.h"
#include "server/daemon/config/machine_limits.h"

namespace kvd::server {
namespace {

constexpr Duration kPressureInterval = milliseconds(250);

// Beside this program, as it is installed and built.
std::string WorkerProgram() {
  std::error_code failed;
  auto self = std::filesystem::read_symlink("/proc/self/exe", failed);
  return self.parent_path() / "kvd-worker";
}

// Of memory; less if this process may not have all of it.
uint64_t MachineBytes() {
  auto bytes = static_cast<uint64_t>(sysconf(_SC_PHYS_PAGES)) *
               static_cast<uint64_t>(sysconf(_SC_PAGE_SIZE));
  return std::min(bytes, OwnLimits().memory_bytes);
}

// Which programs users' code runs in, and as whom.
absl::Status SetGuests(const ServerOptions& options, jobs::RunnerOptions* out) {
  out->guests.worker_program = WorkerProgram();
  // Without a cgroup limit the kernel kills a worker first, and the store survives.
  if (uint64_t limit = OwnLimits().memory_bytes; limit <= MachineBytes())
    out->guests.memory_bytes = limit / 4;
  auto native = mapreduce::NativeWorkers::Parse(options.native_workers);
  if (!native.ok()) {
    return absl::InvalidArgumentError(
        absl::StrCat("--native-worker: ", std::string(native.status().message())));
  }
  out->guests.native = *std::move(native);
  auto programs = mapreduce::NativeWorkers::Parse(options.pipe_programs);
  if (!programs.ok())
    return absl::InvalidArgumentError(
        absl::StrCat("--pipe-program: ", programs.status().message()));
  out->guests.programs = *std::move(programs);
  // It may come later.
  for (const std::string& name : out->guests.native.names()) {
    auto program = out->guests.native.Open(name);
    if (!program.ok())
      spdlog::warn("jobs cannot use --native-worker {} yet: {}", name,
                   std::string(program.status().message()));
  }
  if (options.job_user.empty() && geteuid() != 0) return absl::OkStatus();
  auto user = mapreduce::FindUser(options.job_user.empty() ? "nobody" : options.job_user);
  if (user.ok()) out->guests.user = *user;
  if (user.ok() || options.job_user.empty()) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("--job-user ", options.job_user, ": ", std::string(user.status().message())));
}

}  // namespace

absl::StatusOr<std::unique_ptr<StoreJobs>> StoreJobs::Create(const ServerOptions& options,
                                                             const Environment& environment) {
  jobs::RunnerOptions runner;
  runner.directory = options.data_dir + "/jobs";
  runner.store = environment.node->options().store;
  runner.threads =
      options.job_threads != 0 ? static_cast<uint32_t>(options.job_threads) : CoresOf(options);
  runner.threads = std::min(runner.threads, 64U);
  // One more, so that an attempt need not wait until the attempt that it preempts has stopped.
  runner.spare_threads = jobs::kSpareSlots + 1;
  uint64_t memory_bytes = MemoryShare(options, MachineBytes() / 4, 4);
  runner.attempt_memory_max =
      std::max(memory_bytes / (runner.threads + jobs::kSpareSlots), jobs::kTaskMemoryMin);
  runner.floor_percent = static_cast<uint32_t>(options.job_floor_percent);
  absl::Status guests = SetGuests(options, &runner);
  if (!guests.ok()) return guests;
  auto local = jobs::LocalJobs::Create(runner, environment.loop, environment.node);
  if (!local.ok()) return local.status();
  environment.node->RunJobs(local->get());
  return std::unique_ptr<StoreJobs>(new StoreJobs(environment, *std::move(local)));
}

void StoreJobs::Start() {
  timer_.Start(environment_.loop, kPressureInterval, [this] { Watch(); });
  Watch();
}

void StoreJobs::Watch() {
  service::Metrics::Lateness lateness = environment_.metrics->TakeLateness();
  if (environment_.node->budget().throttles_jobs) {
    pressure_.Saturate();
  } else {
    pressure_.Step(lateness.requests, lateness.late);
  }
  local_->SetPressure(pressure_.value());
  // Jobs stop before writes of data have to.
  local_->SetDiskRoom(environment_.disk->BytesToSpare());
}

void StoreJobs::Collect(service::Metrics* metrics) const {
  const node::JobStation* station = environment_.node->station();
  metrics->Set("kvd_job_attempts_running", "Job task attempts running on this store",
               static_cast<double>(station->agent().running().size()));
  metrics->Set("kvd_job_pressure",
               "How strongly task attempts are throttled in favour of requests, 0 to 1",
               pressure_.value());
  const jobs::InputBytes& input = local_->input_bytes();
  for (const auto& [source, bytes] :
       {std::pair("local", input.local.load()), std::pair("remote", input.remote.load()),
        std::pair("scan", input.scan.load())}) {
    metrics->SetTotal("kvd_job_input_bytes_total",
                      "Input that job tasks read on this store, by source: a local replica, a "
                      "remote replica, or a scan on the leader",
                      static_cast<double>(bytes), {{"source", source}});
  }
  const node::JobsRole* role = environment_.node->jobs();
  if (role == nullptr || !role->ready()) return;
  for (jobs::JobState state :
       {jobs::JobState::kPending, jobs::JobState::kRunning, jobs::JobState::kPublishing,
        jobs::JobState::kDone, jobs::JobState::kFailed, jobs::JobState::kCancelled}) {
    metrics->Set("kvd_jobs", "Jobs that the coordinator knows of, by state",
                 static_cast<double>(role->state().CountIn(state)),
                 {{"state", std::string(ToString(state))}});
  }
}

}  // namespace kvd::server
