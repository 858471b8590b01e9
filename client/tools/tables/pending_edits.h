// The descriptor changes and range deletes of an operation that commits as one bulk change. Nothing
// is written here. Used by one thread.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "client/tools/tables/descriptors.h"

namespace kvd::tables {

class PendingEdits {
 public:
  struct Edit {
    std::optional<TableDescriptor> before;  // in the cluster, when it was first read
    std::optional<TableDescriptor> after;
  };

  // `client` outlives it.
  explicit PendingEdits(Client* client) : client_(client) {}

  // As UpdateDescriptor. A change that returns its argument only subjects the descriptor to Verify.
  absl::Status Update(const std::string& prefix, const DescriptorChange& change);
  // All keys of the range that the operation does not write are to be deleted.
  void Replace(const KeyRange& range);
  // The operation adds a file, whose range must still have no keys at the commit.
  void RequireEmpty(KeyRange range) { empty_.push_back(std::move(range)); }
  // The types of the table will be those that `rule` derives from the stored descriptor, so other
  // writers' changes to the types are not conflicts.
  using TypesRule = std::function<absl::StatusOr<std::vector<ColumnType>>(
      const std::optional<TableDescriptor>& stored)>;
  absl::Status DeriveTypes(const std::string& prefix, TypesRule rule);
  // Applies the rules to the present descriptors. Call it after the last edit.
  absl::Status ResolveTypes();

  // ABORTED if another writer has made a change that conflicts with the edits.
  absl::Status Verify();
  // Whether Verify has failed only because ResolveTypes must be repeated.
  bool has_stale_types() const { return has_stale_types_; }

  // The parts of `range` that are not replaced, in key order.
  std::vector<KeyRange> Kept(const KeyRange& range) const;
  // By prefix.
  const std::map<std::string, Edit>& descriptors() const { return descriptors_; }
  // Without overlaps.
  const std::vector<KeyRange>& replaced() const { return replaced_; }

 private:
  absl::Status VerifyEmpty() const;
  absl::StatusOr<Edit> Resolve(const std::string& prefix) const;

  Client* const client_;
  std::map<std::string, Edit> descriptors_;
  std::map<std::string, TypesRule> rules_;
  std::map<std::string, Edit> intended_;  // the edits with a rule, unresolved and without types
  bool has_stale_types_ = false;
  std::vector<KeyRange> replaced_;
  std::vector<KeyRange> empty_;
};

}  // namespace kvd::tables
