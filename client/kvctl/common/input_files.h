// What commands read: files that the user names, and standard input.
#pragma once

#include <istream>
#include <string>

#include "client/kvctl/common/context.h"

namespace kvd::kvctl {

// Fails with `what` and what errno says. Bad input if the file could not be opened, else
// kFileFailed.
[[noreturn]] void FailToOpen(const std::string& what);
[[noreturn]] void FailToRead(const std::string& what);

std::string ReadFile(const std::string& path, const std::string& what);

// Refused in the shell, whose commands it holds.
std::istream& StandardInput(const Context& context);
std::string ReadStandardInput(const Context& context);

}  // namespace kvd::kvctl
