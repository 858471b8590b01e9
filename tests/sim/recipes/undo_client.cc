#include "tests/sim/recipes/undo_client.h"

#include "proto/types/recipe_keys.h"

namespace kvd::sim {
namespace {

const v1::Version* VersionIn(const std::map<std::string, v1::Version>& rows,
                             const std::string& key) {
  auto found = rows.find(key);
  return found != rows.end() ? &found->second : nullptr;
}

bool AreEqual(const v1::Version* a, const v1::Version* b) {
  if (a == nullptr || b == nullptr) return a == b;
  return a->value() == b->value() && a->expires_at() == b->expires_at();
}

}  // namespace

void UndoClient::Undo(const KeyRange& range, std::function<void(const Undone&)> done) {
  range_ = range;
  done_ = std::move(done);
  Read(range, 0, [this](const Snapshot* earlier) {
    if (earlier == nullptr) return Again();
    undone_ = {*earlier};
    step_ = Step::kBegin;
    request_id_ = random().Next() | 1;
    change_.Clear();
    After(milliseconds(random().Between(1, 600)), [this] { Advance(); });
  });
}

void UndoClient::Advance() {
  const uint64_t call = ++calls_;
  if (step_ == Step::kRead) return ReadPresent();
  const OutsideOfLoops as_a_client;
  NodeStore& store = world_.AnyStoreThere(random());
  After(milliseconds(store.running() ? 1'200 : 10), [this] { Advance(); });
  if (!store.running()) return;
  auto done = [this, call](const BulkResponse& response) {
    const OutsideOfLoops as_the_network;
    if (call == calls_) After(Duration::zero(), [this, response] { OnResponse(response); });
  };
  step_ == Step::kStage ? CallStageBlocks(store, staged_, done)
                        : CallBulk(store, RequestOfStep(), done);
}

void UndoClient::ReadPresent() {
  Read(range_, change_.opened(), [this](const Snapshot* present) {
    step_ = Step::kCancel;
    if (present == nullptr) return Advance();
    undone_.present = *present;
    staged_.Clear();
    staged_.set_change_id(change_.change_id());
    staged_.set_round(change_.round());
    const auto rows = Difference();
    RowBlockBuilder block;
    for (const auto& [key, version] : rows) {
      if (block.full()) staged_.add_blocks(block.Finish());
      block.Add(version == nullptr ? BlockRow{.key = key, .deletes = true}
                                   : BlockRow{key, version->value(), false,
                                              MillisOf(Timestamp(version->expires_at()))});
    }
    if (!block.empty()) staged_.add_blocks(block.Finish());
    rows_ = rows.size();
    if (rows_ != 0) step_ = Step::kStage;
    Advance();
  });
}

std::map<std::string, const v1::Version*> UndoClient::Difference() const {
  const auto& earlier = undone_.earlier.rows;
  const auto& present = undone_.present.rows;
  std::map<std::string, const v1::Version*> rows;
  for (const auto* side : {&earlier, &present}) {
    for (const auto& row : *side) rows[row.first] = VersionIn(earlier, row.first);
  }
  std::erase_if(rows, [&](const auto& row) {
    const auto& [key, before] = row;
    const v1::Version* after = VersionIn(present, key);
    if (AreEqual(before, after)) return true;
    if (key.ends_with('#') && after != nullptr)
      return before == nullptr || std::stoull(before->value()) < std::stoull(after->value());
    return (before != nullptr && before->leased()) || (after != nullptr && after->leased());
  });
  // A claim is deleted if the undo puts another item in its place.
  for (const auto& [key, version] : present) {
    const std::optional<std::string> item = recipes::ItemOfClaim(key);
    if (item && rows.contains(*item) && earlier.contains(*item) &&
        !AreEqual(&version, VersionIn(earlier, key)))
      rows[key] = nullptr;
  }
  return rows;
}

internal::v1::BulkRequest UndoClient::RequestOfStep() const {
  internal::v1::BulkRequest request;
  if (step_ == Step::kBegin) {
    v1::BeginChangeRequest* begin = request.mutable_begin();
    begin->set_request_id(request_id_);
    begin->set_kind("undo");
    begin->set_exclusive(true);
    begin->set_timeout_ms(3'000);
    v1::KeyRange* range = begin->add_ranges()->mutable_range();
    range->set_start(range_.start);
    range->set_end(range_.end);
  } else if (step_ == Step::kCancel) {
    request.mutable_cancel()->set_change_id(change_.change_id());
  } else {
    request.mutable_commit()->set_change_id(change_.change_id());
    request.mutable_commit()->set_round(change_.round());
    request.mutable_commit()->set_rows(rows_);
  }
  return request;
}

void UndoClient::OnResponse(const BulkResponse& response) {
  if (step_ == Step::kBegin && absl::IsAborted(response.status())) return Again();
  if (!response.ok()) return After(milliseconds(20), [this] { Advance(); });
  const uint64_t round = std::exchange(change_, response->change()).round();
  if (change_.state() >= v1::ChangeResponse::COMMITTED) {
    undone_.committed = change_.committed();
    done_(undone_);
    return Again();
  }
  if (step_ == Step::kStage) {
    step_ = Step::kCommit;
    undone_.began = world_.scheduler().now();
  }
  if (change_.round() > round) step_ = Step::kRead;
  After(milliseconds(1), [this] { Advance(); });
}

}  // namespace kvd::sim
