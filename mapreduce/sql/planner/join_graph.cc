#include "mapreduce/sql/planner/join_graph.h"

#include <algorithm>
#include <numeric>
#include <tuple>
#include <utility>

namespace kvd::sql {

JoinGraph::JoinGraph(std::vector<Input> inputs, const Expressions& conditions)
    : inputs_(std::move(inputs)),
      edges_(inputs_.size()),
      places_(inputs_.size()),
      reducers_(inputs_.size()) {
  auto input_of = [this](const ExpressionPtr& side) -> size_t {
    return std::ranges::find_if(
               inputs_, [&](const Input& input) { return ReadsOnly(*side, input.columns); }) -
           inputs_.begin();
  };
  for (const ExpressionPtr& condition : conditions) {
    if (condition->kind != Expression::Kind::kCompare || condition->number != kEqual) continue;
    const size_t a = input_of(condition->arguments[0]), b = input_of(condition->arguments[1]);
    if (a == b || std::max(a, b) == inputs_.size()) continue;
    edges_[a][b].push_back(condition);
    edges_[b][a].push_back(condition);
  }
  std::vector<size_t> by_size(inputs_.size());
  std::iota(by_size.begin(), by_size.end(), 0);
  std::ranges::stable_sort(by_size, std::greater(), [this](size_t i) {
    return std::pair(!inputs_[i].broadcast, inputs_[i].bytes);
  });
  for (size_t input : by_size) {
    if (places_[input].component == SIZE_MAX) MeasureFrom(input);
  }
}

void JoinGraph::MeasureFrom(size_t root) {
  // Below this size, a further stage costs more than any order of the joins.
  constexpr uint64_t kReducedBytesMin = 64 << 10;
  // An input this much smaller than its neighbour may have only some of the neighbour's keys.
  constexpr uint64_t kSmallerFactor = 16;
  places_[root] = {components_++, 0};
  std::vector<std::pair<size_t, size_t>> reached = {{root, root}};  // with the input before it
  for (size_t next = 0; next < reached.size(); ++next) {
    const size_t input = reached[next].first;
    for (const auto& [neighbour, equalities] : edges_[input]) {
      if (places_[neighbour].component != SIZE_MAX) continue;
      places_[neighbour] = places_[input];
      ++places_[neighbour].distance;
      reached.emplace_back(neighbour, input);
    }
  }
  if (inputs_[root].bytes < kReducedBytesMin) return;
  for (auto edge = reached.rbegin(); edge != reached.rend(); ++edge) {
    const auto [input, before] = *edge;
    const Input& small = inputs_[input];
    if (before == root || !small.broadcast || !small.plain_scan) continue;
    if (Removes(input) || small.bytes <= inputs_[before].bytes / kSmallerFactor)
      reducers_[before].push_back(input);
  }
}

bool JoinGraph::Removes(size_t input) const {
  return inputs_[input].filtered || !reducers_[input].empty();
}

std::vector<size_t> JoinGraph::Order() const {
  std::vector<size_t> order(inputs_.size());
  std::iota(order.begin(), order.end(), 0);
  std::ranges::stable_sort(order, {}, [this](size_t i) {
    const Input& input = inputs_[i];
    // A large input is more likely to be joined by its key than one of middle size.
    uint64_t size = input.broadcast ? input.bytes : UINT64_MAX - input.bytes;
    return std::tuple(places_[i].component, places_[i].distance, !input.broadcast, !Removes(i),
                      size);
  });
  return order;
}

}  // namespace kvd::sql
