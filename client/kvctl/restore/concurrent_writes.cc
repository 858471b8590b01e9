#include "client/kvctl/restore/concurrent_writes.h"

#include "absl/strings/str_cat.h"
#include "client/kvctl/backup/backup_target.h"
#include "client/kvctl/text/format.h"
#include "client/tools/atomic/atomic_change.h"
#include "client/tools/backup/source.h"
#include "proto/foundation/base/limits.h"
#include "proto/types/own_keys.h"

namespace kvd::kvctl {

void WarnOfConcurrentWrites(client::AnyStore* stores, const KeyRange& range, uint64_t committed,
                            bool leases_first) {
  backup::Manifest before;
  before.set_timestamp(committed - 1);
  std::string found;
  auto find = [&](const backup::Rows& page, const std::optional<std::string>&) {
    for (const backup::Row& row : page.rows()) {
      if (leases_first && row.version().leased()) continue;
      found = row.key();
      return absl::AlreadyExistsError("");
    }
    return absl::OkStatus();
  };
  for (const KeyRange& part : backup::BulkPartsOf(range)) {
    const KeyRange keys{part.start, ClientsEnd(part.end)};
    if (!absl::IsAlreadyExists(backup::FetchKeys(stores, before, keys, find, kScanPageBytesMin)))
      continue;
    return PrintBackupNote(absl::StrCat(
        "warning: other clients wrote keys into the range during the restore, such as ",
        Escape(found),
        "; the restore has overwritten any that are also in the backup. kvctl scan --at ",
        committed - 1, " shows their previous values"));
  }
}

}  // namespace kvd::kvctl
