#include "mapreduce/runner/resources/crash_marks.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstring>
#include <fstream>
#include <iterator>
#include <utility>

#include "absl/strings/str_cat.h"

namespace kvd::jobs {
namespace {

constexpr char kFormat[8] = {'c', 'r', 'a', 's', 'h', 'e', 's', '1'};
constexpr int kSignals[] = {SIGABRT, SIGSEGV, SIGBUS, SIGFPE, SIGILL};
constexpr size_t kSignalMax = 64;
// Crashed attempts that are kept until they are settled.
constexpr size_t kKeptMax = 64;
constexpr size_t kMarkSlotsMax = 256;  // for all threads, and the kept crashes
constexpr size_t kStackBytes = 64 << 10;

enum class Mark : uint32_t { kFree = 0, kRuns = 1, kCrashed = 2, kCrashedNear = 3 };

std::string BootId() {
  std::string id;
  std::ifstream("/proc/sys/kernel/random/boot_id") >> id;
  return id;
}

std::string ReasonOf(int signal) {
  if (signal == 0) return "out of memory";
  return absl::StrCat("signal ", signal, ", ", strsignal(signal));
}

// Where a handler writes the signal that it was called with.
struct Place {
  int file = -1;
  off_t at = 0;
};

struct sigaction handlers_before[kSignalMax] = {};
// The process that marks are of. A child between fork and exec has the handlers too.
std::atomic<pid_t> marked_process{0};
// The file of the runner that was made last; its head is for threads that run no attempt.
std::atomic<int> head_file{-1};
constexpr off_t kHeadSignalAt = 56;
thread_local Place thread_place;

// Calls only what a signal handler may call.
void OnFatalSignal(int signal, siginfo_t* info, void* /*context*/) {
  int error = errno;
  bool sent = info->si_code <= 0;  // with kill, raise or abort
  bool own = !sent || info->si_pid == getpid();
  if (own && getpid() == marked_process) {
    Place place = thread_place;
    if (place.file < 0) place = {head_file.load(), kHeadSignalAt};
    int32_t value = signal;
    if (place.file >= 0) (void)!pwrite(place.file, &value, sizeof value, place.at);
  }
  sigaction(signal, &handlers_before[signal], nullptr);
  // Else the instruction that failed is run again.
  if (sent) (void)raise(signal);
  errno = error;
}

bool InstallHandlers() {
  struct sigaction action = {};
  action.sa_sigaction = OnFatalSignal;
  action.sa_flags = SA_SIGINFO | SA_ONSTACK;
  sigemptyset(&action.sa_mask);
  for (int signal : kSignals) sigaction(signal, &action, &handlers_before[signal]);
  return true;
}

}  // namespace

struct CrashMarks::Head {
  char format[sizeof kFormat] = {};
  char boot[40] = {};
  uint64_t memory_kills = 0;
  int32_t signal = 0;
  uint32_t slots = 0;
};

struct CrashMarks::Slot {
  uint64_t job = 0;
  uint64_t number = 0;
  uint32_t phase = 0;
  uint32_t task = 0;
  Mark mark = Mark::kFree;
  int32_t signal = 0;
};

uint64_t OutOfMemoryKills() {
  std::ifstream file("/proc/vmstat");
  std::string name;
  uint64_t value = 0;
  while (file >> name >> value) {
    if (name == "oom_kill") return value;
  }
  return 0;
}

CrashMarks::CrashMarks(const std::string& path, uint32_t threads,
                       std::function<uint64_t()> memory_kills)
    : threads_(threads), memory_kills_(std::move(memory_kills)) {
  static const bool installed = InstallHandlers();
  (void)installed;
  marked_process = getpid();
  file_ = open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
  if (file_ < 0) return;
  Head head;
  std::vector<Slot> slots;
  std::string boot = BootId();
  bool whole = pread(file_, &head, sizeof head, 0) == sizeof head &&
               std::memcmp(head.format, kFormat, sizeof kFormat) == 0 &&
               boot == std::string(head.boot, strnlen(head.boot, sizeof head.boot)) &&
               head.slots <= kMarkSlotsMax;
  if (whole) {
    slots.resize(head.slots);
    auto bytes = static_cast<ssize_t>(slots.size() * sizeof(Slot));
    if (pread(file_, slots.data(), static_cast<size_t>(bytes), sizeof head) != bytes) slots.clear();
  }
  TakeOver(head, std::move(slots));
  Head fresh;
  std::memcpy(fresh.format, kFormat, sizeof kFormat);
  boot.copy(fresh.boot, sizeof fresh.boot);
  fresh.memory_kills = memory_kills_();
  MutexLock lock(&mutex_);
  fresh.slots = threads_ + static_cast<uint32_t>(crashed_.size());
  (void)!pwrite(file_, &fresh, sizeof fresh, 0);
  static_assert(offsetof(Head, signal) == kHeadSignalAt);
  head_file = file_;
}

CrashMarks::~CrashMarks() {
  int own = file_;
  head_file.compare_exchange_strong(own, -1);
  if (file_ >= 0) close(file_);
}

// Of the attempts that ran, the one in whose thread the signal came caused the crash; if it came in
// none of them, each may have, and a single one has.
void CrashMarks::TakeOver(const Head& head, std::vector<Slot> slots) {
  auto runs = [](const Slot& slot) { return slot.mark == Mark::kRuns; };
  auto running = std::count_if(slots.begin(), slots.end(), runs);
  bool in_thread = std::any_of(slots.begin(), slots.end(),
                               [&](const Slot& slot) { return runs(slot) && slot.signal != 0; });
  bool crashed = in_thread || head.signal != 0 || memory_kills_() > head.memory_kills;
  std::vector<Slot> kept;
  for (Slot slot : slots) {
    if (runs(slot)) {
      if (!crashed || (in_thread && slot.signal == 0)) continue;
      slot.mark = in_thread || running == 1 ? Mark::kCrashed : Mark::kCrashedNear;
      if (!in_thread) slot.signal = head.signal;
    }
    if (slot.mark != Mark::kFree && kept.size() < kKeptMax) kept.push_back(slot);
  }
  for (uint32_t i = 0; i < threads_; ++i) WriteSlot(i, Slot());
  MutexLock lock(&mutex_);
  for (const Slot& slot : kept) {
    WriteSlot(threads_ + static_cast<uint32_t>(crashed_.size()), slot);
    AttemptResult& result = crashed_.emplace_back();
    result.id = {JobId(slot.job), {static_cast<Phase>(slot.phase), slot.task}, slot.number};
    result.outcome = slot.mark == Mark::kCrashed ? Outcome::kCrashed : Outcome::kCrashedNear;
    result.reason = ReasonOf(slot.signal);
  }
}

void CrashMarks::WriteSlot(uint32_t number, const Slot& slot) const {
  auto at = static_cast<off_t>(sizeof(Head) + number * sizeof(Slot));
  (void)!pwrite(file_, &slot, sizeof slot, at);
}

std::vector<AttemptResult> CrashMarks::Crashed() const {
  MutexLock lock(&mutex_);
  std::vector<AttemptResult> out;
  std::copy_if(crashed_.begin(), crashed_.end(), std::back_inserter(out),
               [](const AttemptResult& result) { return IsCrash(result.outcome); });
  return out;
}

void CrashMarks::Settle(const AttemptId& attempt) {
  MutexLock lock(&mutex_);
  for (AttemptResult& result : crashed_) {
    if (result.id == attempt) result.outcome = Outcome::kFailed;
  }
}

void CrashMarks::WriteSettled() {
  std::vector<uint32_t> settled;
  {
    MutexLock lock(&mutex_);
    for (uint32_t i = 0; i < crashed_.size(); ++i) {
      if (!IsCrash(crashed_[i].outcome)) settled.push_back(threads_ + i);
    }
  }
  // The others keep their places in the file.
  for (uint32_t number : settled) WriteSlot(number, Slot());
}

CrashMarks::Thread::Thread(CrashMarks* marks, uint32_t number)
    : marks_(marks), number_(number), stack_(kStackBytes) {
  stack_t before = {};
  sigaltstack(nullptr, &before);
  // Sanitizers bring their own.
  if ((before.ss_flags & SS_DISABLE) == 0) {
    stack_.clear();
    return;
  }
  stack_t stack = {};
  stack.ss_sp = stack_.data();
  stack.ss_size = stack_.size();
  sigaltstack(&stack, nullptr);
}

CrashMarks::Thread::~Thread() {
  if (stack_.empty()) return;
  stack_t none = {};
  none.ss_flags = SS_DISABLE;
  sigaltstack(&none, nullptr);
}

void CrashMarks::Thread::Begin(const AttemptId& attempt) {
  if (marks_->file_ < 0) return;
  uint64_t kills = marks_->memory_kills_();
  (void)!pwrite(marks_->file_, &kills, sizeof kills, offsetof(Head, memory_kills));
  marks_->WriteSlot(number_,
                    {attempt.job.value(), attempt.number, static_cast<uint32_t>(attempt.task.phase),
                     attempt.task.number, Mark::kRuns, 0});
  thread_place = {marks_->file_, static_cast<off_t>(sizeof(Head) + number_ * sizeof(Slot) +
                                                    offsetof(Slot, signal))};
}

void CrashMarks::Thread::End() {
  thread_place = {};
  if (marks_->file_ >= 0) marks_->WriteSlot(number_, Slot());
}

}  // namespace kvd::jobs
