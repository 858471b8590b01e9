#include "tests/server/health/alerts.h"

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "server/health/trouble_table.h"

namespace kvd::health {
namespace {

// store-down -> StoreDown
std::string AlertName(std::string_view name) {
  std::string out;
  bool upper = true;
  for (char c : name) {
    if (c != '-') out += upper ? absl::ascii_toupper(static_cast<unsigned char>(c)) : c;
    upper = c == '-';
  }
  return out;
}

std::string AlertExpression(const TroubleInfo& info) {
  if (!info.expression.empty()) return std::string(info.expression);
  std::string labels = "job";
  if (NamesGroup(info.scope)) labels += ", group";
  if (NamesStore(info.scope)) labels += ", store";
  return absl::StrCat("max by (", labels, ") (kvd_trouble{trouble=\"", std::string(info.name),
                      "\"}) > 0");
}

std::string AlertSubject(Scope scope) {
  switch (scope) {
    case Scope::kStore: return "Store {{ $labels.store }}: ";
    case Scope::kGroup: return "Group {{ $labels.group }}: ";
    case Scope::kReplica:
      return "Replica of group {{ $labels.group }} on store {{ $labels.store }}: ";
    default: return "";
  }
}

// Operations and jobs are not labels of an alert: kvctl health names them.
std::string AlertCommand(const TroubleInfo& info) {
  for (std::string_view placeholder : {"{operation}", "{name}"}) {
    if (info.command.find(placeholder) != std::string_view::npos) return "kvctl health";
  }
  return absl::StrReplaceAll(std::string(info.command), {{"{store}", "{{ $labels.store }}"},
                                                         {"{group}", "{{ $labels.group }}"}});
}

}  // namespace

std::string AlertRules() {
  std::string out =
      "# Generated; do not edit. To regenerate: KVD_REWRITE=1 tests/run.sh -R ^health_test\n"
      "groups:\n"
      "  - name: kvd\n"
      "    rules:\n";
  for (const TroubleInfo& info : TroubleTable()) {
    std::string severity = absl::AsciiStrToLower(Trouble::Severity_Name(info.severity));
    absl::StrAppend(&out, "      - alert: ", AlertName(info.name),
                    "\n        expr: ", AlertExpression(info),
                    "\n        for: ", std::string(info.hold),
                    "\n        labels:\n          severity: ", severity,
                    "\n        annotations:\n          summary: \"", AlertSubject(info.scope),
                    std::string(info.meaning), "\"\n          command: \"", AlertCommand(info),
                    "\"\n          runbook: \"runbook.md#",
                    absl::AsciiStrToLower(AlertName(info.name)), "\"\n");
  }
  return out;
}

std::string Runbook() {
  std::string out =
      "# Runbook\n\n"
      "This page has an entry for each alert. `kvctl health` names the affected store or group, "
      "and shows the details.\n\n"
      "<!-- Generated: KVD_REWRITE=1 tests/run.sh -R ^health_test -->\n";
  for (const TroubleInfo& info : TroubleTable()) {
    std::string meaning =
        absl::StrReplaceAll(std::string(info.meaning), {{"{{ $labels.instance }}", "a store"}});
    absl::StrAppend(&out, "\n## ", AlertName(info.name), "\n\n", meaning, "\n\n- Severity: ",
                    absl::AsciiStrToLower(Trouble::Severity_Name(info.severity)), ", after ",
                    std::string(info.hold), "\n- Query: `", AlertExpression(info),
                    "`\n- Next command: `", std::string(info.command), "`\n");
  }
  return out;
}

}  // namespace kvd::health
