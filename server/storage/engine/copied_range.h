// The pairs of a range, copied to memory: for who reads all of it on a loop, which must not wait
// for the disk. Unchangeable, so any thread may read it.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/storage/engine/engine.h"

namespace kvd::storage {

class CopiedRange : public View {
 public:
  using Pairs = std::vector<std::pair<std::string, std::string>>;

  // Everything in [begin, end). Not OK if something can't be read.
  static absl::StatusOr<std::unique_ptr<CopiedRange>> Copy(const View& view, std::string_view begin,
                                                           std::string_view end);

  // Outlives its iterators.
  std::unique_ptr<Iterator> NewIterator(const IterateOptions& options) const override;
  absl::StatusOr<std::optional<std::string>> Get(std::string_view key) const override;

 private:
  Pairs pairs_;  // by key
};

}  // namespace kvd::storage
