#include "client/tools/history/undo_rule.h"

#include <charconv>

#include "proto/types/recipe_keys.h"

namespace kvd::history {
namespace {

bool IsPlaceOrClaim(std::string_view key, const std::optional<KeyState>& state) {
  return state && state->leased &&
         (recipes::NameOfPlace(key, state->value) || recipes::ItemOfClaim(key));
}

std::optional<uint64_t> DecimalOf(const std::optional<KeyState>& state) {
  if (!state) return std::nullopt;
  uint64_t number = 0;
  const char* end = state->value.data() + state->value.size();
  auto parsed = std::from_chars(state->value.data(), end, number);
  if (parsed.ec != std::errc() || parsed.ptr != end) return std::nullopt;
  return number;
}

bool WouldLowerCounter(const ChangedKey& changed) {
  std::optional<uint64_t> present = DecimalOf(changed.after);
  if (!present) return false;
  bool of_barrier =
      changed.key.ends_with('!') && changed.after->value.size() == recipes::kNumberDigits;
  if (!of_barrier && !changed.key.ends_with('#')) return false;
  std::optional<uint64_t> earlier = DecimalOf(changed.before);
  return !changed.before || (earlier && *earlier < *present);
}

}  // namespace

UndoAction UndoActionFor(const ChangedKey& changed, uint64_t now) {
  const auto& [key, before, after, superseded] = changed;
  if (AreEquivalent(before, after)) return UndoAction::kNone;
  if (superseded) return UndoAction::kKeepLater;
  if (IsPlaceOrClaim(key, before) || IsPlaceOrClaim(key, after)) return UndoAction::kKeepLock;
  if (WouldLowerCounter(changed)) return UndoAction::kKeepCounter;
  if (!before) return UndoAction::kDelete;
  if (before->expires_at != 0 && before->expires_at <= now) return UndoAction::kExpire;
  return before->leased ? UndoAction::kPutWithLease : UndoAction::kPut;
}

}  // namespace kvd::history
