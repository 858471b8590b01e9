// Presents the blocks of a layer as the versions that its rows stand for.
#pragma once

#include <memory>
#include <span>
#include <string>

#include "proto/types/row_block.h"
#include "server/storage/layers/layer_set.h"

namespace kvd::storage {

class RowsIterator final : public Iterator {
 public:
  // `rows` outlives it.
  RowsIterator(const View& base, GroupId group, const LayerSet::Rows* rows,
               const IterateOptions& options);
  ~RowsIterator() override;

  bool Valid() const override { return valid_; }
  void Seek(std::string_view key) override;
  void SeekForPrev(std::string_view key) override;
  void Next() override;
  void Prev() override;
  std::string_view key() const override { return key_; }
  std::string_view value() const override;
  absl::Status status() const override { return status_; }

  std::string_view user_key() const { return block_->reader.row().key; }

 private:
  struct DecodedBlock {
    std::string stored;  // empty: none
    RowBlockReader reader;
    bool on_row = false;
  };
  // The last block of this thread's previous iterator. Point reads of neighbouring keys, as those
  // of a watch, then decode a block once and continue from the previous row.
  static std::unique_ptr<DecodedBlock>& SpareBlock();

  // These three ignore the extents.
  bool FirstFrom(std::string_view key);
  bool NextRow();
  // The last row below `bound`, as an engine key; empty if there is none.
  std::string LastBelow(const std::string& bound);
  // Moves before the first row, or stays at a row that is not above `reusable_upto`.
  bool OpenBlock(std::string_view reusable_upto = {});
  bool StepInBlock();
  bool Fail(const absl::Status& cause);
  // Moves forward until the row is in an extent.
  void Settle(bool found);

  const GroupId group_;
  const LayerSet::Rows& rows_;
  std::vector<Extent> extents_;  // of the layer, cut to the iterator's bounds
  size_t extent_ = 0;
  std::unique_ptr<Iterator> blocks_;
  std::string open_block_;  // the key of block_; empty: none
  std::unique_ptr<DecodedBlock> block_;
  std::string key_;
  mutable std::string value_;  // empty until it is asked for
  bool valid_ = false;
  // The key of the seek that has led to this position; empty: none. No row lies between the two.
  std::string sought_;
  absl::Status status_;
};

}  // namespace kvd::storage
