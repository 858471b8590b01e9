#include "client/lib/kv/split_batch.h"

#include <algorithm>
#include <map>

#include "client/lib/kv/convert.h"
#include "proto/foundation/base/limits.h"
#include "proto/types/error.h"

namespace kvd::client {

void SplitBatch::Start() {
  std::map<GroupId, Piece> pieces;
  for (size_t i = 0; i < operations_.size(); ++i) {
    const std::string& key = operations_[i].key;
    GroupId group = session_->ranges().GroupOf(key);
    // Each answer tells of one key's range at least.
    if (!group && locates_ < operations_.size()) return Locate(key);
    pieces[group].push_back(i);
  }
  if (pieces.empty()) return Finish();
  running_ = 1;
  for (auto& [group, piece] : pieces) Send(std::move(piece));
  --running_;
  if (running_ == 0) Finish();
}

void SplitBatch::Locate(const std::string& key) {
  ++locates_;
  RequestItem item;
  item.mutable_locate()->set_start(key);
  item.mutable_locate()->set_limit(kLocateShardsMax);
  session_->Submit(std::move(item), loop_->Now() + step_,
                   [self = shared_from_this()](const absl::StatusOr<ResponseItem>& answer) {
                     if (!answer.ok()) return self->done_(answer.status());
                     self->session_->NoteLocated(answer->locate());
                     self->Start();
                   });
}

void SplitBatch::Send(Piece piece) {
  ++running_;
  RequestItem item = BatchPieceItem(operations_, piece);
  session_->Submit(std::move(item), loop_->Now() + step_,
                   [self = shared_from_this(), piece = std::move(piece)](const auto& answer) {
                     self->OnAnswer(piece, answer);
                   });
}

void SplitBatch::OnAnswer(const Piece& piece, const absl::StatusOr<ResponseItem>& answer) {
  auto result = BatchAnswer(answer);
  --running_;
  if (result.ok() && result->items.size() == piece.size()) {
    for (size_t i = 0; i < piece.size(); ++i) {
      result_.items[piece[i]] = result->items[i];
      const std::string& key = answer->batch().items(static_cast<int>(i)).key();
      if (!key.empty()) ordered_keys_[piece[i]] = key;
    }
    result_.version = std::max(result_.version, result->version);
  } else if (ReasonOf(result.status()) == ErrorReason::kConflict && piece.size() > 1) {
    // Its keys are several groups' by now; nothing of it was applied.
    auto middle = piece.begin() + static_cast<std::ptrdiff_t>(piece.size() / 2);
    Send(Piece(piece.begin(), middle));
    Send(Piece(middle, piece.end()));
  } else {
    status_.Update(result.ok()
                       ? absl::InternalError("the response does not have one result for each write")
                       : result.status());
  }
  if (running_ == 0) Finish();
}

void SplitBatch::Finish() {
  if (!status_.ok()) return done_(status_);
  for (auto& [position, key] : ordered_keys_) result_.keys.push_back(std::move(key));
  done_(std::move(result_));
}

}  // namespace kvd::client
