// The parts of files that did not become a record of their own, by reason. Pure.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <vector>

namespace kvd::files {

// In a table, a text or JSON lines, each line either begins a record or is counted here.
class Omissions {
 public:
  enum Reason {
    kSkipped,
    kHeader,
    kRepeatedHeader,
    kComment,
    kBlank,
    kEmptyRow,
    kContinued,   // stored, as part of a row that began on an earlier line
    kJsonMember,  // beside the array of --records; counts members, not lines
    kReasons
  };

  // `line`: the first of them, from 1.
  void Add(Reason reason, uint64_t line, uint64_t count = 1);
  // Adds those of one file.
  void Merge(const Omissions& other, const std::string& path);

  uint64_t count(Reason reason) const { return tallies_[reason].count; }
  // One line of the summary for each reason that occurred.
  std::vector<std::string> Describe() const;
  // An object with a count for each reason that occurred.
  std::string Json() const;

 private:
  struct Tally {
    uint64_t count = 0;
    std::string first;  // LINE, or after Merge PATH:LINE
  };
  std::array<Tally, kReasons> tallies_;
};

}  // namespace kvd::files
