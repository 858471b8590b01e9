// The format of the configuration file.
#pragma once

#include <CLI/CLI.hpp>
#include <sstream>
#include <string>
#include <vector>

namespace kvd::server {

// CLI11 takes a # for the beginning of a comment, in quotes too.
class TomlFile : public CLI::ConfigTOML {
 public:
  TomlFile() {
    // No line has one: comments are gone by then.
    comment('\n');
  }

  std::vector<CLI::ConfigItem> from_config(std::istream& input) const override {
    std::stringstream plain;
    for (std::string line; std::getline(input, line);) plain << WithoutComment(line) << "\n";
    return CLI::ConfigTOML::from_config(plain);
  }

 private:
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
