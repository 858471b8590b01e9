// A view that counts the versions which its iterators visit.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "server/storage/engine/engine.h"

namespace kvd::storage {

class CountingView : public View {
 public:
  explicit CountingView(const View* view) : view_(view) {}

  std::unique_ptr<Iterator> NewIterator(const IterateOptions& options) const override {
    return std::make_unique<Counting>(view_->NewIterator(options), &steps_);
  }
  absl::StatusOr<std::optional<std::string>> Get(std::string_view key) const override {
    ++steps_;
    return view_->Get(key);
  }
  // Seeks, steps and point reads since the last call.
  uint64_t TakeSteps() { return std::exchange(steps_, 0); }

 private:
  class Counting : public Iterator {
   public:
    Counting(std::unique_ptr<Iterator> it, uint64_t* steps) : it_(std::move(it)), steps_(steps) {}
    bool Valid() const override { return it_->Valid(); }
    void Seek(std::string_view key) override { Step().Seek(key); }
    void SeekForPrev(std::string_view key) override { Step().SeekForPrev(key); }
    void Next() override { Step().Next(); }
    void Prev() override { Step().Prev(); }
    std::string_view key() const override { return it_->key(); }
    std::string_view value() const override { return it_->value(); }
    absl::Status status() const override { return it_->status(); }

   private:
    Iterator& Step() {
      ++*steps_;
      return *it_;
    }
    std::unique_ptr<Iterator> it_;
    uint64_t* steps_;
  };

  const View* view_;
  mutable uint64_t steps_ = 0;
};

}  // namespace kvd::storage
