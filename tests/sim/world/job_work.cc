#include "tests/sim/world/job_work.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/check.h"
#include "tests/sim/world/world.h"

namespace kvd::sim {
namespace {

constexpr Duration kCallTimeout = milliseconds(1'000);
constexpr size_t kOpenMax = 2;
// Below these jobs write; one at a time.
constexpr const char* kPrefixes[] = {"oa", "ob"};

}  // namespace

const jobs::State* JobWork::state() const {
  if (world_->state() == nullptr) return nullptr;
  node::JobsRole* role = world_->Leader()->node().jobs();
  return role == nullptr || !role->ready() ? nullptr : &role->state();
}

void JobWork::Start() {
  working_ = true;
  Tick();
}

void JobWork::Tick() {
  world_->scheduler().After(milliseconds(random_.Between(20, 150)), [this] { Tick(); });
  LookAtJobs();
  for (const auto& [nonce, job] : jobs_) {
    if (job.id == 0 && !job.refused && random_.Chance(0.3)) Send(nonce, job);
  }
  auto open = std::count_if(jobs_.begin(), jobs_.end(), [](const auto& job) {
    return !job.second.refused && !job.second.over;
  });
  if (!working_ && open == 0 && !swept_) Sweep();
  if (!working_) return;
  if (static_cast<size_t>(open) < kOpenMax && random_.Chance(0.2)) Submit();
  if (random_.Chance(0.005)) Cancel();
  if (random_.Chance(0.3)) Read();
  if (random_.Chance(0.05)) world_->Reshape(random_, absl::StrCat("oak", random_.Below(6)));
  if (random_.Chance(0.01)) DamageFile();
}

// All keys of the clients' are read, in several slices.
void JobWork::Submit() {
  Job job;
  job.spec.set_name("copy");
  job.spec.mutable_map()->set_builtin("identity");
  std::string start = "k";
  for (const char* end : {"k2", "k4", "l"}) {
    auto* range = job.spec.add_inputs()->mutable_range();
    range->set_start(std::exchange(start, end));
    range->set_end(end);
  }
  job.spec.mutable_output()->set_prefix(kPrefixes[random_.Below(2)]);
  job.spec.mutable_output()->set_kind(random_.Chance(0.3) ? v1::JobOutput::MERGE
                                                          : v1::JobOutput::REPLACE);
  if (random_.Chance(0.7)) {
    job.spec.set_order(random_.Chance(0.4) ? v1::JobSpec::TOTAL : v1::JobSpec::WITHIN_PARTITION);
    job.spec.set_reducers(static_cast<uint32_t>(random_.Between(1, 3)));
  }
  jobs_[random_.Next() | 1] = std::move(job);
  swept_ = false;
}

// However often it arrives, there is one job.
void JobWork::Send(uint64_t nonce, const Job& job) {
  NodeStore& store = world_->AnyStoreThere(random_);
  if (!store.running()) return;
  internal::v1::StoreRequest request;
  *request.mutable_submit_job()->mutable_spec() = job.spec;
  request.mutable_submit_job()->set_nonce(nonce);
  store.process().loop->Post([this, alive = std::weak_ptr<bool>(alive_), &store, nonce, request] {
    store.node().caller().ToLeader(
        shardctrler::kControllerGroup, request, kCallTimeout,
        [this, alive, nonce](const auto& answer) {
          if (alive.expired()) return;
          Job& job = jobs_.at(nonce);
          if (answer.ok()) {
            KVD_CHECK(job.id == 0 || job.id == answer->submit_job().job_id());
            job.id = answer->submit_job().job_id();
          } else if (absl::IsFailedPrecondition(answer.status()) && job.id == 0) {
            job.refused = true;  // another one writes there
          } else {
            KVD_CHECK_MSG(!absl::IsInvalidArgument(answer.status()), answer.status().ToString());
          }
        });
  });
}

void JobWork::Cancel() {
  const jobs::State* known = state();
  if (known == nullptr || known->jobs().empty()) return;
  internal::v1::StoreRequest request;
  request.mutable_cancel_job()->set_job_id(known->jobs().rbegin()->first.value());
  NodeStore* leader = world_->Leader();
  leader->process().loop->Post(
      [leader, request] { leader->node().Handle(request, [](const auto&) {}); });
}

// What a client that watches its job would see.
void JobWork::LookAtJobs() {
  const jobs::State* known = state();
  if (known == nullptr) return;
  // One that was refused may be accepted later: a request that was on its way for long.
  if (known->OldestUnclean() != kTimestampMax) {
    swept_ = false;
    told_ = std::make_shared<std::map<GroupId, bool>>();
  }
  for (auto& [nonce, job] : jobs_) {
    const jobs::Entry* entry = job.id == 0 ? nullptr : known->Find(jobs::JobId(job.id));
    if (job.over || entry == nullptr || !IsOver(entry->job.state)) continue;
    job.over = true;
    job.when = world_->scheduler().now();
    (entry->job.state == jobs::JobState::kDone ? report_->jobs_done : report_->jobs_given_up) += 1;
    report_->job_reruns += entry->job.repeats[0].reruns + entry->job.repeats[1].reruns;
  }
}

void JobWork::Read() {
  NodeStore& store = world_->AnyStoreThere(random_);
  if (!store.running()) return;
  v1::ScanRequest request;
  request.mutable_range()->set_start(random_.Chance(0.7) ? "o" : "ob");
  request.mutable_range()->set_end("p");
  request.set_reverse(random_.Chance(0.4));
  request.set_page_bytes(1024);
  world_->Scan(store, request);
}

// Of what some attempt has left.
void JobWork::DamageFile() {
  SimJobDisk& disk = world_->AnyStoreThere(random_).job_disk();
  if (disk.files.empty()) return;
  auto file =
      std::next(disk.files.begin(), static_cast<ptrdiff_t>(random_.Below(disk.files.size())));
  file->second.damaged = true;
  ++report_->job_files_damaged;
}

// What late steps have left goes with the next job's steps; here there is none.
void JobWork::Sweep() {
  const jobs::State* known = state();
  if (known == nullptr || known->OldestUnclean() != kTimestampMax) return;
  node::Groups& groups = world_->Leader()->node().groups();
  Timestamp now = groups.Find(shardctrler::kControllerGroup)->group->timestamps().Now();
  swept_ = world_->SweepOutputs(random_, now, told_);
}

bool JobWork::idle() const {
  const jobs::State* known = state();
  return known != nullptr && known->OldestUnclean() == kTimestampMax && swept_ && !working_;
}

std::vector<JobWork::Published> JobWork::published() const {
  std::vector<Published> all;
  for (const auto& [nonce, job] : jobs_) {
    const jobs::Entry* entry = job.id == 0 ? nullptr : state()->Find(jobs::JobId(job.id));
    if (entry == nullptr || entry->job.state != jobs::JobState::kDone) continue;
    Published published;
    const std::string& prefix = entry->spec->output.prefix;
    published.output.range = {prefix, PrefixEnd(prefix)};
    published.output.merge = entry->spec->output.kind == jobs::OutputKind::kMerge;
    published.output.at = entry->job.shown;
    published.output.when = job.when;
    published.inputs = entry->spec->inputs;
    published.pin = entry->job.pin;
    all.push_back(std::move(published));
  }
  return all;
}

std::string JobWork::Describe() const {
  std::string text;
  const jobs::State* known = state();
  if (known == nullptr) return "no leader of jobs\n";
  for (const auto& [id, entry] : known->jobs()) {
    absl::StrAppend(&text, "job ", id.value(), entry.job.clean ? "" : ", not clean", ": ");
    internal::v1::StoreRequest request;
    request.mutable_get_job()->set_job_id(id.value());
    world_->Leader()->node().Handle(std::move(request), [&text](const auto& told) {
      absl::StrAppend(
          &text, told.ok() ? told->get_job().job().ShortDebugString() : told.status().ToString());
    });
    text += '\n';
  }
  return text;
}

}  // namespace kvd::sim
