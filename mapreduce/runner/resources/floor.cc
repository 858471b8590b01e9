#include "mapreduce/runner/resources/floor.h"

#include <fcntl.h>
#include <sched.h>
#include <sys/resource.h>
#include <unistd.h>

#include <charconv>
#include <chrono>
#include <cstring>
#include <string>
#include <string_view>

#include "absl/strings/str_cat.h"

namespace kvd::jobs {
namespace {

constexpr std::chrono::milliseconds kPeriod{100};
// How often it is looked whether who was lifted has had its share.
constexpr std::chrono::milliseconds kFloorLook{1};

bool SetClass(pid_t id, int scheduling_class) {
  sched_param none = {};
  return sched_setscheduler(id, scheduling_class, &none) == 0;
}

// Nanoseconds that it ran; false: it is gone.
bool ReadRan(int schedule, uint64_t* ran) {
  char text[64];
  ssize_t size = pread(schedule, text, sizeof(text), 0);
  return size > 0 && std::from_chars(text, text + size, *ran).ec == std::errc();
}

// Whether it would run if it had a processor. Of `stat` the state stands behind the last bracket.
bool IsRunnable(int state) {
  char text[256];
  ssize_t size = pread(state, text, sizeof(text), 0);
  if (size <= 0) return false;
  std::string_view line(text, static_cast<size_t>(size));
  size_t bracket = line.rfind(')');
  return bracket != line.npos && bracket + 2 < line.size() && line[bracket + 2] == 'R';
}

int OpenOf(pid_t id, const char* file) {
  return open(absl::StrCat("/proc/", id, "/", file).c_str(), O_RDONLY | O_CLOEXEC);
}

}  // namespace

Floor::Floor(uint32_t percent)
    : share_(percent * static_cast<uint64_t>(std::chrono::nanoseconds(kPeriod).count()) / 100) {
  if (share_ > 0 && IsPossible()) thread_ = std::thread([this] { Keep(); });
}

Floor::~Floor() {
  {
    MutexLock lock(&mutex_);
    stopping_ = true;
    changed_.NotifyAll();
  }
  if (thread_.joinable()) thread_.join();
  MutexLock lock(&mutex_);
  for (const Watched& watched : watched_) Close(watched);
}

bool Floor::IsPossible() {
  bool possible = false;
  // A class once given up may be out of reach: so a thread that ends tries it.
  std::thread([&possible] {
    possible = SetClass(0, SCHED_IDLE) && SetClass(0, SCHED_OTHER);
  }).join();
  return possible;
}

void Floor::EnterThread() {
  // First, because an idle thread that is not watched yet could starve.
  Watch(gettid());
  // Without it the work is only less polite.
  (void)SetClass(0, SCHED_IDLE);
}

void Floor::LeaveThread() {
  MutexLock lock(&mutex_);
  watched_.remove_if([id = gettid()](const Watched& watched) {
    if (watched.id == id) Close(watched);
    return watched.id == id;
  });
}

void Floor::Close(const Watched& watched) {
  close(watched.schedule);
  close(watched.state);
}

void Floor::AddProcess(pid_t process) { Watch(process); }

void Floor::Watch(pid_t id) {
  if (!thread_.joinable()) return;
  // Open files go on speaking of the same thread, also when its number is given to another.
  Watched watched{id, OpenOf(id, "schedstat"), OpenOf(id, "stat")};
  ReadRan(watched.schedule, &watched.enough);
  MutexLock lock(&mutex_);
  watched_.push_back(watched);
  changed_.NotifyAll();
}

void Floor::Keep() {
  MutexLock lock(&mutex_);
  while (!stopping_) {
    if (watched_.empty()) {
      changed_.Wait(&mutex_);
      continue;
    }
    auto next = std::chrono::steady_clock::now() + kPeriod;
    BeginPeriod();
    while (!stopping_ && std::chrono::steady_clock::now() < next) {
      bool some = LowerOthers();
      changed_.WaitFor(&mutex_, some ? kFloorLook : next - std::chrono::steady_clock::now());
    }
  }
}

void Floor::BeginPeriod() {
  for (auto it = watched_.begin(); it != watched_.end();) {
    uint64_t ran = 0;
    if (!ReadRan(it->schedule, &ran)) {
      Close(*it);
      it = watched_.erase(it);
      continue;
    }
    bool starved = ran < it->enough && IsRunnable(it->state);
    if (starved && !it->lifted) it->lifted = SetClass(it->id, SCHED_OTHER);
    // One that is lifted has its share of the last period to come.
    if (!it->lifted) it->enough = ran + share_;
    ++it;
  }
}

bool Floor::LowerOthers() {
  bool some = false;
  for (Watched& watched : watched_) {
    if (!watched.lifted) continue;
    uint64_t ran = 0;
    bool goes_on =
        ReadRan(watched.schedule, &ran) && ran < watched.enough && IsRunnable(watched.state);
    some |= goes_on;
    if (goes_on) continue;
    SetClass(watched.id, SCHED_IDLE);
    watched.lifted = false;
    watched.enough = ran + share_;
  }
  return some;
}

}  // namespace kvd::jobs
