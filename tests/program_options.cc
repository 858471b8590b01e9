#include "tests/program_options.h"

#include <CLI/CLI.hpp>
#include <cstdlib>

namespace kvd {

struct ProgramOptions::Parser : CLI::App {
  using CLI::App::App;

  void Add(const char* name, bool* flag, const char* help) { add_flag(name, *flag, help); }
  void Add(const char* name, std::vector<std::string>* list, const char* help) {
    add_option(name, *list, help)->delimiter(',');
  }
  template <class Value>
  void Add(const char* name, Value* value, const char* help) {
    add_option(name, *value, help)->capture_default_str();
  }
};

ProgramOptions::ProgramOptions(const char* program, const char* description)
    : parser_(std::make_unique<Parser>(description, program)) {}

ProgramOptions::~ProgramOptions() = default;

void ProgramOptions::Add(const char* name, Variable variable, const char* help) {
  std::visit([&](auto* destination) { parser_->Add(name, destination, help); }, variable);
}

void ProgramOptions::Add(const char* name, Variable variable, const char* help, double min,
                         double max) {
  Add(name, variable, help);
  parser_->get_option(name)->check(
      std::holds_alternative<double*>(variable)
          ? CLI::Range(min, max)
          : CLI::Range(static_cast<int64_t>(min), static_cast<int64_t>(max)));
}

void ProgramOptions::Parse(int argc, char** argv) {
  try {
    parser_->parse(argc, argv);
  } catch (const CLI::ParseError& error) {
    std::exit(parser_->exit(error) == 0 ? 0 : 2);
  }
}

}  // namespace kvd
