#include "client/kvctl/common/standard_output.h"

#include <poll.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <iostream>
#include <streambuf>

#include "client/kvctl/common/context.h"

namespace kvd::kvctl {
namespace {

class GuardedOutput : public std::streambuf {
 public:
  GuardedOutput() { setp(buffer_, buffer_ + sizeof buffer_); }

 protected:
  int_type overflow(int_type c) override {
    Write();
    if (!traits_type::eq_int_type(c, traits_type::eof())) sputc(traits_type::to_char_type(c));
    return traits_type::not_eof(c);
  }
  int sync() override {
    Write();
    return 0;
  }

 private:
  void Write() {
    const char* at = pbase();
    while (at < pptr()) {
      ssize_t written = write(STDOUT_FILENO, at, static_cast<size_t>(pptr() - at));
      if (written >= 0) {
        at += written;
      } else if (errno == EAGAIN) {
        // Whoever started kvctl has made it non-blocking.
        pollfd ready{STDOUT_FILENO, POLLOUT, 0};
        poll(&ready, 1, -1);
      } else if (errno != EINTR) {
        End(errno);
      }
    }
    setp(buffer_, buffer_ + sizeof buffer_);
  }

  [[noreturn]] static void End(int error) {
    // It would flush std::cout first, and end here again.
    std::cerr.tie(nullptr);
    std::cerr << "kvctl: standard output cannot be written: " << std::strerror(error) << std::endl;
    std::_Exit(kFileFailed);
  }

  char buffer_[1 << 16];
};

}  // namespace

void GuardStandardOutput() {
  std::ios::sync_with_stdio(false);
  // Lives as long as std::cout, which is flushed when the program ends.
  static auto* const output = new GuardedOutput;
  std::cout.rdbuf(output);
}

}  // namespace kvd::kvctl
