#include "server/storage/engine/copied_range.h"

#include <algorithm>

namespace kvd::storage {
namespace {

// The first pair at or after the key.
CopiedRange::Pairs::const_iterator LowerBound(const CopiedRange::Pairs& pairs,
                                              std::string_view key) {
  return std::lower_bound(pairs.begin(), pairs.end(), key,
                          [](const auto& pair, std::string_view k) { return pair.first < k; });
}

class CopiedIterator : public Iterator {
 public:
  CopiedIterator(const CopiedRange::Pairs* pairs, const IterateOptions& options)
      : begin_(LowerBound(*pairs, options.lower)),
        end_(options.upper.empty() ? pairs->end()
                                   : std::max(begin_, LowerBound(*pairs, options.upper))),
        pairs_(pairs),
        at_(end_) {}

  bool Valid() const override { return at_ != end_; }
  void Seek(std::string_view key) override {
    at_ = std::clamp(LowerBound(*pairs_, key), begin_, end_);
  }
  void SeekForPrev(std::string_view key) override {
    Seek(key);
    if (at_ == end_ || at_->first != key) Prev();
  }
  void Next() override { ++at_; }
  // Before the first pair there is none.
  void Prev() override { at_ = at_ == begin_ ? end_ : std::prev(at_); }
  std::string_view key() const override { return at_->first; }
  std::string_view value() const override { return at_->second; }
  absl::Status status() const override { return absl::OkStatus(); }

 private:
  const CopiedRange::Pairs::const_iterator begin_;
  const CopiedRange::Pairs::const_iterator end_;
  const CopiedRange::Pairs* const pairs_;
  CopiedRange::Pairs::const_iterator at_;
};

}  // namespace

absl::StatusOr<std::unique_ptr<CopiedRange>> CopiedRange::Copy(const View& view,
                                                               std::string_view begin,
                                                               std::string_view end) {
  auto copy = std::make_unique<CopiedRange>();
  auto it = view.SeekFirst({.lower = std::string(begin), .upper = std::string(end)});
  for (; it->Valid(); it->Next()) copy->pairs_.emplace_back(it->key(), it->value());
  if (!it->status().ok()) return it->status();
  return copy;
}

std::unique_ptr<Iterator> CopiedRange::NewIterator(const IterateOptions& options) const {
  return std::make_unique<CopiedIterator>(&pairs_, options);
}

absl::StatusOr<std::optional<std::string>> CopiedRange::Get(std::string_view key) const {
  auto at = LowerBound(pairs_, key);
  if (at == pairs_.end() || at->first != key) return std::nullopt;
  return at->second;
}

}  // namespace kvd::storage
