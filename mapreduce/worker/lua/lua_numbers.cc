// What Lua asks the C library for is answered here (the linker's --wrap), so that scripts get
// numbers with all of their digits, and table.sort asks for no clock.
#include <cstdarg>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <ctime>

// The linker's names.
// NOLINTBEGIN(bugprone-reserved-identifier,readability-identifier-naming)
extern "C" {
extern const char __executable_start;
extern const char _end;
}
// NOLINTEND(bugprone-reserved-identifier,readability-identifier-naming)

namespace kvd::mapreduce {
namespace {

// What Lua writes all floats with. A script that gives string.format the same words means them: its
// format lies on the stack.
bool IsLuasOwn(const char* format) {
  return std::strcmp(format, "%.14g") == 0 && format >= &__executable_start && format < &_end;
}

// With 14 digits if the text gives the same number back, else with as many more as it takes.
int Write(char* out, size_t size, double number) {
  constexpr int kDigitsFew = 14;
  constexpr int kDigitsAll = 17;
  int length = 0;
  for (int digits = kDigitsFew; digits <= kDigitsAll; ++digits) {
    char text[64];
    length = std::sprintf(text, "%.*g", digits, number);  // at most 24 B
    if (digits < kDigitsAll && std::strtod(text, nullptr) != number && number == number) continue;
    std::strncpy(out, text, size);
    break;
  }
  return length;
}

int Print(char* out, size_t size, const char* format, va_list arguments) {
  if (IsLuasOwn(format)) return Write(out, size, va_arg(arguments, double));
  return std::vsnprintf(out, size, format, arguments);
}

}  // namespace
}  // namespace kvd::mapreduce

// NOLINTBEGIN(bugprone-reserved-identifier,readability-identifier-naming)
extern "C" int __wrap_snprintf(char* out, size_t size, const char* format, ...) {
  va_list arguments;
  va_start(arguments, format);
  int length = kvd::mapreduce::Print(out, size, format, arguments);
  va_end(arguments);
  return length;
}

extern "C" int __wrap___snprintf_chk(char* out, size_t size, int, size_t, const char* format, ...) {
  va_list arguments;
  va_start(arguments, format);
  int length = kvd::mapreduce::Print(out, size, format, arguments);
  va_end(arguments);
  return length;
}

// Both choose the pivot where table.sort finds a list badly divided, and time() the seed of hashes.
extern "C" clock_t __wrap_clock() { return 0; }

extern "C" time_t __wrap_time(time_t* at) {
  if (at != nullptr) *at = 0;
  return 0;
}
// NOLINTEND(bugprone-reserved-identifier,readability-identifier-naming)
