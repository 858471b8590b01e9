#include "client/kvctl/text/cluster/health_text.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "client/kvctl/text/cluster/controller_text.h"
#include "client/kvctl/text/format.h"
#include "proto/types/timestamp_text.h"

namespace kvd::kvctl {
namespace {

using Trouble = v1::ListTroublesResponse::Trouble;

// A newer store may have severities that are not known here.
std::string SeverityName(const Trouble& trouble) {
  std::string name = Trouble::Severity_Name(trouble.severity());
  return name.empty() ? absl::StrCat("SEVERITY ", static_cast<int>(trouble.severity())) : name;
}

std::string Count(int64_t n, const char* name) {
  return absl::StrCat(n, " ", name, n == 1 ? "" : "s");
}

std::string AgeLine(const char* label, const v1::ListTroublesResponse::Age& age) {
  return absl::StrCat(
      label, ": ", age.seconds() == 0 ? "0s" : absl::FormatDuration(absl::Seconds(age.seconds())),
      " old (", Escape(age.name()), ")\n");
}

std::string AgeJson(const char* field, const v1::ListTroublesResponse::Age& age) {
  return absl::StrCat(", \"", field, "\": {\"name\": ", JsonText(age.name()),
                      ", \"seconds\": ", age.seconds(), ", ",
                      JsonNumber("timestamp", age.timestamp()), "}");
}

}  // namespace

bool IsHealthy(const v1::ListTroublesResponse& told) {
  return std::all_of(told.troubles().begin(), told.troubles().end(),
                     [](const Trouble& t) { return t.severity() < Trouble::WARNING; });
}

std::string HealthText(const v1::ListTroublesResponse& told,
                       const v1::ListSchedulesResponse& schedules) {
  auto notices = std::count_if(told.troubles().begin(), told.troubles().end(),
                               [](const Trouble& t) { return t.severity() < Trouble::WARNING; });
  int64_t troubles = told.troubles_size() - notices;
  std::string out = troubles == 0 ? "healthy" : Count(troubles, "health problem");
  if (notices > 0) absl::StrAppend(&out, ", ", Count(notices, "notice"));
  out += "\n";
  if (!told.whole() && troubles == 0)
    out += "incomplete: the controller's leader is newly elected, or runs an older version\n";
  if (told.has_last_backup()) out += AgeLine("last successful backup", told.last_backup());
  if (uint64_t newest = told.last_backup().timestamp(); newest != 0)
    out += "newest restorable time: " + TimeText(Timestamp(newest)) + "\n";
  for (const v1::BackupScheduleStatus& status : schedules.schedules()) {
    const v1::RestorableWindow& window = status.window();
    if (window.oldest() == 0 || status.schedule().every_s() == 0) continue;
    absl::StrAppend(
        &out, "oldest restorable time: ", TimeText(Timestamp(window.oldest())), " (",
        Escape(status.schedule().target()),
        window.intervals_size() > 1 ? ", " + Count(window.intervals_size() - 1, "gap") : "", ")\n");
  }
  if (told.has_last_verification()) {
    out += AgeLine(told.verification_error().empty() ? "last verification, passed"
                                                     : "last verification, failed",
                   told.last_verification());
  }
  if (told.has_oldest_pin()) out += AgeLine("oldest pin", told.oldest_pin());
  for (const Trouble& t : told.troubles()) {
    absl::StrAppend(&out, "\n", SeverityName(t), " ", Escape(t.name()), ": ", Escape(t.what()),
                    "\n  ", Escape(t.meaning()), "\n");
    if (!t.command().empty()) absl::StrAppend(&out, "  > ", Escape(t.command()), "\n");
  }
  return out;
}

std::string HealthJson(const v1::ListTroublesResponse& told) {
  std::string troubles;
  for (const Trouble& t : told.troubles())
    absl::StrAppend(&troubles, troubles.empty() ? "" : ", ", ToJson(t));
  return absl::StrCat(
      "{\"healthy\": ", IsHealthy(told) ? "true" : "false",
      ", \"whole\": ", told.whole() ? "true" : "false", ", \"troubles\": [", troubles, "]",
      told.has_last_backup() ? AgeJson("last_backup", told.last_backup()) : "",
      told.has_last_verification()
          ? absl::StrCat(AgeJson("last_verification", told.last_verification()),
                         ", \"verification_error\": ", JsonText(told.verification_error()))
          : "",
      told.has_oldest_pin() ? AgeJson("oldest_pin", told.oldest_pin()) : "", "}\n");
}

bool AllUp(const StoreAnswers& answers) {
  auto is_well = [](const v1::GroupStatus& g) { return !g.rebuilding() && g.damage().empty(); };
  return std::all_of(answers.begin(), answers.end(), [&](const auto& item) {
    const auto& answer = item.second;
    return answer.ok() && std::all_of(answer->groups().begin(), answer->groups().end(), is_well);
  });
}

std::string ConditionText(const v1::ListStoresResponse::Store& store) {
  // A store of an older version tells none.
  if (!store.condition().empty()) return Escape(store.condition());
  return StateName(store.store().state()) + (store.slow().empty() ? "" : ", slow");
}

std::string SizeText(const v1::ListGroupsResponse::Group& group) {
  std::string size = HumanBytes(group.bytes());
  return group.leader_store_id() == 0 && group.bytes() != 0 ? size + " (old)" : size;
}

std::string ConditionText(const v1::ListGroupsResponse::Group& group) {
  return Escape(group.condition().empty() ? group.state() : group.condition());
}

}  // namespace kvd::kvctl
