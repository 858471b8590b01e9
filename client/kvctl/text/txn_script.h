// What `kvctl txn` reads: conditions, what is done if they hold, and else. Pure.
//
//   if stock/hammer > 0          # also: = != < <= >=, exists, missing
//   incr stock/hammer -1         # also: put, append, delete, get
//   else
//   get stock/hammer
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"

namespace kvd::kvctl {

struct TxnCondition {
  std::string key;
  std::string test;     // as it is written
  std::string value;    // empty for exists and missing
  std::string text;     // the whole condition
  bool quoted = false;  // the value was written in quotes

  // Whether it holds of the key's value. Two decimal numbers are compared as numbers, except by =
  // and != with a quoted value that is no integer; anything else byte by byte. A missing key is
  // unequal to everything, and neither less nor greater. FAILED_PRECONDITION if an unquoted number
  // is to be ordered against a value that is no number.
  absl::StatusOr<bool> Holds(const std::optional<std::string>& stored) const;
};

struct TxnOperation {
  std::string name;
  std::string key;
  std::string value;   // of put, put-ordered and append
  int64_t delta = 1;   // of incr
  int64_t ttl_ms = 0;  // of set-ttl, extend-ttl, incr and put-ordered
};

struct TxnScript {
  std::vector<TxnCondition> conditions;
  std::vector<TxnOperation> operations;
  std::vector<TxnOperation> otherwise;
};

// INVALID_ARGUMENT names the line and what is wrong with it.
absl::StatusOr<TxnScript> ParseTxn(std::string_view text);

}  // namespace kvd::kvctl
