// A job's functions on a few rows, so that who writes them sees what they do.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "mapreduce/coordinator/state/spec.h"
#include "mapreduce/coordinator/state/types.h"
#include "mapreduce/runner/resources/cancellation.h"
#include "mapreduce/worker/host/guest_session.h"

namespace kvd::jobs {

struct Row {
  std::string key;
  std::string value;

  bool operator==(const Row&) const = default;
};

struct DryRunResult {
  struct Emit {
    std::string record;  // the key that it was emitted for; empty: at the end
    std::string key;
    std::string value;

    bool operator==(const Emit&) const = default;
  };
  uint32_t records = 0;     // that map was called with
  std::vector<Emit> emits;  // of map, the first ones
  uint64_t emitted = 0;
  std::vector<Row> output;  // of the whole job, the first rows
  uint64_t output_rows = 0;
  std::vector<std::string> log;
  Counters counters;
  absl::Status error;  // what ended it before its time
};

inline constexpr size_t kDryRunListed = 1'000;             // emits, rows and lines of the log
inline constexpr size_t kDryRunListedBytes = 4 << 20;      // of emits and of rows
inline constexpr uint64_t kDryRunOutputBytes = 256 << 20;  // that map may emit
inline constexpr std::chrono::seconds kDryRunTime{20};

// `memory_max`: bytes in this process, whatever the limits say. `directory` is there, for files
// that are gone when this returns. Blocks, until `over` is set at the latest; thread-safe.
DryRunResult DryRun(const JobSpec& spec, const JobLimits& limits, const std::vector<Row>& rows,
                    uint64_t memory_max, const mapreduce::GuestHost& guests,
                    const std::string& directory, const Cancellation& over);

}  // namespace kvd::jobs
