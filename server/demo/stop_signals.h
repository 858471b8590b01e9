// The signals that end the demo. They stay blocked, and are received only while it pauses.
#pragma once

#include <chrono>
#include <csignal>

namespace kvd::demo {

class StopSignals {
 public:
  StopSignals() {
    sigemptyset(&signals_);
    for (int signal : {SIGINT, SIGQUIT, SIGTERM, SIGHUP, SIGPIPE}) sigaddset(&signals_, signal);
    sigprocmask(SIG_BLOCK, &signals_, nullptr);
  }

  // From now on Ctrl-C is meant for a command of the shell.
  void IgnoreKeyboard() { ignores_keyboard_ = true; }

  // Waits for `time`, which is below a second. False once a signal has requested the end.
  bool Pause(std::chrono::milliseconds time) {
    const timespec timeout = {0, std::chrono::nanoseconds(time).count()};
    siginfo_t info;
    int signal = sigtimedwait(&signals_, &info, &timeout);
    bool keyboard = (signal == SIGINT || signal == SIGQUIT) && info.si_code == SI_KERNEL;
    if (signal > 0 && signal != SIGPIPE && !(keyboard && ignores_keyboard_)) received_ = signal;
    return received_ == 0;
  }
  // 0: none.
  int received() const { return received_; }

 private:
  sigset_t signals_;
  bool ignores_keyboard_ = false;
  int received_ = 0;
};

}  // namespace kvd::demo
