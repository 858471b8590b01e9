#include "server/group/hidden_purge.h"

#include "proto/foundation/base/budget.h"
#include "proto/foundation/runtime/loop_worker.h"
#include "server/storage/layers/hiding_iterator.h"

namespace kvd::shard {

bool HiddenPurge::CanWrite() const {
  const GroupMeta& meta = replica_.meta;
  // Only a group without shards can miss the permission, and then meet a role that waits for it.
  const bool allowed =
      meta.standby.role.purge || meta.standby.role.hidden != meta.hidden || replica_.AwaitsPurge();
  return !meta.hidden.empty() && allowed && replica_.attached && replica_.EngineIsCurrent() &&
         !replica_.engine->WouldStall();
}

HiddenPurge::Page HiddenPurge::FindPage(const storage::View& view, GroupId group,
                                        const TimeInterval& hidden, const std::string& from) {
  const auto keys_max = Budget<size_t>(2'000, 8);
  uint64_t examined_left = Budget<uint64_t>(200'000, 64);
  storage::IterateOptions options{.fill_cache = false, .above = hidden.after};
  std::tie(options.lower, options.upper) = storage::VersionBounds(group, KeyRange());
  if (!from.empty()) options.lower = from;
  Page page;
  auto it = view.SeekFirst(options);
  for (; it->Valid(); it->Next()) {
    if (page.keys.size() == keys_max || examined_left-- == 0) {
      page.next = it->key();
      break;
    }
    if (storage::IsHidden(*it, hidden)) page.keys.emplace_back(it->key());
  }
  page.status = it->status();
  return page;
}

void HiddenPurge::Run() {
  if (scanning_ || !CanWrite()) return;
  if (interval_ != replica_.meta.hidden || generation_ != replica_.engine->generation())
    next_.clear();
  interval_ = replica_.meta.hidden;
  generation_ = replica_.engine->generation();
  scanning_ = true;
  auto page = std::make_shared<Page>();
  auto find = [engine = replica_.shared_engine, page, hidden = interval_, from = next_] {
    MayWaitForDisk even_without_a_worker;
    *page = FindPage(engine->base(), engine->group(), hidden, from);
    return false;
  };
  // Without a worker, the next page would otherwise be read within this call.
  auto found = Posted(replica_.loop, replica_.lifetime.Bind([this, page] { Delete(*page); }));
  LoopWorker(replica_.loop, replica_.options.layer_worker).Run(std::move(find), std::move(found));
}

void HiddenPurge::Delete(const Page& page) {
  scanning_ = false;
  if (!CanWrite() || interval_ != replica_.meta.hidden ||
      generation_ != replica_.engine->generation())
    return;
  if (!page.status.ok()) return replica_.Unread(page.status);
  auto batch = replica_.engine->NewBatch();
  for (const std::string& key : page.keys) batch->Delete(key);
  absl::Status written = replica_.engine->Write(*batch);
  next_ = page.next;
  // Readers on other threads may stop hiding only once the deletes are in the engine.
  if (written.ok() && next_.empty()) {
    batch = replica_.engine->NewBatch();
    replica_.SetHidden({}, *batch);
    written = replica_.engine->Write(*batch);
  }
  if (!written.ok()) return (void)replica_.Halt(written);
  next_.empty() ? replica_.host->ResumeApplying(replica_.group) : Run();
}

}  // namespace kvd::shard
