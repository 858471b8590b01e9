// The message of an import that is interrupted by Ctrl-C.
#pragma once

#include <unistd.h>

#include <atomic>
#include <charconv>
#include <csignal>
#include <cstdint>
#include <iterator>
#include <string_view>

namespace kvd::kvctl {

// While it exists, SIGINT reports the stored records before it ends the process. One at a time.
// During a commit, the first SIGINT only sets cancelled().
class ImportInterruptNote {
 public:
  ImportInterruptNote() {
    records_ = 0;
    pairs_ = committing_ = cancelled_ = false;
    sigaction(SIGINT, nullptr, &before_);
    if (before_.sa_handler == SIG_IGN) return;
    struct sigaction action {};
    action.sa_handler = Report;
    action.sa_flags = SA_RESTART;
    sigaction(SIGINT, &action, nullptr);
  }
  ~ImportInterruptNote() { sigaction(SIGINT, &before_, nullptr); }
  ImportInterruptNote(const ImportInterruptNote&) = delete;
  ImportInterruptNote& operator=(const ImportInterruptNote&) = delete;

  // The number of records that may have been sent.
  static void SetRecords(uint64_t records) { records_.store(records, std::memory_order_relaxed); }
  // Keys and values are being imported; they are not counted here.
  static void BeginPairs() { pairs_ = true; }
  static void SetCommitting(bool committing) { committing_ = committing; }
  static const std::atomic<bool>& cancelled() { return cancelled_; }

 private:
  static void Write(std::string_view text) {
    [[maybe_unused]] ssize_t written = write(STDERR_FILENO, text.data(), text.size());
  }

  static void Report(int number) {
    if (committing_ && !cancelled_.exchange(true)) return;
    Write("\nthe import was interrupted; ");
    if (committing_) {
      Write("either all records are stored or none\n");
    } else if (pairs_) {
      Write("the keys written so far remain stored: import again to complete it\n");
    } else if (records_ == 0) {
      Write("no record is stored\n");
    } else {
      char digits[20];
      Write("up to ");
      Write({digits, std::to_chars(digits, std::end(digits), records_.load()).ptr});
      Write(" records are stored: import again with --replace\n");
    }
    (void)std::signal(number, SIG_DFL);
    (void)std::raise(number);
  }

  static inline std::atomic<uint64_t> records_ = 0;
  static inline std::atomic<bool> pairs_ = false;
  static inline std::atomic<bool> committing_ = false;
  static inline std::atomic<bool> cancelled_ = false;
  struct sigaction before_ {};
};

}  // namespace kvd::kvctl
