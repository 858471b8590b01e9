// The format of the configuration file.
#pragma once

#include <CLI/CLI.hpp>
#include <sstream>
#include <string>
#include <vector>

#include "absl/strings/ascii.h"

namespace kvd::server {

// CLI11 takes a # for the beginning of a comment, in quotes too. It also refuses empty arrays, and
// arrays whose first element is on a new line.
class TomlFile : public CLI::ConfigTOML {
 public:
  TomlFile() {
    // No line has one: comments are gone by then.
    comment('\n');
  }

  std::vector<CLI::ConfigItem> from_config(std::istream& input) const override {
    std::stringstream plain;
    for (std::string line; std::getline(input, line);) {
      line = WithoutComment(line);
      for (std::string next; ValueOf(line) == "[" && std::getline(input, next);)
        line += WithoutComment(next);
      if (ValueOf(line) != "[]") plain << line << "\n";
    }
    return CLI::ConfigTOML::from_config(plain);
  }

 private:
  // The text after the first equals sign, without white space.
  static std::string ValueOf(const std::string& line) {
    size_t equals = line.find('=');
    std::string value = equals == std::string::npos ? "" : line.substr(equals + 1);
    std::erase_if(value, absl::ascii_isspace);
    return value;
  }

  static std::string WithoutComment(const std::string& line) {
    char quote = 0;
    for (size_t i = 0; i < line.size(); ++i) {
      char c = line[i];
      if (quote == 0 && c == '#') return line.substr(0, i);
      if (quote == '"' && c == '\\') {
        ++i;  // what it escapes
      } else if (quote == 0 && (c == '"' || c == '\'')) {
        quote = c;
      } else if (c == quote) {
        quote = 0;
      }
    }
    // An apostrophe in a value without quotes opens none.
    return quote == 0 ? line : line.substr(0, line.find('#'));
  }
};

}  // namespace kvd::server
