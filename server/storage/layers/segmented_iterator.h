// Iterates over adjacent segments of the key space, each with an iterator of its own.
#pragma once

#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "server/storage/engine/engine.h"

namespace kvd::storage {

class SegmentedIterator final : public Iterator {
 public:
  using Open = std::function<std::unique_ptr<Iterator>(const IterateOptions&)>;

  // Opens the first segment at once, and the others when it reaches them. Requires: there is a
  // segment, and each begins where the previous one ends.
  SegmentedIterator(std::vector<IterateOptions> segments, Open open);

  bool Valid() const override { return it_->Valid(); }
  void Seek(std::string_view key) override;
  void SeekForPrev(std::string_view key) override;
  void Next() override;
  void Prev() override;
  std::string_view key() const override { return it_->key(); }
  std::string_view value() const override { return it_->value(); }
  absl::Status status() const override { return it_->status(); }

 private:
  size_t SegmentOf(std::string_view key) const;
  void Enter(size_t segment);
  void SkipForward();
  void SkipBackward();

  const std::vector<IterateOptions> segments_;
  const Open open_;
  size_t segment_ = 0;
  std::unique_ptr<Iterator> it_;
};

}  // namespace kvd::storage
