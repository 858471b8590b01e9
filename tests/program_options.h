// The command line of a test program. CLI11 takes longer to compile than most of these programs,
// so only the implementation includes it.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <variant>
#include <vector>

namespace kvd {

class ProgramOptions {
 public:
  // The destination of an option. Its initial value is the default. A bool is a flag, and a vector
  // is a comma-separated list.
  using Variable = std::variant<bool*, int*, uint32_t*, uint64_t*, double*, std::string*,
                                std::vector<std::string>*>;

  ProgramOptions(const char* program, const char* description);
  ~ProgramOptions();

  void Add(const char* name, Variable variable, const char* help);
  // Adds a number from `min` to `max`, inclusive.
  void Add(const char* name, Variable variable, const char* help, double min, double max);

  // Sets the variables. Exits with 0 after --help, and with 2 after an invalid argument.
  void Parse(int argc, char** argv);

 private:
  struct Parser;
  const std::unique_ptr<Parser> parser_;
};

}  // namespace kvd
