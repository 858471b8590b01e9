// What a store remembers of a collection that is in use. Lives on the runner's loop.
#pragma once

#include <memory>
#include <string>

#include "proto/collection/definition.h"
#include "server/recipes/collection/index_builder.h"

namespace kvd::served {

class Collection {
 public:
  // Null if the collection has no definition.
  using Definition = std::shared_ptr<const collections::Indexes>;

  Collection(Runner* runner, const std::string& name);

  // The result of Keys::CheckName. The other methods require that it is OK.
  const absl::Status& name_status() const { return name_status_; }
  const collections::Keys& keys() const { return keys_; }
  IndexBuilder& builder() { return builder_; }
  bool idle() const { return builder_.idle(); }

  // The read is validated. Resumes a build or a drop that the definition shows.
  absl::StatusOr<Definition> ReadDefinition(Transaction& t);
  // The same, but NOT_FOUND if there is no definition.
  absl::StatusOr<Definition> ReadExistingDefinition(Transaction& t);
  // The last definition that was read, to predict the keys of an operation; never null.
  const Definition& last_definition() const { return last_definition_; }

  // Reads the definition, the repair mark and these keys in one request, and validates none of
  // them. Returns whether the collection needs a repair.
  absl::StatusOr<bool> Prefetch(Transaction& t, std::vector<std::string> others = {}) const;

 private:
  const collections::Keys keys_;
  const absl::Status name_status_;
  Definition last_definition_ = std::make_shared<collections::Indexes>();
  std::string last_text_ = collections::EncodeDefinition({});
  IndexBuilder builder_;
};

using CollectionPtr = std::shared_ptr<Collection>;

// Whether all stores set the repair mark for a write that bypasses the indexes.
bool MarksBypasses(const Context& context);
// The most keys that one step of a build, a repair or a clearing may validate or write.
size_t StepKeysMax(const Context& context);
// The number of records for a step that uses all indexes. It shrinks with each failed try.
size_t StepRecords(const Context& context, const Transaction& t, size_t indexes);

}  // namespace kvd::served
