// The union of several iterators. Of equal keys, the pair of the last iterator is shown.
#pragma once

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "server/storage/engine/engine.h"

namespace kvd::storage {

class MergedIterator final : public Iterator {
 public:
  explicit MergedIterator(std::vector<std::unique_ptr<Iterator>> sources)
      : sources_(std::move(sources)) {}

  bool Valid() const override { return current_ != nullptr; }
  void Seek(std::string_view key) override;
  void SeekForPrev(std::string_view key) override { SeekBack(std::string(key), true); }
  void Next() override;
  void Prev() override { SeekBack(std::string(key()), false); }
  std::string_view key() const override { return current_->key(); }
  std::string_view value() const override { return current_->value(); }
  absl::Status status() const override { return status_; }

 private:
  // Requires: each source is at its first pair that has not been passed.
  void SelectLowest();
  void SeekBack(const std::string& key, bool inclusive);

  const std::vector<std::unique_ptr<Iterator>> sources_;
  Iterator* current_ = nullptr;
  absl::Status status_;
};

}  // namespace kvd::storage
