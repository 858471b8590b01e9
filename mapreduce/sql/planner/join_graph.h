// Chooses the order of inner joins from the sizes of their inputs and the equalities between them.
// Pure.
//
// The largest input is streamed past the others. They follow by their distance from it: in a star
// or snowflake schema, that follows the foreign keys. Among inputs at one distance, those come
// first that need no shuffle, and then those that remove rows.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "mapreduce/sql/logical/relation.h"

namespace kvd::sql {

class JoinGraph {
 public:
  struct Input {
    ColumnSet columns;
    uint64_t bytes = 0;
    bool broadcast = false;  // it is small enough
    bool filtered = false;
    bool plain_scan = false;  // it reads no stage, so that several stages can repeat it
  };

  JoinGraph(std::vector<Input> inputs, const Expressions& conditions);

  // Indexes of the inputs.
  std::vector<size_t> Order() const;
  // The small inputs that come after `input`, and probably match few of its rows. A semi-join with
  // them removes the others before they multiply the streamed rows.
  const std::vector<size_t>& ReducersOf(size_t input) const { return reducers_[input]; }
  const Expressions& Equalities(size_t a, size_t b) const { return edges_[a].at(b); }

 private:
  // Gives distances to the inputs that are connected to `root`.
  void MeasureFrom(size_t root);
  bool Removes(size_t input) const;

  const std::vector<Input> inputs_;
  std::vector<std::map<size_t, Expressions>> edges_;
  // A component has the inputs that equalities connect. Distances count from its largest input.
  struct Place {
    size_t component = SIZE_MAX;
    size_t distance = 0;
  };
  std::vector<Place> places_;
  size_t components_ = 0;
  std::vector<std::vector<size_t>> reducers_;
};

}  // namespace kvd::sql
