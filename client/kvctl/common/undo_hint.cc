#include "client/kvctl/common/undo_hint.h"

#include <algorithm>
#include <string>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/time/time.h"

namespace kvd::kvctl {
namespace {

// Whether the key survives a terminal and a shell, and is not taken for an option or for a list.
bool IsTypable(const std::string& key) {
  return !key.starts_with('-') && !key.starts_with('[') &&
         std::all_of(key.begin(), key.end(), absl::ascii_isprint);
}

std::vector<std::string> UndoWords(const Context& context, const KeyRange& range) {
  if (range == KeyRange()) return {"undo", "--all"};
  bool is_prefix = !range.start.empty() && range.end == PrefixEnd(range.start);
  bool hex = (context.in_shell && context.hex) || !IsTypable(range.start) ||
             (!is_prefix && !IsTypable(range.end));
  auto word = [hex](const std::string& key) { return hex ? absl::BytesToHexString(key) : key; };
  std::vector<std::string> words = {"undo", word(range.start)};
  if (!is_prefix) words = {"undo", "--range", word(range.start), word(range.end)};
  if (hex) words.insert(words.begin(), "--hex");
  return words;
}

}  // namespace

void PrintUndoHint(const Context& context, const KeyRange& range, uint64_t committed,
                   std::chrono::seconds window, bool single_change) {
  if (committed == 0) return;
  std::vector<std::string> words = UndoWords(context, range);
  words.insert(words.end(), {"--to", std::to_string(committed - 1)});
  if (single_change) words.insert(words.end(), {"--until", std::to_string(committed)});
  std::cout.flush();
  std::cerr << "to undo this (" << (single_change ? "" : "and later writes in its range; ")
            << (window.count() == 0 ? "while the history is retained"
                                    : "within " + absl::FormatDuration(absl::FromChrono(window)) +
                                          ", unless disk space runs low")
            << "): " << context.Command(std::move(words)) << "\n";
}

}  // namespace kvd::kvctl
