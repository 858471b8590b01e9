// The words of a line of `kvctl txn` or `kvctl shell`. Pure.
//
// Quotes and backslashes work as in a POSIX shell, with two exceptions that keep values intact: a
// word that begins with a JSON object or array is taken literally, spaces included, and a backslash
// before a letter or a digit is kept.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"

namespace kvd::kvctl {

struct TypedWord {
  std::string text;
  bool quoted = false;  // wholly or in part
};

// With `comments`, a word that begins with an unquoted # ends the line. INVALID_ARGUMENT if a quote
// or a JSON value is not closed.
absl::StatusOr<std::vector<TypedWord>> SplitTypedLine(std::string_view line, bool comments);
// Removes the first word from `line`. Requires: it begins with one.
absl::StatusOr<TypedWord> TakeTypedWord(std::string_view* line);

}  // namespace kvd::kvctl
