// Expands range tombstones: adds an ordinary tombstone, at the range tombstone's timestamp, to each
// key that is live just before it. Readers therefore need no rule for range tombstones.
#pragma once

#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>

#include "server/storage/layers/layer_set.h"

namespace kvd::storage {

class TombstoneIterator final : public Iterator {
 public:
  // The fragments outlive it. Tombstones above `newest` are not added.
  TombstoneIterator(std::unique_ptr<Iterator> versions,
                    std::span<const LayerSet::Fragment> fragments, Timestamp newest)
      : versions_(std::move(versions)), fragments_(fragments), newest_(newest) {}

  bool Valid() const override { return status_.ok() && versions_->Valid(); }
  void Seek(std::string_view key) override;
  void SeekForPrev(std::string_view key) override;
  void Next() override;
  void Prev() override;
  std::string_view key() const override { return added_ ? added_key_ : versions_->key(); }
  std::string_view value() const override;
  absl::Status status() const override { return status_.ok() ? versions_->status() : status_; }

 private:
  // The timestamps of the range tombstones on a key, ascending.
  std::span<const Timestamp> TombstonesOn(std::string_view engine_key);
  // Decides whether a tombstone at or below `upto_` precedes the stored pair.
  void Settle();
  // The timestamp of the tombstone that ends the stored value, or the first value behind the stored
  // outcome; 0: none.
  Timestamp EndOfValue(std::span<const Timestamp> tombstones);
  // The key of the last added tombstone in (floor, key]; empty if there is none.
  std::string LastAdded(const std::string& floor, const std::string& key);
  void MoveTo(const std::string& key);

  const std::unique_ptr<Iterator> versions_;
  const std::span<const LayerSet::Fragment> fragments_;
  const Timestamp newest_;
  const LayerSet::Fragment* fragment_ = nullptr;  // the one found last
  // The versions of the key `prefix_` above `upto_` have been passed.
  std::string prefix_;
  Timestamp upto_;
  bool added_ = false;
  std::string added_key_;
  absl::Status status_;
};

}  // namespace kvd::storage
