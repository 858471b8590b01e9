#include "client/kvctl/common/time_option.h"

#include <ctime>
#include <utility>

#include "absl/time/clock.h"
#include "client/kvctl/common/context.h"

namespace kvd::kvctl {
namespace {

// Abseil falls back to UTC if TZ holds a POSIX rule, such as CET-1, instead of a zone's name.
absl::TimeZone LocalZone() {
  std::time_t now = std::time(nullptr);
  std::tm local = {};
  absl::TimeZone zone = absl::LocalTimeZone();
  if (localtime_r(&now, &local) == nullptr) return zone;
  bool agrees = zone.At(absl::FromTimeT(now)).offset == local.tm_gmtoff;
  return agrees ? zone : absl::FixedTimeZone(static_cast<int>(local.tm_gmtoff));
}

}  // namespace

CLI::Option* AddTimeOption(CLI::App* command, const std::string& name,
                           const std::string& description, SmallNumbers small_numbers,
                           std::function<void(const TimeArgument&)> set) {
  auto parse = [first = name.substr(0, name.find(',')), small_numbers,
                set = std::move(set)](const std::string& text) {
    TimeContext context{absl::Now(), LocalZone(), small_numbers == SmallNumbers::kAccepted};
    TimeArgument time = OrFail(ParseTimeArgument(first, text, context));
    context.small_numbers = false;
    absl::Status strict = ParseTimeArgument(first, text, context).status();
    if (!strict.ok() && time.timestamp.value() > 1)
      std::cerr << "kvctl: warning: " << strict.message() << "\n";
    set(time);
  };
  return command->add_option_function<std::string>(name, parse, description)->type_name("TIME");
}

CLI::Option* AddTimeOption(CLI::App* command, const std::string& name,
                           const std::string& description, SmallNumbers small_numbers,
                           uint64_t* target) {
  return AddTimeOption(command, name, description, small_numbers,
                       [target](const TimeArgument& time) { *target = time.timestamp.value(); });
}

CLI::Option* AddTimeOption(CLI::App* command, const std::string& name,
                           const std::string& description, SmallNumbers small_numbers,
                           TimeArgument* target) {
  return AddTimeOption(command, name, description, small_numbers,
                       [target](const TimeArgument& time) { *target = time; });
}

}  // namespace kvd::kvctl
