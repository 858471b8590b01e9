#include "server/daemon/diagnostics/stack_trace.h"

#include <dlfcn.h>
#include <execinfo.h>
#include <ucontext.h>

#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <cstring>

#include "absl/debugging/symbolize.h"

namespace kvd::server {
namespace {

// Null on other processors. The trace then begins with the frames of the handler.
void* InterruptedInstruction([[maybe_unused]] const ucontext_t& context) {
  // NOLINTBEGIN(performance-no-int-to-ptr): a register holds the address.
#if defined(__x86_64__)
  return reinterpret_cast<void*>(context.uc_mcontext.gregs[REG_RIP]);
#elif defined(__aarch64__)
  return reinterpret_cast<void*>(context.uc_mcontext.pc);
#else
  return nullptr;
#endif
  // NOLINTEND(performance-no-int-to-ptr)
}

}  // namespace

void StackTrace::Prepare() {
  absl::InitializeSymbolizer("/proc/self/exe");
  void* frame = nullptr;
  backtrace(&frame, 1);
}

// Abseil's own unwinder needs frame pointers, which neither kvd nor Debian's libraries have.
StackTrace StackTrace::OfInterrupted(void* context) {
  StackTrace trace;
  void** begin = trace.frames_.data();
  void** end = begin + backtrace(begin, kFramesMax);
  void** first = std::find(begin, end, InterruptedInstruction(*static_cast<ucontext_t*>(context)));
  if (first != end && first != begin) end = std::copy(first, end, begin);
  trace.size_ = static_cast<size_t>(end - begin);
  return trace;
}

StackTrace StackTrace::OfCaller() {
  StackTrace trace;
  trace.size_ = static_cast<size_t>(backtrace(trace.frames_.data(), kFramesMax));
  return trace;
}

std::string_view StackTrace::Describe(size_t frame, std::span<char, kFrameTextBytes> text) const {
  // A return address may belong to the next line, or to the next function.
  const char* address = static_cast<const char*>(frames_[frame]) - (frame == 0 ? 0 : 1);
  char function[200];
  if (!absl::Symbolize(address, function, sizeof function)) std::strcpy(function, "?");
  Dl_info file{};
  const char* path = dladdr(address, &file) != 0 && file.dli_fname != nullptr ? file.dli_fname : "";
  const char* slash = std::strrchr(path, '/');
  size_t offset =
      reinterpret_cast<uintptr_t>(address) - reinterpret_cast<uintptr_t>(file.dli_fbase);
  std::snprintf(text.data(), text.size(), "%s (%.64s+0x%zx)", function,
                slash == nullptr ? path : slash + 1, offset);
  return text.data();
}

}  // namespace kvd::server
