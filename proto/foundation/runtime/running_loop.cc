#include "proto/foundation/runtime/running_loop.h"

namespace kvd {
namespace {

constinit thread_local Loop* running_loop = nullptr;

}  // namespace

RunsLoop::RunsLoop(Loop* loop) : outer_(running_loop) { running_loop = loop; }
RunsLoop::~RunsLoop() { running_loop = outer_; }
Loop* RunsLoop::Current() { return running_loop; }

bool MayUse(const Loop* loop) {
  if (running_loop == loop || (running_loop != nullptr && running_loop == loop->visitor()))
    return true;
  return running_loop == nullptr && !loop->IsRunning();
}

}  // namespace kvd
