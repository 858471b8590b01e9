#include "server/group/prechecker.h"

#include <utility>

#include "proto/foundation/base/check.h"
#include "proto/foundation/runtime/attempt.h"
#include "server/storage/mvcc/cached_get.h"

namespace kvd::shard {
namespace {

// The applier divides larger reads among several turns of the loop.
constexpr size_t kPrecheckedBytesMax = 64 << 10;

}  // namespace

Index Prechecker::LastIndex() const {
  const raft::Core& core = replica_.host->core(replica_.group);
  return core.log().last_index() + (core.open_entry_bytes() > 0 ? 1 : 0);
}

bool Prechecker::KnowsUnapplied() {
  const Term term = replica_.host->core(replica_.group).term();
  if (std::exchange(term_, term) != term) unknown_upto_ = LastIndex();
  const Index applied = replica_.meta.applied.index;
  while ((older_.last || newer_.last) && older_.last <= applied) older_ = std::exchange(newer_, {});
  return unknown_upto_ <= applied;
}

void Prechecker::Mark(Command* write) {
  KVD_CHECK(write->kind == CommandKind::kWrite && write->timestamp > replica_.meta.clock);
  if (!replica_.EngineIsCurrent() || !replica_.host->Has(replica_.group) || !KnowsUnapplied())
    return;
  const storage::MvccReader reader(replica_.engine, replica_.group);
  std::shared_ptr<Pieces> pieces;
  const Attempt attempt(&pieces);
  // Returns false if the key does not pass the test, and nothing if that is unknown.
  auto check = [&](const std::string& key, const Condition& test) -> std::optional<bool> {
    if (older_.keys.MayHave(key) || newer_.keys.MayHave(key)) return std::nullopt;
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
  if (command.kind == CommandKind::kWrite) {
    newer_.keys.Add(command);
    newer_.last = LastIndex();
  } else if (command.kind != CommandKind::kClockAdvance) {
    unknown_upto_ = LastIndex();
  }
}

}  // namespace kvd::shard
