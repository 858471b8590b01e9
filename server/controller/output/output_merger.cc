#include "server/controller/output/output_merger.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/check.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/crc32c.h"
#include "server/group/state/output_codec.h"

namespace kvd::node {

void OutputMerger::Add(Page page) {
  File& file = files_.at(page.file);
  KVD_CHECK(!started_ || file.next_key.has_value());
  file.next_key = std::move(page.next_key);
  if (!page.rows.empty()) file.pages.push_back(std::move(page.rows));
}

bool OutputMerger::FindHead(File* file) const {
  if (!file->pages.empty()) {
    Reader reader(std::string_view(file->pages.front()).substr(file->offset));
    file->head = reader.Bytes();
  } else if (file->next_key) {
    file->head = *file->next_key;
  }
  return !file->pages.empty() || file->next_key.has_value();
}

bool OutputMerger::IsLater(uint32_t a, uint32_t b) const {
  int order = files_[a].head.compare(files_[b].head);
  return order != 0 ? order > 0 : a > b;
}

absl::Status OutputMerger::TakeRow(uint32_t index, size_t* bytes, Progress* progress) {
  File& file = files_[index];
  if (file.offset == 0 && file.pages.size() == 1 && file.next_key) progress->low.push_back(index);
  Reader reader(std::string_view(file.pages.front()).substr(file.offset));
  shard::OutputRow row = shard::ReadOutputRow(reader);
  if (!reader.ok() || row.crc32c != ValueChecksum(row.key, row.value) || row.key < last_key_) {
    return absl::DataLossError(
        absl::StrCat("a page of partition ", index, " of job ", job_id_, " is corrupt"));
  }
  if (rows_ != 0 && row.key == last_key_) {
    return absl::InvalidArgumentError(absl::StrCat("output of job ", job_id_, ": partitions ",
                                                   last_file_, " and ", index,
                                                   " have a row for key ", Printable(row.key),
                                                   ": an output in keys has one row for each key"));
  }
  builder_.Add({.key = row.key, .value = row.value});
  if (builder_.full()) progress->blocks.push_back(builder_.Finish());
  last_key_ = row.key;
  last_file_ = index;
  ++rows_;
  *bytes += row.key.size() + row.value.size();
  file.offset = file.pages.front().size() - reader.rest().size();
  if (file.offset == file.pages.front().size()) {
    file.pages.pop_front();
    file.offset = 0;
  }
  return absl::OkStatus();
}

absl::StatusOr<OutputMerger::Progress> OutputMerger::Merge(size_t bytes_max) {
  auto later = [this](uint32_t a, uint32_t b) { return IsLater(a, b); };
  if (!std::exchange(started_, true)) {
    for (uint32_t i = 0; i < files_.size(); ++i) {
      if (FindHead(&files_[i])) heap_.push_back(i);
    }
    std::make_heap(heap_.begin(), heap_.end(), later);
  }
  Progress progress;
  for (size_t bytes = 0; !heap_.empty() && bytes < bytes_max;) {
    uint32_t index = heap_.front();
    if (files_[index].pages.empty()) {
      progress.starved = index;
      break;
    }
    std::pop_heap(heap_.begin(), heap_.end(), later);
    if (absl::Status taken = TakeRow(index, &bytes, &progress); !taken.ok()) return taken;
    if (FindHead(&files_[index])) {
      std::push_heap(heap_.begin(), heap_.end(), later);
    } else {
      heap_.pop_back();
    }
  }
  progress.done = heap_.empty();
  if (progress.done && !builder_.empty()) progress.blocks.push_back(builder_.Finish());
  return progress;
}

}  // namespace kvd::node
