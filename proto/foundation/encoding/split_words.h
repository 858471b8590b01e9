// The words of a command line.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace kvd {

// Words as a shell would split them: quotes of both kinds, backslash. False if a quote stays open.
// `strict`: also false for a shell's operator, and "\t" keeps its backslash as POSIX says.
inline bool SplitWords(std::string_view line, std::vector<std::string>* words,
                       bool strict = false) {
  std::string word;
  bool in_word = false;
  char quote = 0;
  for (size_t i = 0; i < line.size(); ++i) {
    char c = line[i];
    if (quote != 0 && c == quote) {
      quote = 0;
    } else if (quote == 0 && (c == '"' || c == '\'')) {
      quote = c;
      in_word = true;
    } else if (c == '\\' && quote != '\'' && i + 1 < line.size()) {
      if (strict && quote != 0 && line.find_first_of("$`\"\\", i + 1) != i + 1) word += c;
      word += line[++i];
      in_word = true;
    } else if (strict && quote == 0 && std::string_view("|&;<>").find(c) != line.npos) {
      return false;
    } else if (quote == 0 && (c == ' ' || c == '\t')) {
      if (in_word) words->push_back(word);
      word.clear();
      in_word = false;
    } else {
      word += c;
      in_word = true;
    }
  }
  if (in_word) words->push_back(word);
  return quote == 0;
}

}  // namespace kvd
