// Time zones, from the system's IANA database.
#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <map>

#include "absl/strings/str_cat.h"
#include "absl/time/civil_time.h"
#include "mapreduce/sql/values/datetime.h"
#include "mapreduce/sql/values/scanner.h"
#include "mapreduce/sql/values/text_form.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::sql {
namespace {

struct ZoneAbbreviation {
  std::string_view name;
  int hours = 0;
};

// CET, EET, MET and WET are also IANA zones with daylight saving time. PostgreSQL prefers these.
constexpr ZoneAbbreviation kZoneAbbreviations[] = {
    {"utc", 0},  {"z", 0},    {"gmt", 0},  {"wet", 0},  {"bst", 1},  {"cet", 1},  {"met", 1},
    {"cest", 2}, {"eet", 2},  {"eest", 3}, {"jst", 9},  {"edt", -4}, {"est", -5}, {"cdt", -5},
    {"cst", -6}, {"mdt", -6}, {"mst", -7}, {"pdt", -7}, {"pst", -8}, {"hst", -10}};

// Maps names in lower case to the names of the database. Abseil must see no other name: it opens
// any path, and remembers every name for which it has failed.
std::map<std::string, std::string> ListTimeZones() {
  const char* configured = std::getenv("TZDIR");
  std::filesystem::path root =
      configured != nullptr && *configured != '\0' ? configured : "/usr/share/zoneinfo";
  std::map<std::string, std::string> names;
  std::error_code error;
  for (std::filesystem::recursive_directory_iterator entry(root, error), end;
       !error && entry != end; entry.increment(error)) {
    std::string name = entry->path().lexically_relative(root).string();
    std::error_code ignored;
    // Names in lower case, such as localtime and right/, are not zones.
    if (name[0] < 'A' || name[0] > 'Z') {
      entry.disable_recursion_pending();
    } else if (entry->is_regular_file(ignored)) {
      names.emplace(AsciiLowered(name), name);
    }
  }
  return names;
}

}  // namespace

std::optional<absl::TimeZone> FindTimeZone(std::string_view name) {
  std::string lowered = AsciiLowered(name);
  if (lowered == "utc") return absl::UTCTimeZone();
  static const auto& names = *new std::map<std::string, std::string>(ListTimeZones());
  auto found = names.find(lowered);
  absl::TimeZone zone;
  if (found == names.end() || !absl::LoadTimeZone(found->second, &zone)) return std::nullopt;
  return zone;
}

std::optional<absl::TimeZone> ResolveTimeZone(std::string_view name, Context& context) {
  std::string lowered = AsciiLowered(name);
  for (const ZoneAbbreviation& abbreviation : kZoneAbbreviations) {
    if (abbreviation.name == lowered) return absl::FixedTimeZone(abbreviation.hours * 3600);
  }
  std::optional<absl::TimeZone> zone = FindTimeZone(name);
  if (zone) NoteZone(*zone, context);
  if (!zone) context.Fail("time zone " + Printable(name) + " not recognized");
  return zone;
}

void NoteZone(const absl::TimeZone& zone, Context& context) {
  std::vector<absl::TimeZone>* used = context.used_zones;
  if (used != nullptr && zone != absl::UTCTimeZone() && std::ranges::count(*used, zone) == 0)
    used->push_back(zone);
}

std::string ZoneRules(const absl::TimeZone& zone) {
  const absl::Time end = absl::FromCivil(absl::CivilYear(2100), absl::UTCTimeZone());
  absl::Time time = absl::FromCivil(absl::CivilYear(1800), absl::UTCTimeZone());
  auto hash = static_cast<uint32_t>(zone.At(time).offset);
  for (absl::TimeZone::CivilTransition next; time < end && zone.NextTransition(time, &next);) {
    time = std::max(zone.At(next.to).trans, time + absl::Seconds(1));
    if (next.from == next.to) continue;
    for (int64_t number : {absl::ToUnixSeconds(time), next.to - next.from})
      hash = hash * 1'000'003 + static_cast<uint32_t>(number);
  }
  return absl::StrCat(zone.name(), " ", absl::Hex(hash, absl::kZeroPad8));
}

int64_t ToLocal(int64_t instant, const absl::TimeZone& zone) {
  if (zone == absl::UTCTimeZone()) return instant;
  return instant + zone.At(absl::FromUnixMicros(instant)).offset * kMicrosPerSecond;
}

int64_t ToInstant(int64_t local, const absl::TimeZone& zone) {
  if (zone == absl::UTCTimeZone()) return local;
  CivilDate date = ToCivil(DayOf(local));
  int64_t seconds = TimeOfDay(local) / kMicrosPerSecond;
  absl::TimeZone::TimeInfo info = zone.At(absl::CivilSecond(
      date.year, date.month, date.day, seconds / 3600, seconds / 60 % 60, seconds % 60));
  absl::Time time = info.kind == absl::TimeZone::TimeInfo::REPEATED ? info.post : info.pre;
  return absl::ToUnixMicros(time) + FloorModulo(local, kMicrosPerSecond);
}

}  // namespace kvd::sql
