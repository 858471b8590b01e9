// Loaded into a store before all else: a search for the word "crash-here" that finds it ends the
// process, as a defect in a library would. The function grep searches with memmem.
#include <algorithm>
#include <cstdlib>
#include <string_view>

// The C library's name.
// NOLINTNEXTLINE(readability-identifier-naming)
extern "C" void* memmem(const void* text, size_t text_bytes, const void* word,
                        size_t word_bytes) noexcept {
  std::string_view in(static_cast<const char*>(text), text_bytes);
  std::string_view wanted(static_cast<const char*>(word), word_bytes);
  size_t at = in.find(wanted);
  if (at == in.npos) return nullptr;
  if (wanted == "crash-here") abort();
  return const_cast<char*>(in.data() + at);
}
