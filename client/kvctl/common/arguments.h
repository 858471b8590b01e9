// Reads a command line for CLI11, which drops empty arguments, takes a value like -hello for
// options, an empty text for the number 0 and 010 for 8.
//
// An option's value is the argument behind it, unless that is a long option of the command. A key
// or a value may begin with a dash unless it is an option that the command has. Everything behind
// -- is an argument.
#pragma once

#include <CLI/CLI.hpp>
#include <set>
#include <string>
#include <vector>

namespace kvd::kvctl {

struct Arguments {
  std::vector<std::string> rest;         // commands and flags, for CLI11 to parse
  std::set<const CLI::Option*> literal;  // options whose argument stood behind --
  std::vector<std::string> program;      // another one's command line, behind that of a command
  std::vector<std::string> warnings;     // for standard error
};

// The command that `words` name, with the program: "kvctl job run".
std::string CommandOf(CLI::App& app, const std::vector<std::string>& words);

// Gives the options of `app` and of the command that `words` name their values. Throws
// CLI::ParseError, which says what is wrong.
Arguments GiveArguments(CLI::App& app, const std::vector<std::string>& words);

}  // namespace kvd::kvctl
