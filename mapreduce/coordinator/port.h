// How the coordinator reaches the world. Calls may fail, be late, or be carried out though their
// answer is lost; each is asked again until it is answered, by this leader or a later one, so each
// must be idempotent. Lives on the controller's loop.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "mapreduce/coordinator/state/spec.h"
#include "mapreduce/coordinator/state/types.h"

namespace kvd::jobs {

struct Staged {
  // Partitions whose file could not be read: it is gone or damaged. Then nothing else counts.
  std::vector<uint32_t> lost;
  std::string result;  // of an INLINE output: its rows
  // Of an INLINE output: why its rows can't be kept with the job. It is to be in files instead.
  std::string to_files;
  Timestamp at;  // KEYS: since when they are to be seen
};

struct QueryPlan {
  Graph graph;
  std::vector<Slice> slices;  // of the stages that scan, in their order
};

// A continuous job that has failed permanently after it published an output.
struct EndedView {
  JobId job;
  std::string prefix;
};

struct Nothing {};

class Port {
 public:
  virtual ~Port() = default;

  template <class T>
  using Done = std::function<void(absl::StatusOr<T>)>;

  // A file that a partition is cut from.
  struct Winner {
    AttemptId attempt;
    StoreId store;
    Hash hash;
  };

  // A time at or above that of every write to the inputs, or to their descriptors, which was
  // acknowledged before the call.
  virtual void Now(const JobSpec& spec, Done<Timestamp> done) = 0;
  // Cuts the inputs, in the order of their keys, into slices of about spec.slice_bytes, which
  // together are exactly the inputs; at most kSlicesMax. Before it answers, every group of the
  // inputs has logged a clock advance to `at`: no write takes a timestamp at or below it any more.
  virtual void Cut(const JobKey& job, const JobSpec& spec, Timestamp at,
                   Done<std::vector<Slice>> done) = 0;
  // For a query, instead of Cut: compiles it for `spec.tables`, and cuts its scans. Advances the
  // clocks of their groups as Cut does. INVALID_ARGUMENT fails the job.
  virtual void PlanQuery(const JobKey& job, const JobSpec& spec, Timestamp at,
                         Done<QueryPlan> done) = 0;
  // Numbers of the slices that may have a write above `since`, up to `at`. Advances clocks as Cut
  // does.
  virtual void Changed(const JobSpec& spec, std::vector<KeyRange> slices, Timestamp since,
                       Timestamp at, Done<std::vector<uint32_t>> done) = 0;
  // The value of JobSpec::tables for a run that reads at `at`. FAILED_PRECONDITION while a table is
  // incomplete. A port without descriptors leaves the tables as they are.
  virtual void ResolveTables(const JobSpec& spec, Timestamp /*at*/,
                             Done<std::vector<InputTable>> done) {
    done(spec.tables);
  }
  // Whether the rows or descriptors of the output may have a write above `since`, up to `at`. False
  // for a port whose outputs only jobs write.
  virtual void OutputChanged(const JobSpec& /*spec*/, Timestamp /*since*/, Timestamp /*at*/,
                             Done<bool> done) {
    done(false);
  }
  // Omits the jobs whose failure a user has dismissed.
  virtual std::vector<EndedView> EndedViews() const { return {}; }
  // Whether the failure or the replacement of a continuous job that writes to `prefix` is known
  // only from the job history so far.
  virtual bool HasUnrecordedFailure(const std::string& /*prefix*/) const { return false; }
  // Stores that have the slice's data now, the ones that should rather read it first. Asked often:
  // from memory, as far as is known.
  virtual std::vector<StoreId> Holders(const Slice& slice) = 0;
  // KEYS: has all rows of the winners written where nobody sees them yet, and the prefix locked.
  // INLINE: fetches them. INVALID_ARGUMENT if they can't be (a key twice, keys that no job has
  // written and that may not be replaced): the job fails.
  virtual void Stage(const JobKey& job, const JobSpec& spec, const std::vector<Winner>& winners,
                     Done<Staged> done) = 0;
  // It is decided: shows what was staged, to whoever reads at `at` or later. Only of KEYS is there
  // anything to be done.
  virtual void Publish(const JobKey& job, const JobSpec& spec, Timestamp at,
                       Done<Nothing> done) = 0;
  // The job is over. Takes locks, and what was staged and is not shown, away; what comes late of a
  // Stage of this job is refused from now on.
  virtual void Sweep(const JobKey& job, const JobSpec& spec, bool published,
                     Done<Nothing> done) = 0;
};

}  // namespace kvd::jobs
