// The partial results that the combine function of a query passes to its reduce function. Pure.
//
//   subtotals = `""+` item...    no row of CSV begins so
//   item      = count (varint), state (length-prefixed)
//
// The state is the wide form of a sum (number_codec.h), or the text of a minimum or maximum. It is
// empty if there is none, or if the sum is zero.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "mapreduce/functions/query/select_plan.h"

namespace kvd::mapreduce {

inline constexpr std::string_view kSubtotalsMark = R"(""+)";

// Both require SelectPlan::has_subtotals. `results` has one value for each accumulator.
std::string EncodeSubtotals(const SelectPlan& plan, std::span<const sql::Value> results);
// Nothing if it is malformed. The bytes of the results are in `subtotals` or in `arena`.
std::optional<std::vector<sql::Value>> DecodeSubtotals(const SelectPlan& plan,
                                                       std::string_view subtotals,
                                                       sql::Arena& arena);

}  // namespace kvd::mapreduce
