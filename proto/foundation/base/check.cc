#include "proto/foundation/base/check.h"

#include <cstdio>
#include <cstdlib>

#include "proto/foundation/base/check_handler.h"

namespace kvd {
namespace {

void PrintFailedCheck(const std::string& message) {
  std::fprintf(stderr, "%s\n", message.c_str());
  std::fflush(stderr);
}

void (*check_handler)(const std::string&) = PrintFailedCheck;

}  // namespace

void SetCheckHandler(void (*handler)(const std::string& message)) { check_handler = handler; }

void CheckFailed(const char* file, int line, const char* expression, const std::string& detail) {
  check_handler(std::string(file) + ":" + std::to_string(line) + ": check failed: " + expression +
                (detail.empty() ? "" : " (" + detail + ")"));
  std::abort();
}

}  // namespace kvd
