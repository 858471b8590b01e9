#include "client/kvctl/restore/restore_summary.h"

#include <optional>
#include <string>

#include "absl/strings/str_cat.h"
#include "client/kvctl/common/undo_hint.h"
#include "client/kvctl/text/format.h"
#include "client/kvctl/transfer/restore_checks.h"

namespace kvd::kvctl {
namespace {

std::string ChangesText(const backup::RestoreChanges& changes) {
  return absl::StrCat(changes.written, " written, ", changes.deleted, " deleted, ",
                      changes.unchanged, " unchanged");
}

// A further member of an object, or nothing.
std::string ChangesJson(const std::optional<backup::RestoreChanges>& changes) {
  if (!changes) return "";
  return absl::StrCat(", \"changes\": {\"written\": ", changes->written,
                      ", \"deleted\": ", changes->deleted, ", \"unchanged\": ", changes->unchanged,
                      "}");
}

}  // namespace

void ShowRestoreSummary(const Context& context, const RestoreSummary& summary) {
  const backup::RestoreResult& result = summary.result;
  bool nothing = summary.contents.keys == 0 && !summary.records && summary.range != KeyRange() &&
                 (!result.changes || result.changes->deleted == 0);
  if (context.json()) {
    std::cout << "{" << JsonNumber("timestamp", summary.at) << ", \"rows\": " << summary.versions
              << ", \"expired\": " << result.ended << ChangesJson(result.changes) << "}\n";
  } else if (nothing) {
    std::cout << "nothing to restore\n";
  } else {
    std::cout << "restored " << (summary.records ? "keys, users and settings" : "keys") << " as of "
              << backup::TimeOf(summary.at) << " from " << summary.versions
              << " versions; omitted as expired: " << result.ended << std::endl;
    if (result.changes) std::cerr << "keys: " << ChangesText(*result.changes) << "\n";
  }
  bool changed = result.changes ? result.changes->written + result.changes->deleted != 0
                                : summary.versions != 0;
  if (result.committed.timestamp != 0 && (changed || result.committed.rows != 0))
    PrintUndoHint(context, summary.range, result.committed.timestamp, result.committed.undo_window,
                  /*single_change=*/false);
}

void ShowRestoreDryRun(Context& context, const RestoreSummary& summary) {
  const backup::Contents& contents = summary.contents;
  const std::optional<backup::RestoreChanges>& changes = summary.result.changes;
  uint64_t live = OrFail(CountKeysIn(OrFail(context.client()), summary.range));
  if (context.json()) {
    std::cout << "{" << JsonNumber("timestamp", summary.at) << ", \"dry_run\": true"
              << ", \"keys\": " << contents.keys << ", \"bytes\": " << contents.bytes
              << (contents.estimated ? ", \"estimated\": true" : "") << ", \"deleted\": " << live
              << ", \"users_and_settings\": " << (summary.records ? "true" : "false")
              << ChangesJson(changes) << "}\n";
    return;
  }
  if (changes) {
    std::cout << "would restore keys (" << ChangesText(*changes) << ")";
  } else {
    std::cout << "would replace " << live << " keys with "
              << (contents.estimated ? "about " : "up to ") << contents.keys << " keys ("
              << HumanBytes(contents.bytes) << ")";
  }
  std::cout << (summary.records ? ", users and settings" : "") << " as of "
            << backup::TimeOf(summary.at) << "; nothing was changed\n";
}

}  // namespace kvd::kvctl
