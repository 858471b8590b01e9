#include "client/kvctl/common/input_files.h"

#include <cerrno>
#include <cstring>
#include <fstream>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/files.h"

namespace kvd::kvctl {

void FailToOpen(const std::string& what) {
  throw Failure{
      absl::InvalidArgumentError(absl::StrCat(what, " cannot be read: ", std::strerror(errno)))};
}

void FailToRead(const std::string& what) {
  throw Failure{
      absl::UnavailableError(absl::StrCat(what, " cannot be read: ", std::strerror(errno))),
      kFileFailed};
}

std::string ReadFile(const std::string& path, const std::string& what) {
  std::ifstream in(path, std::ios::binary);
  if (!in) FailToOpen(what);
  std::string text = ReadAll(in);
  if (in.bad()) FailToRead(what);
  return text;
}

std::istream& StandardInput(const Context& context) {
  if (!context.in_shell) return std::cin;
  throw Failure{absl::InvalidArgumentError(
      "the shell reads its commands from standard input: specify the value or a file")};
}

std::string ReadStandardInput(const Context& context) {
  std::string text = ReadAll(StandardInput(context));
  if (std::cin.bad()) FailToRead("standard input");
  return text;
}

}  // namespace kvd::kvctl
