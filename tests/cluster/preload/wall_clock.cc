// Loaded into a process before all else, moves its wall clock by what a file says (WALL_CLOCK_FILE:
// a whole number of seconds, in text), read each time; the other clocks are left alone. Waits until
// a time of the wall clock follow it, as the kernel's do: set back, they take longer. Asks the
// kernel itself and allocates nothing: an allocator may want the time before anything is set up,
// where libfaketime, which looks for the real functions first, does not come back.
#include <fcntl.h>
#include <linux/futex.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdarg>
#include <cstdint>
#include <cstdlib>

namespace {

#if defined(__x86_64__)
long Kernel(long number, const long (&a)[6]) {
  long result;
  register long r10 asm("r10") = a[3];
  register long r8 asm("r8") = a[4];
  register long r9 asm("r9") = a[5];
  asm volatile("syscall"
               : "=a"(result)
               : "a"(number), "D"(a[0]), "S"(a[1]), "d"(a[2]), "r"(r10), "r"(r8), "r"(r9)
               : "rcx", "r11", "memory");
  return result;
}
#elif defined(__aarch64__)
long Kernel(long number, const long (&a)[6]) {
  register long x8 asm("x8") = number;
  register long x0 asm("x0") = a[0];
  register long x1 asm("x1") = a[1];
  register long x2 asm("x2") = a[2];
  register long x3 asm("x3") = a[3];
  register long x4 asm("x4") = a[4];
  register long x5 asm("x5") = a[5];
  asm volatile("svc 0"
               : "+r"(x0)
               : "r"(x8), "r"(x1), "r"(x2), "r"(x3), "r"(x4), "r"(x5)
               : "memory");
  return x0;
}
#endif

int64_t JumpSeconds() {
  const char* path = getenv("WALL_CLOCK_FILE");
  if (path == nullptr) return 0;
  auto fd = static_cast<int>(syscall(SYS_openat, AT_FDCWD, path, O_RDONLY | O_CLOEXEC));
  if (fd < 0) return 0;
  char text[16] = {};
  ssize_t bytes = syscall(SYS_read, fd, text, sizeof text - 1);
  close(fd);
  return bytes > 0 ? strtol(text, nullptr, 10) : 0;
}

int64_t NanosOf(const timespec& time) { return time.tv_sec * 1'000'000'000 + time.tv_nsec; }

// Waits on a futex until the moved wall clock shows `end`, in pieces, since the clock may be set
// meanwhile. As the system call has it: 0, or an error below it.
long WaitUntil(const long (&arguments)[6], const timespec& end) {
  constexpr int64_t kPieceNanos = 50'000'000;
  while (true) {
    timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    int64_t left = NanosOf(end) - NanosOf(now);
    if (left <= 0) return -ETIMEDOUT;
    timespec piece = {0, std::min(left, kPieceNanos)};
    long wait = FUTEX_WAIT | (arguments[1] & FUTEX_PRIVATE_FLAG);
    long result =
        Kernel(SYS_futex, {arguments[0], wait, arguments[2], reinterpret_cast<long>(&piece), 0, 0});
    if (result != -ETIMEDOUT) return result;
  }
}

}  // namespace

extern "C" {

int clock_gettime(clockid_t clock, timespec* out) noexcept {
  long result = Kernel(SYS_clock_gettime, {clock, reinterpret_cast<long>(out), 0, 0, 0, 0});
  if (result == 0 && (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE)) {
    out->tv_sec += JumpSeconds();
  }
  if (result == 0) return 0;
  errno = static_cast<int>(-result);
  return -1;
}

// How Abseil waits.
long syscall(long number, ...) noexcept {
  va_list list;
  va_start(list, number);
  long arguments[6];
  for (long& argument : arguments) argument = va_arg(list, long);
  va_end(list);
  auto* end = reinterpret_cast<const timespec*>(arguments[3]);
  bool by_wall_clock =
      number == SYS_futex && (arguments[1] & FUTEX_CLOCK_REALTIME) != 0 && end != nullptr;
  long result = by_wall_clock ? WaitUntil(arguments, *end) : Kernel(number, arguments);
  if (result >= 0 || result < -4095) return result;
  errno = static_cast<int>(-result);
  return -1;
}

int gettimeofday(timeval* out, void*) noexcept {
  timespec now;
  clock_gettime(CLOCK_REALTIME, &now);
  out->tv_sec = now.tv_sec;
  out->tv_usec = now.tv_nsec / 1000;
  return 0;
}

time_t time(time_t* out) noexcept {
  timespec now;
  clock_gettime(CLOCK_REALTIME, &now);
  if (out != nullptr) *out = now.tv_sec;
  return now.tv_sec;
}

}  // extern "C"
