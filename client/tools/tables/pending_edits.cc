#include "client/tools/tables/pending_edits.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/tools/types/cell_rules.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::tables {
namespace {

std::optional<TableDescriptor> WithoutTypes(std::optional<TableDescriptor> descriptor) {
  if (descriptor) descriptor->types.clear();
  return descriptor;
}

absl::Status CheckNoConflict(const std::string& prefix, const PendingEdits::Edit& edit,
                             const std::optional<TableDescriptor>& now) {
  if (now == edit.before || now == edit.after) return absl::OkStatus();
  // The marks of other operations matter only if this one would overwrite them.
  if (edit.before == edit.after && now && edit.after && now->layout == edit.after->layout)
    return absl::OkStatus();
  return absl::AbortedError(
      absl::StrCat("another writer has changed the table ", Printable(prefix), " meanwhile"));
}

}  // namespace

absl::Status PendingEdits::Update(const std::string& prefix, const DescriptorChange& change) {
  if (!descriptors_.contains(prefix)) {
    auto stored = ReadDescriptor(client_, prefix);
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

absl::Status PendingEdits::DeriveTypes(const std::string& prefix, TypesRule rule) {
  rules_[prefix] = std::move(rule);
  return Update(prefix, [](auto now) { return now; });
}

absl::StatusOr<PendingEdits::Edit> PendingEdits::Resolve(const std::string& prefix) const {
  Edit intended = intended_.at(prefix);
  auto now = ReadDescriptor(client_, prefix);
  if (!now.ok()) return now.status();
  // Of two imports that create a table, the first one to commit sets its key.
  if (*now && intended.after && (!intended.before || intended.before->rules != (*now)->rules) &&
      intended.before != intended.after && ConvertAlike(intended.after->rules, (*now)->rules))
    intended.after->rules = (*now)->rules;
  absl::Status compatible = CheckNoConflict(prefix, intended, WithoutTypes(*now));
  if (!compatible.ok()) return compatible;
  Edit edit{*now, intended.before == intended.after ? *now : intended.after};
  if (!edit.after) return edit;
  auto types = rules_.at(prefix)(*now);
  if (!types.ok()) return types.status();
  edit.after->types = *std::move(types);
  return edit;
}

absl::Status PendingEdits::ResolveTypes() {
  has_stale_types_ = false;
  for (const auto& [prefix, rule] : rules_) {
    Edit& edit = descriptors_.at(prefix);
    intended_.insert({prefix, {WithoutTypes(edit.before), WithoutTypes(edit.after)}});
    auto resolved = Resolve(prefix);
    if (!resolved.ok()) return resolved.status();
    edit = *std::move(resolved);
  }
  return absl::OkStatus();
}

absl::Status PendingEdits::Verify() {
  std::optional<std::string> stale;
  for (const auto& [prefix, edit] : descriptors_) {
    if (intended_.contains(prefix)) {
      auto needed = Resolve(prefix);
      if (!needed.ok()) return needed.status();
      // What the commit leaves behind: the edit's descriptor if it writes one, or the stored one.
      if (needed->after != (edit.before == edit.after ? needed->before : edit.after))
        stale = prefix;
      continue;
    }
    auto now = ReadDescriptor(client_, prefix);
    absl::Status status = now.ok() ? CheckNoConflict(prefix, edit, *now) : now.status();
    if (!status.ok()) return status;
  }
  if (absl::Status empty = VerifyEmpty(); !empty.ok() || !stale) return empty;
  has_stale_types_ = true;
  return absl::AbortedError(
      absl::StrCat("other writers keep changing the column types of ", Printable(*stale)));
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
