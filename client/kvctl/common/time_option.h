// Options that take a point in time, in any form of text/time_argument.h.
#pragma once

#include <CLI/CLI.hpp>
#include <functional>
#include <string>

#include "client/kvctl/text/time_argument.h"

namespace kvd::kvctl {

enum class SmallNumbers { kRefused, kAccepted };  // see TimeContext::small_numbers

// Calls `set` while the command line is parsed. Durations and times of day refer to this machine's
// clock and time zone.
CLI::Option* AddTimeOption(CLI::App* command, const std::string& name,
                           const std::string& description, SmallNumbers small_numbers,
                           std::function<void(const TimeArgument&)> set);
// Stores the timestamp in `*target`, which outlives the command.
CLI::Option* AddTimeOption(CLI::App* command, const std::string& name,
                           const std::string& description, SmallNumbers small_numbers,
                           uint64_t* target);

}  // namespace kvd::kvctl
