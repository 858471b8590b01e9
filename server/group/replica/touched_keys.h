// The keys that the entries of an unwritten batch write. A command that reads other keys can be
// executed before the batch is written. May report a key that no entry writes, but misses none.
#pragma once

#include <bitset>
#include <string_view>

#include "proto/foundation/encoding/crc32c.h"
#include "server/group/state/command.h"
#include "server/group/state/ordered_key.h"

namespace kvd::shard {

class TouchedKeys {
 public:
  void Add(std::string_view key) { places_.set(PlaceOf(key)); }
  // A step that ends locks writes keys that it does not name: add those too.
  void Add(const Command& command) {
    if (command.kind == CommandKind::kClockAdvance) return;
    if (command.kind != CommandKind::kWrite) {
      if (!ForEachKey(command, [this](std::string_view key) { Add(key); })) any_ = true;
    } else if (!command.conditions.empty()) {
      // Of the keys that a write only reads, the primary one may get an outcome version.
      Add(command.PrimaryKey());
    }
    for (const auto* operations : {&command.operations, &command.otherwise}) {
      for (const Operation& op : *operations) {
        Add(op.key);
        placeholders_ = placeholders_ || op.ordered;
      }
    }
  }
  bool MayHaveKeyOf(const Command& command) const {
    if (any_) return true;
    bool has = false;
    for (const Condition& condition : command.conditions) has = has || condition.on_range();
    auto test = [&](std::string_view key) {
      has = has || places_.test(PlaceOf(key)) ||
            (placeholders_ && places_.test(PlaceOf(PlaceholderOf(key))));
    };
    return !ForEachKey(command, test) || has;
  }
  void Clear() {
    any_ = placeholders_ = false;
    places_.reset();
  }

 private:
  static constexpr size_t kPlaces = 16384;

  // The same in every process: a batch's end is where a simulated store may crash.
  static size_t PlaceOf(std::string_view key) {
    return uint64_t{Crc32c(key)} * 0x9E3779B97F4A7C15 >> 32 & (kPlaces - 1);
  }
  // False if the command does not name all of its keys.
  template <class F>
  static bool ForEachKey(const Command& command, F f) {
    if (command.kind == CommandKind::kEtcd) return etcd::ForEachKey(*command.etcd, f);
    for (const Condition& condition : command.conditions) f(condition.key);
    for (const auto* operations : {&command.operations, &command.otherwise}) {
      for (const Operation& op : *operations) f(op.key);
    }
    return command.kind == CommandKind::kWrite || command.kind == CommandKind::kTransaction;
  }

  bool any_ = false;
  bool placeholders_ = false;  // some keys stand for the keys of ordered puts
  std::bitset<kPlaces> places_;
};

}  // namespace kvd::shard
