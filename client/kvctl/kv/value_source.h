// A value that is an argument, the content of a file, or standard input.
#pragma once

#include <string>

#include "client/kvctl/common/context.h"
#include "client/kvctl/common/input_files.h"

namespace kvd::kvctl {

class ValueSource {
 public:
  void AddTo(CLI::App* command) {
    value_ = command->add_option("value", argument_,
                                 "The value; read from standard input if it is - or omitted");
    file_ = command->add_option("--file", path_, "Read the value from this file")->excludes(value_);
  }

  std::string Read(const Context& context) const {
    if (file_->count() > 0) return ReadFile(path_, "--file " + path_);
    bool from_input =
        value_->count() == 0 || (argument_ == "-" && !context.literal.contains(value_));
    return from_input ? ReadStandardInput(context) : OrFail(context.Bytes(argument_));
  }

 private:
  std::string argument_;
  std::string path_;
  CLI::Option* value_ = nullptr;
  CLI::Option* file_ = nullptr;
};

}  // namespace kvd::kvctl
