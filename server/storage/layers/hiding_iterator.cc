#include "server/storage/layers/hiding_iterator.h"

#include "server/storage/mvcc/mvcc_key.h"
#include "server/storage/mvcc/saved_version.h"

namespace kvd::storage {
namespace {

class HidingIterator final : public Iterator {
 public:
  HidingIterator(std::unique_ptr<Iterator> base, const TimeInterval& hidden)
      : base_(std::move(base)), hidden_(hidden) {}

  bool Valid() const override { return base_->Valid(); }
  void Seek(std::string_view key) override {
    base_->Seek(key);
    SkipHidden(&Iterator::Next);
  }
  void SeekForPrev(std::string_view key) override {
    base_->SeekForPrev(key);
    SkipHidden(&Iterator::Prev);
  }
  void Next() override {
    base_->Next();
    SkipHidden(&Iterator::Next);
  }
  void Prev() override {
    base_->Prev();
    SkipHidden(&Iterator::Prev);
  }
  std::string_view key() const override { return base_->key(); }
  std::string_view value() const override { return base_->value(); }
  absl::Status status() const override { return base_->status(); }

 private:
  void SkipHidden(void (Iterator::*step)()) {
    while (base_->Valid() && IsHidden(*base_, hidden_)) (*base_.*step)();
  }

  const std::unique_ptr<Iterator> base_;
  const TimeInterval hidden_;
};

}  // namespace

bool IsHidden(std::string_view engine_key, const TimeInterval& hidden) {
  return !hidden.empty() && IsVersionKey(engine_key) && hidden.Contains(TimestampOf(engine_key));
}

bool IsHidden(const Iterator& at, const TimeInterval& hidden) {
  return IsHidden(at.key(), hidden) && !IsSaved(at.value());
}

std::unique_ptr<Iterator> NewHidingIterator(std::unique_ptr<Iterator> base,
                                            const TimeInterval& hidden) {
  if (hidden.empty()) return base;
  return std::make_unique<HidingIterator>(std::move(base), hidden);
}

}  // namespace kvd::storage
