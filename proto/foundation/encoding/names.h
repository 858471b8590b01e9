// Names and short texts that people have written, in any alphabet. Pure and thread-safe.
#pragma once

#include <string>
#include <string_view>

namespace kvd {

// Compares single characters in lower case, as the C library maps them in the locale C.UTF-8.
// Without that locale, and for text that is not UTF-8, only ASCII letters have a case.
bool EqualsInAnyCase(std::string_view a, std::string_view b);

// As Printable, but a text of visible UTF-8 characters keeps them.
std::string Readable(std::string_view text, size_t bytes_max = 64);

// One argument of a POSIX shell's command, in single quotes if it needs them.
std::string ShellArgument(std::string_view text);

}  // namespace kvd
