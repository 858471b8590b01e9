#include "server/storage/layers/merged_iterator.h"

namespace kvd::storage {

void MergedIterator::SelectLowest() {
  current_ = nullptr;
  for (const auto& source : sources_) {
    if (!source->Valid()) {
      status_.Update(source->status());
    } else if (current_ == nullptr || source->key() <= current_->key()) {
      current_ = source.get();
    }
  }
  if (!status_.ok()) current_ = nullptr;
}

void MergedIterator::Seek(std::string_view key) {
  // The argument may be a view of a source's key.
  std::string sought(key);
  status_ = absl::OkStatus();
  for (const auto& source : sources_) source->Seek(sought);
  SelectLowest();
}

void MergedIterator::Next() {
  for (const auto& source : sources_) {
    bool shadowed = source.get() != current_ && source->Valid() && source->key() == key();
    if (shadowed) source->Next();
  }
  current_->Next();
  SelectLowest();
}

// Finds the key, then positions all sources for a forward step from it.
void MergedIterator::SeekBack(const std::string& key, bool inclusive) {
  status_ = absl::OkStatus();
  current_ = nullptr;
  std::string highest;
  for (const auto& source : sources_) {
    source->SeekForPrev(key);
    if (!inclusive && source->Valid() && source->key() == key) source->Prev();
    if (!source->Valid()) {
      status_.Update(source->status());
    } else if (source->key() > highest) {
      highest = source->key();
    }
  }
  if (!status_.ok() || highest.empty()) return;
  Seek(highest);
  // Only a read that has missed the cache can end elsewhere.
  if (Valid() && this->key() != highest) current_ = nullptr;
}

}  // namespace kvd::storage
