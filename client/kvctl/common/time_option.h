// Options that take a point in time, in any form of text/time_argument.h.
#pragma once

#include <CLI/CLI.hpp>
#include <functional>
#include <optional>
#include <string>

#include "client/kvctl/text/time_argument.h"
#include "proto/types/history_error.h"

namespace kvd::kvctl {

enum class SmallNumbers { kRefused, kAccepted };  // see TimeContext::small_numbers

// Calls `set` while the command line is parsed. Durations and times of day refer to this machine's
// clock and time zone. `name` may have aliases after commas; errors use the first name.
CLI::Option* AddTimeOption(CLI::App* command, const std::string& name,
                           const std::string& description, SmallNumbers small_numbers,
                           std::function<void(const TimeArgument&)> set);
// Stores the timestamp in `*target`, which outlives the command.
CLI::Option* AddTimeOption(CLI::App* command, const std::string& name,
                           const std::string& description, SmallNumbers small_numbers,
                           uint64_t* target);
CLI::Option* AddTimeOption(CLI::App* command, const std::string& name,
                           const std::string& description, SmallNumbers small_numbers,
                           TimeArgument* target);

// Returns `read(start)`, a StatusOr, for the changes since a time. A duration is no position in an
// earlier cluster's history: if it exceeds this cluster's age, the read starts at the creation.
template <class Read>
auto ReadSince(const TimeArgument& since, const Read& read) {
  auto result = read(since.timestamp.value());
  std::optional<Timestamp> created = CreationNamedBy(result.status());
  if (since.relative && created) result = read(created->value());
  return result;
}

}  // namespace kvd::kvctl
