#include "client/tools/history/undo_tables.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "client/tools/tables/descriptors.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::history {
namespace {

absl::StatusOr<bool> HasChanges(HistoryReader* reader, const KeyRange& range, uint64_t after,
                                uint64_t until, const RevertedWrites& ignored = {}) {
  if (until <= after) return false;
  bool found = false;
  absl::Status status = reader->Settle(range, until);
  if (!status.ok()) return status;
  status = reader->Changes(range, after, until, /*previous=*/false, [&](v1::WatchEvent& event) {
    if (ignored.Contains(event.key(), event.version().version())) return absl::OkStatus();
    found = true;
    return absl::CancelledError();
  });
  if (!found && !status.ok()) return status;
  return found;
}

// Whether a type was declared or inferred does not affect the rows.
bool DescribeSameRows(const TableDescriptor& a, const TableDescriptor& b) {
  auto same = [](const ColumnType& x, const ColumnType& y) {
    return x.name == y.name && x.type == y.type;
  };
  return a.layout == b.layout && a.pending == b.pending &&
         std::ranges::equal(a.types, b.types, same);
}

}  // namespace

absl::StatusOr<bool> KeepsDescriptor(Client* client, HistoryReader* reader,
                                     const UndoOptions& options, const RevertedWrites& reverted,
                                     const std::string& table, uint64_t now) {
  KeyRange rows = PrefixRange(table).Intersection(options.range);
  auto then = tables::ReadCatalog(client, rows, options.until);
  if (!then.ok()) return then.status();
  auto present = tables::ReadDescriptor(client, table);
  if (!present.ok()) return present.status();
  bool redefined = then->contains(table) ? *present != then->at(table) : present->has_value();
  absl::StatusOr<bool> used_later =
      redefined ? true : HasChanges(reader, rows, options.until, now, reverted);
  if (!used_later.ok() || !*used_later) return used_later;
  absl::StatusOr<bool> restores_rows = HasChanges(reader, rows, options.to, options.until);
  if (restores_rows.ok() && *restores_rows)
    restores_rows = tables::HasKeys(client, rows, options.to);
  if (!restores_rows.ok()) return restores_rows;
  if (!*restores_rows) return true;
  auto earlier = tables::ReadCatalog(client, rows, options.to);
  if (!earlier.ok()) return earlier.status();
  if (earlier->contains(table) && *present && DescribeSameRows(earlier->at(table), **present))
    return redefined;
  return absl::FailedPreconditionError(absl::StrCat(
      "the table ", Printable(table),
      " had other columns or types at --to, and was changed after --until; "
      "nothing was changed. Without --until, the undo reverts all later writes in its range too"));
}

}  // namespace kvd::history
