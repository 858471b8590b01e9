#include "client/tools/tables/pending_edits.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "proto/util/bytes.h"

namespace kvd::tables {

absl::StatusOr<std::optional<TableDescriptor>> PendingEdits::Read(const std::string& prefix) const {
  auto stored = client_->Get(DescriptorKey(prefix));
  if (!stored.ok()) {
    return absl::Status(stored.status().code(),
                        absl::StrCat("the table descriptor ", Printable(DescriptorKey(prefix)),
                                     " cannot be read: ", stored.status().message()));
  }
  if (!*stored) return std::nullopt;
  return DecodeDescriptor((*stored)->bytes);
}

absl::Status PendingEdits::Update(const std::string& prefix, const DescriptorChange& change) {
  if (!descriptors_.contains(prefix)) {
    auto stored = Read(prefix);
    if (!stored.ok()) return stored.status();
    descriptors_[prefix] = {*stored, *stored};
  }
  Edit& edit = descriptors_[prefix];
  edit.after = change(edit.after);
  return absl::OkStatus();
}

void PendingEdits::Replace(const KeyRange& range) {
  for (KeyRange& part : Kept(range)) replaced_.push_back(std::move(part));
}

std::vector<KeyRange> PendingEdits::Kept(const KeyRange& range) const {
  std::vector<KeyRange> kept = {range};
  for (const KeyRange& removed : replaced_) {
    for (const KeyRange& part : std::exchange(kept, {})) {
      for (KeyRange& rest : Without(part, removed)) kept.push_back(std::move(rest));
    }
  }
  return kept;
}

absl::Status PendingEdits::Verify() const {
  for (const auto& [prefix, edit] : descriptors_) {
    auto read = Read(prefix);
    if (!read.ok()) return read.status();
    const std::optional<TableDescriptor>& now = *read;
    if (now == edit.before || now == edit.after) continue;
    // The marks of other operations matter only if this one would overwrite them.
    if (edit.before == edit.after && now && edit.after && now->layout == edit.after->layout)
      continue;
    return absl::AbortedError(
        absl::StrCat("another writer has changed the table ", Printable(prefix), " meanwhile"));
  }
  return VerifyEmpty();
}

absl::Status PendingEdits::VerifyEmpty() const {
  if (empty_.size() > 1) {
    // One read suffices for many files under a new prefix.
    auto any = HasKeys(client_, {std::ranges::min(empty_, {}, &KeyRange::start).start,
                                 std::ranges::max(empty_, {}, &KeyRange::end).end});
    if (any.ok() && !*any) return absl::OkStatus();
  }
  for (const KeyRange& range : empty_) {
    auto has = HasKeys(client_, range);
    if (!has.ok()) return has.status();
    if (!*has) continue;
    return absl::AbortedError(
        absl::StrCat("another writer has stored a file as ", Printable(range.start),
                     " meanwhile: --replace deletes it first, --name keeps both"));
  }
  return absl::OkStatus();
}

}  // namespace kvd::tables
