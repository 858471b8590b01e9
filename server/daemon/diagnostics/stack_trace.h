// The call stack of a thread, and its text. Neither step allocates memory, so a signal handler can
// use both.
#pragma once

#include <array>
#include <cstddef>
#include <span>
#include <string_view>

namespace kvd::server {

class StackTrace {
 public:
  static constexpr size_t kFramesMax = 48;
  static constexpr size_t kFrameTextBytes = 320;

  // Loads the unwinder. Call it once before any signal handler captures a stack.
  static void Prepare();
  // In a signal handler: the stack of the interrupted code. `context` is the handler's third
  // argument.
  static StackTrace OfInterrupted(void* context);
  static StackTrace OfCaller();

  size_t size() const { return size_; }
  // Writes "function (file+0xOFFSET)" into `text`. A stripped file gives no function; addr2line
  // finds it from the offset.
  std::string_view Describe(size_t frame, std::span<char, kFrameTextBytes> text) const;

 private:
  std::array<void*, kFramesMax> frames_{};
  size_t size_ = 0;
};

}  // namespace kvd::server
