#include "server/daemon/diagnostics/profiler.h"

#include <spdlog/spdlog.h>

#include <utility>

#include "absl/strings/str_cat.h"

namespace kvd::server {

void Profiler::Take(const v1::ProfileRequest& request, Done done) {
  constexpr uint32_t kCpuSecondsMax = 120;
  uint32_t seconds = request.cpu_seconds();
  if (!request.heap() && (seconds < 1 || seconds > kCpuSecondsMax)) {
    return done(absl::InvalidArgumentError(
        absl::StrCat("cpu_seconds is ", seconds, "; a CPU profile needs 1 to ", kCpuSecondsMax)));
  }
  if (worker_ == nullptr) worker_ = std::make_unique<ThreadWorker>();
  if (request.heap()) return RespondWith(TakeHeapProfile, std::move(done));
  AbortCpu(absl::AbortedError("another CPU profile of this store has replaced this one"));
  spdlog::info("taking a CPU profile seconds={}", seconds);
  TakeCpu(std::chrono::seconds(seconds), std::move(done));
}

void Profiler::TakeCpu(Duration time, Done done) {
  cpu_ = std::make_shared<CpuProfile>();
  cpu_done_ = std::move(done);
  auto started = std::make_shared<absl::Status>();
  auto start = [profile = cpu_, started] {
    *started = profile->Start();
    return false;
  };
  auto finish = [this] {
    RespondWith([profile = std::move(cpu_)] { return profile->Finish(); },
                std::exchange(cpu_done_, nullptr));
  };
  LoopWorker(loop_, worker_.get()).Run(start, [this, profile = cpu_, started, time, finish] {
    if (cpu_ != profile) return;
    if (!started->ok()) return AbortCpu(*started);
    timer_ = loop_->After(time, finish);
  });
}

void Profiler::AbortCpu(const absl::Status& why) {
  if (cpu_ == nullptr) return;
  timer_.reset();
  worker_->Run(MakeJob([profile = std::move(cpu_)] { profile->Stop(); }));
  std::exchange(cpu_done_, nullptr)(why);
}

void Profiler::RespondWith(std::function<absl::StatusOr<std::string>()> work, Done done) {
  worker_->Run(MakeJob([loop = loop_, work = std::move(work), done = std::move(done)] {
    loop->Post([done, result = work()]() mutable { done(std::move(result)); });
  }));
}

void Profiler::Stop() { AbortCpu(absl::UnavailableError("the store is stopping")); }

}  // namespace kvd::server
