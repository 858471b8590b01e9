#include "server/daemon/diagnostics/thread_probe.h"

#include <pthread.h>
#include <unistd.h>

#include <cerrno>
#include <fstream>
#include <mutex>
#include <string>

#include "proto/foundation/base/check.h"

namespace kvd::server {
namespace {

// It is ignored by default, so a pending one does not end a process that has replaced itself.
constexpr int kStackSignal = SIGURG;

constinit thread_local ThreadProbe* attached_probe = nullptr;

}  // namespace

void ThreadProbe::Attach() {
  static std::once_flag installed;
  std::call_once(installed, [] {
    StackTrace::Prepare();
    struct sigaction action = {};
    action.sa_sigaction = RecordStack;
    action.sa_flags = SA_SIGINFO | SA_RESTART;
    KVD_CHECK(sigaction(kStackSignal, &action, nullptr) == 0);
  });
  attached_probe = this;
  KVD_CHECK(pthread_getcpuclockid(pthread_self(), &cpu_clock_) == 0);
  id_ = gettid();
}

Duration ThreadProbe::CpuTime() const {
  timespec used{};
  clock_gettime(cpu_clock_, &used);
  return std::chrono::seconds(used.tv_sec) + std::chrono::nanoseconds(used.tv_nsec);
}

Duration ThreadProbe::RunQueueTime() const {
  int64_t running_ns = 0, waiting_ns = 0;
  std::ifstream("/proc/self/task/" + std::to_string(id_) + "/schedstat") >> running_ns >>
      waiting_ns;
  return std::chrono::nanoseconds(waiting_ns);
}

char ThreadProbe::State() const {
  std::string line;
  std::getline(std::ifstream("/proc/self/task/" + std::to_string(id_) + "/stat"), line);
  // The state follows the thread's name, which is in parentheses.
  size_t name_end = line.rfind(") ");
  return name_end == std::string::npos ? '\0' : line[name_end + 2];
}

void ThreadProbe::RequestStack() {
  request_ = Request::kSent;
  tgkill(getpid(), id_, kStackSignal);
}

std::optional<StackTrace> ThreadProbe::RequestedStack() const {
  return request_ == Request::kRecorded ? std::optional(stack_) : std::nullopt;
}

void ThreadProbe::RecordStack(int /*signal*/, siginfo_t* /*info*/, void* context) {
  ThreadProbe* probe = attached_probe;
  if (probe == nullptr || probe->request_ != Request::kSent) return;
  int error = errno;
  probe->stack_ = StackTrace::OfInterrupted(context);
  probe->request_ = Request::kRecorded;
  errno = error;
}

}  // namespace kvd::server
