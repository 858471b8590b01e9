// An iterator that returns every row or reports an error, over a cursor that may skip rows and
// report none.
//
// RocksDB 7.8 does that where a cursor moves from one sorted file of a level into the next. If the
// next file can't be read there (its first data block, its index, or the whole file), the merge of
// the levels goes on without this level, and the status stays OK. A seek to the same place reports
// the error. So after each step over the start of a file, this iterator seeks to that start and
// goes on from there.
#pragma once

#include <algorithm>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "server/storage/engine/engine.h"

namespace kvd::storage {

// The first keys of sorted files that follow another file in their level, in ascending order.
using FileStarts = std::vector<std::string>;

// The next key in the order of bytes: there is none between.
inline std::string KeyAfter(std::string_view key) {
  std::string after(key);
  after.push_back('\0');
  return after;
}

// Cursor has the functions of Iterator, not virtual, and reports errors of seeks.
template <class Cursor>
class CheckedIterator : public Iterator {
 public:
  // `starts` are those of the files that the cursor reads. `bounds` are the cursor's.
  CheckedIterator(Cursor cursor, std::shared_ptr<const FileStarts> starts,
                  const IterateOptions& bounds)
      : cursor_(std::move(cursor)),
        starts_(std::move(starts)),
        lower_(bounds.lower),
        end_(bounds.upper.empty()
                 ? starts_->end()
                 : std::lower_bound(starts_->begin(), starts_->end(), bounds.upper)),
        next_(end_) {}

  bool Valid() const override { return skipped_.ok() && cursor_.Valid(); }
  void Seek(std::string_view key) override {
    skipped_ = absl::OkStatus();
    cursor_.Seek(key);
    next_ = FirstStartAfter(key);
    EnterFiles();
  }
  void Next() override {
    cursor_.Next();
    EnterFiles();
  }
  void SeekForPrev(std::string_view key) override {
    skipped_ = absl::OkStatus();
    cursor_.SeekForPrev(key);
    LeaveFiles(KeyAfter(key));
  }
  void Prev() override {
    std::string from(cursor_.key());
    cursor_.Prev();
    LeaveFiles(from);
  }
  std::string_view key() const override { return cursor_.key(); }
  std::string_view value() const override { return cursor_.value(); }
  absl::Status status() const override { return skipped_.ok() ? cursor_.status() : skipped_; }

 private:
  using Start = FileStarts::const_iterator;

  Start FirstStartAfter(std::string_view key) const {
    return std::upper_bound(starts_->begin(), end_, key);
  }

  // After a move forwards: visits the starts that it passed.
  void EnterFiles() {
    while (next_ != end_ && (!cursor_.Valid() || cursor_.key() >= *next_)) {
      if (!cursor_.status().ok()) return;
      cursor_.Seek(*next_++);
    }
  }

  // After a move backwards, from `from` to the last row before it. If that passed the start of a
  // file, the end of the file before may have been skipped: then a move forwards finds other rows,
  // or the error.
  void LeaveFiles(const std::string& from) {
    bool found = cursor_.Valid();
    std::string here(found ? cursor_.key() : std::string_view(lower_));
    next_ = FirstStartAfter(here);
    if (next_ == end_ || *next_ > from || !cursor_.status().ok()) return;
    cursor_.Seek(found ? KeyAfter(here) : here);
    EnterFiles();
    if (!cursor_.status().ok()) return;
    if (cursor_.Valid() && cursor_.key() < from) {
      skipped_ = absl::DataLossError("storage: the end of an SST file cannot be read backwards");
      return;
    }
    cursor_.SeekForPrev(here);
    next_ = FirstStartAfter(here);
  }

  Cursor cursor_;
  const std::shared_ptr<const FileStarts> starts_;
  const std::string lower_;
  // Of the starts below the upper bound.
  const Start end_;
  // The first start behind the current row.
  Start next_;
  // Not OK: rows before the current one are missing.
  absl::Status skipped_;
};

}  // namespace kvd::storage
