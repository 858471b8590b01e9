#include "mapreduce/sql/logical/implied_order.h"

#include <algorithm>
#include <iterator>
#include <variant>

namespace kvd::sql {
namespace {

using Keys = std::vector<SortKey>;

struct OrderFinder {
  Keys Of(const Relation& relation) const { return std::visit(*this, relation.op); }

  // The order of rows that are each followed by their `inner` rows. The key of a table keeps the
  // elements of one array together.
  Keys Nested(const Relation& outer, const Keys& inner) const {
    Keys keys = OrderFinder{catalog, uses_keys || !inner.empty()}.Of(outer);
    std::ranges::copy(inner, std::back_inserter(keys));
    return keys;
  }

  Keys operator()(const SingleRow& /*row*/) const { return {}; }
  Keys operator()(const Grouping& /*grouping*/) const { return {}; }
  Keys operator()(const Concatenation& /*all*/) const { return {}; }
  Keys operator()(const SharedRows& use) const { return use.order; }
  Keys operator()(const Selection& selection) const { return Of(*selection.input); }
  Keys operator()(const Computation& computation) const { return Of(*computation.input); }
  Keys operator()(const ConstantRows& rows) const {
    return {{catalog.Reference(rows.columns.back())}};
  }

  Keys operator()(const TableScan& scan) const {
    const auto& columns = scan.source.columns;
    auto key = std::ranges::find(columns, ScanColumn::Origin::kKey, &ScanColumn::origin);
    if (!uses_keys || key == columns.end()) return {};
    return {{catalog.Reference(scan.first_column + static_cast<uint32_t>(key - columns.begin()))}};
  }

  Keys operator()(const Ordering& ordering) const {
    return ordering.keys.empty() ? Of(*ordering.input) : ordering.keys;
  }

  Keys operator()(const Windowing& windowing) const {
    Keys keys;
    for (const ExpressionPtr& key : windowing.partition) keys.push_back({key});
    std::ranges::copy(windowing.order.empty() ? Of(*windowing.input) : windowing.order,
                      std::back_inserter(keys));
    return keys;
  }

  Keys operator()(const Unnesting& unnesting) const {
    if (!unnesting.step.ordinality) return Of(*unnesting.input);
    return Nested(*unnesting.input, {{catalog.Reference(unnesting.columns.back())}});
  }

  Keys operator()(const Joined& join) const {
    if (join.kind == JoinKind::kMark || join.kind == JoinKind::kSingle) return Of(*join.left);
    // A join has no order of its own, so the keys of a table must not precede a sorted side.
    Keys keys = Of(*join.left);
    std::ranges::copy(Of(*join.right), std::back_inserter(keys));
    return keys;
  }

  const ColumnCatalog& catalog;
  bool uses_keys = false;
};

}  // namespace

std::vector<SortKey> ImpliedOrder(const Relation& relation, const ColumnCatalog& catalog) {
  return OrderFinder{catalog}.Of(relation);
}

}  // namespace kvd::sql
