#include "proto/foundation/runtime/disk_reader.h"

namespace kvd {

void LoopDisk::Fetch(std::shared_ptr<Pieces> pieces, Task then) const {
  if (reader_ != nullptr) return reader_->Fetch(std::move(pieces), loop_, std::move(then));
  for (Pieces::Piece* piece : pieces->Missing()) {
    piece->error = piece->source->ReadPiece(piece->offset, piece->bytes, &piece->data);
    piece->fetched = true;
  }
  loop_->Post(std::move(then));
}

void LookUp::Fetch(const LoopDisk& disk, Task when_there) {
  *fetching_ = true;
  disk.Fetch(pieces_, [fetching = std::weak_ptr<bool>(fetching_),
                       when_there = std::move(when_there)]() mutable {
    auto known = fetching.lock();
    if (known == nullptr) return;
    *known = false;
    if (when_there) when_there();
  });
}

}  // namespace kvd
