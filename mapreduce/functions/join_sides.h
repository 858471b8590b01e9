// The map function of both join templates: it passes each record to the side that has its prefix.
// Used by one thread.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "mapreduce/functions/builtin.h"
#include "mapreduce/functions/query/selection.h"

namespace kvd::mapreduce {

// The first byte of a value on its way to join-pairs.
inline constexpr char kLeftTag = 'L';
inline constexpr char kRightTag = 'R';

class JoinSides : public MapFunction {
 public:
  absl::Status Map(std::span<const Record> batch, Emitter* out) final;
  absl::Status Finish(Emitter* out) final;

 protected:
  struct Side {
    char tag;
    std::string prefix;
    // Its first `keys` values are the join key. Nothing: the key is the record's, without the
    // prefix, and the row is the record's value.
    std::optional<Selection> rows;
  };

  JoinSides(const char* function, size_t keys) : function_(function), keys_(keys) {}
  // `side` is "left" or "right". `parameter` and `compile` are for the Selection, unless `compile`
  // is empty.
  void AddSide(ParameterReader* p, const std::string& side, const std::string& parameter,
               const Selection::Compile& compile);
  // Never called for a right row whose key has a null.
  virtual absl::Status EmitRow(char tag, std::string_view row,
                               std::span<const std::string_view> values, Emitter* out) = 0;
  size_t keys() const { return keys_; }

 private:
  // Null if the record has neither prefix.
  Side* SideOf(const Record& record);
  absl::Status MapSide(Side* side, std::span<const Record> records, Emitter* out);

  const char* const function_;
  const size_t keys_;
  std::vector<Side> sides_;  // the longer prefix first, because it may begin with the other
};

}  // namespace kvd::mapreduce
