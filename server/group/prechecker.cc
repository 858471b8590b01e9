#include "server/group/prechecker.h"

#include <algorithm>
#include <utility>

#include "proto/foundation/base/check.h"
#include "proto/foundation/encoding/crc32c.h"
#include "proto/foundation/runtime/attempt.h"
#include "server/storage/mvcc/cached_get.h"

namespace kvd::shard {
namespace {

// The applier divides larger reads among several turns of the loop.
constexpr size_t kPrecheckedBytesMax = 64 << 10;
constexpr size_t kPrunedSizeMin = 512;

}  // namespace

Index Prechecker::LastIndex() const {
  const raft::Core& core = replica_.host->core(replica_.group);
  return core.log().last_index() + (core.open_entry_bytes() > 0 ? 1 : 0);
}

bool Prechecker::HasUnappliedWrite(std::string_view key) const {
  const Index applied = replica_.meta.applied.index;
  auto is_pending = [&](std::string_view name) {
    auto found = writers_.find(Crc32c(name));
    return found != writers_.end() && found->second > applied;
  };
  return is_pending(key) || (ordered_upto_ > applied && is_pending(PlaceholderOf(key)));
}

void Prechecker::Mark(Command* write) {
  KVD_CHECK(write->kind == CommandKind::kWrite && write->timestamp > replica_.meta.clock);
  if (!replica_.host->Has(replica_.group)) return;
  const Term term = replica_.host->core(replica_.group).term();
  if (std::exchange(term_, term) != term) unknown_upto_ = LastIndex();
  if (!replica_.EngineIsCurrent() || unknown_upto_ > replica_.meta.applied.index) return;
  const storage::MvccReader reader(replica_.engine, replica_.group);
  std::shared_ptr<Pieces> pieces;
  const Attempt attempt(&pieces);
  // Returns false if the key does not pass the test, and nothing if that is unknown.
  auto check = [&](const std::string& key, const Condition& test) -> std::optional<bool> {
    if (HasUnappliedWrite(key)) return std::nullopt;
    if (!attempt.whole() || attempt.bytes() > kPrecheckedBytesMax) return std::nullopt;
    // A key that must be absent is usually about to be created, which caches it.
    const bool caches = test.test != Condition::Test::kAbsent;
    auto found = storage::GetThrough(&replica_.row_cache, reader, key, write->timestamp, caches,
                                     /*counts=*/false);
    if (!attempt.whole() || !found.ok()) return std::nullopt;
    return Satisfies(*found, test);
  };
  for (Condition& condition : write->conditions) {
    KVD_CHECK(!condition.on_range());
    const std::optional<bool> holds = check(condition.key, condition);
    if (holds == false) return;
    condition.prechecked = holds.has_value();
  }
  const Condition present{.test = Condition::Test::kPresent};
  for (Operation& op : write->operations)
    op.prechecked = op.type == Operation::Type::kDelete && check(op.key, present) == true;
}

void Prechecker::NoteProposed(const Command& command) {
  if (!term_ || command.kind == CommandKind::kClockAdvance) return;
  const Index index = LastIndex();
  if (command.kind != CommandKind::kWrite) {
    unknown_upto_ = index;
    return;
  }
  for (const auto* operations : {&command.operations, &command.otherwise}) {
    for (const Operation& op : *operations) {
      writers_[Crc32c(op.key)] = index;
      if (op.ordered) ordered_upto_ = index;
    }
  }
  if (writers_.size() < prune_at_) return;
  absl::erase_if(writers_,
                 [&](const auto& one) { return one.second <= replica_.meta.applied.index; });
  prune_at_ = std::max(kPrunedSizeMin, 2 * writers_.size());
}

}  // namespace kvd::shard
