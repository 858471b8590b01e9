#include "client/kvctl/text/words.h"

namespace kvd::kvctl {

std::string JoinWords(const std::vector<std::string>& words) {
  constexpr std::string_view kPlain =
      "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_./:,=@%+";
  std::string out;
  for (const std::string& word : words) {
    if (!out.empty()) out += ' ';
    bool plain = !word.empty() && word.find_first_not_of(kPlain) == std::string::npos;
    if (plain) {
      out += word;
      continue;
    }
    out += '\'';
    for (char c : word) {
      if (c == '\'') out += "'\\'";
      out += c;
    }
    out += '\'';
  }
  return out;
}

}  // namespace kvd::kvctl
