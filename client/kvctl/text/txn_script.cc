#include "client/kvctl/text/txn_script.h"

#include <algorithm>
#include <compare>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "client/kvctl/text/decimal_text.h"
#include "client/kvctl/text/typed_line.h"
#include "client/kvctl/text/words.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::kvctl {
namespace {

using Words = std::vector<std::string>;

absl::StatusOr<TxnCondition> ParseCondition(const Words& words, bool last_quoted) {
  if (words.size() < 3) return absl::InvalidArgumentError("if needs a key and a test");
  TxnCondition condition{words[1], words[2], "",
                         absl::StrCat(JoinWords({words[1]}), " ", words[2])};
  bool alone = condition.test == "exists" || condition.test == "missing";
  constexpr std::string_view kCompare[] = {"=", "!=", "<", "<=", ">", ">="};
  bool compares =
      std::find(std::begin(kCompare), std::end(kCompare), condition.test) != std::end(kCompare);
  if (!alone && !compares) {
    return absl::InvalidArgumentError(absl::StrCat("unknown operator: ", condition.test,
                                                   "; available: = != < <= > >= exists missing"));
  }
  if (words.size() != (alone ? 3u : 4u)) {
    return absl::InvalidArgumentError(
        absl::StrCat(condition.test, alone ? " takes no value" : " takes one value; quote spaces"));
  }
  if (compares) {
    condition.value = words[3];
    condition.quoted = last_quoted;
    absl::StrAppend(&condition.text, " ", JoinWords({words[3]}));
  }
  return condition;
}

absl::StatusOr<TxnOperation> ParseOperation(const Words& words) {
  struct Known {
    std::string_view name;
    size_t least, most;  // words behind it
    std::string_view takes;
    size_t ttl_word = 0;  // the position of its milliseconds; 0: it has none
  };
  constexpr Known kKnown[] = {{"put", 2, 2, "a key and a value"},
                              {"append", 2, 2, "a key and a string"},
                              {"incr", 1, 3, "a key and an optional number and TTL", 3},
                              {"put-ordered", 2, 3, "a prefix, a value and an optional TTL", 3},
                              {"set-ttl", 2, 2, "a key and milliseconds", 2},
                              {"extend-ttl", 2, 2, "a key and milliseconds", 2},
                              {"remove-ttl", 1, 1, "a key"},
                              {"delete", 1, 1, "a key"},
                              {"get", 1, 1, "a key"}};
  auto known = std::find_if(std::begin(kKnown), std::end(kKnown),
                            [&](const Known& k) { return k.name == words[0]; });
  if (known == std::end(kKnown)) {
    return absl::InvalidArgumentError(
        absl::StrCat("unknown statement: ", words[0],
                     "; available: if, put, append, incr, delete, get, else, put-ordered, set-ttl, "
                     "extend-ttl, remove-ttl"));
  }
  size_t given = words.size() - 1;
  if (given < known->least || given > known->most) {
    return absl::InvalidArgumentError(
        absl::StrCat(words[0], " takes ", std::string(known->takes),
                     "; quote spaces, and write one statement per line"));
  }
  TxnOperation operation{words[0], words[1], given > 1 ? words[2] : ""};
  if (words[0] == "incr" && given >= 2 && !absl::SimpleAtoi(words[2], &operation.delta))
    return absl::InvalidArgumentError(absl::StrCat("incr: ", words[2], " is not an integer"));
  if (size_t at = known->ttl_word;
      at != 0 && at <= given &&
      (!absl::SimpleAtoi(words[at], &operation.ttl_ms) || operation.ttl_ms < 1))
    return absl::InvalidArgumentError(
        absl::StrCat(words[0], ": ", words[at], " is not a positive number of milliseconds"));
  return operation;
}

// Where it goes: conditions come first, and `else` once.
absl::Status Take(std::string_view line, bool* otherwise, TxnScript* script) {
  auto typed = SplitTypedLine(line, /*comments=*/true);
  if (!typed.ok() || typed->empty()) return typed.status();
  Words words;
  for (const TypedWord& word : *typed) words.push_back(word.text);
  if (words[0] == "else") {
    if (words.size() > 1) return absl::InvalidArgumentError("else must be on a line of its own");
    if (std::exchange(*otherwise, true)) return absl::InvalidArgumentError("else occurs twice");
    if (script->conditions.empty()) return absl::InvalidArgumentError("else without an if");
    return absl::OkStatus();
  }
  if (words[0] == "if") {
    if (*otherwise || !script->operations.empty())
      return absl::InvalidArgumentError("conditions must come before all other statements");
    auto condition = ParseCondition(words, typed->back().quoted);
    if (!condition.ok()) return condition.status();
    script->conditions.push_back(*std::move(condition));
    return absl::OkStatus();
  }
  auto operation = ParseOperation(words);
  if (!operation.ok()) return operation.status();
  (*otherwise ? script->otherwise : script->operations).push_back(*std::move(operation));
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<bool> TxnCondition::Holds(const std::optional<std::string>& stored) const {
  if (test == "exists") return stored.has_value();
  if (test == "missing") return !stored.has_value();
  if (!stored.has_value()) return test == "!=";
  auto left = DecimalText::Parse(*stored);
  auto right = DecimalText::Parse(value);
  bool equality = test == "=" || test == "!=";
  if (!equality && !quoted && right && !left) {
    return absl::FailedPreconditionError(
        absl::StrCat("if ", text, ": the value of the key, ", Printable(*stored),
                     ", is not a number; quote ", value, " to compare bytes"));
  }
  int64_t integer = 0;
  bool as_text = !left || !right || (equality && quoted && !absl::SimpleAtoi(value, &integer));
  std::strong_ordering order = as_text ? *stored <=> value : *left <=> *right;
  if (test == "=") return order == 0;
  if (test == "!=") return order != 0;
  if (test == "<") return order < 0;
  if (test == "<=") return order <= 0;
  return test == ">" ? order > 0 : order >= 0;
}

absl::StatusOr<TxnScript> ParseTxn(std::string_view text) {
  TxnScript script;
  bool otherwise = false;
  int number = 0;
  for (absl::string_view line : absl::StrSplit(absl::string_view(text.data(), text.size()), '\n')) {
    ++number;
    std::string trimmed(line);
    if (trimmed.ends_with('\r')) trimmed.pop_back();
    absl::Status taken = Take(trimmed, &otherwise, &script);
    if (!taken.ok()) {
      return absl::InvalidArgumentError(
          absl::StrCat("line ", number, ": ", std::string(taken.message())));
    }
  }
  if (script.conditions.empty() && script.operations.empty())
    return absl::InvalidArgumentError("the transaction is empty: kvctl txn --help has an example");
  return script;
}

}  // namespace kvd::kvctl
