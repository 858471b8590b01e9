// The files that attempts have left on this store, and which of them are whole.
//
//   <directory>/job-7/map-3.2.1.data, .index   job, task, and the attempt: its leader's term, and
//                                              the counter
//                                              (mapreduce/dataflow/files/shuffle_file.h)
//
// Directories and files are nobody's but the store's.
#pragma once

#include <list>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "mapreduce/coordinator/state/types.h"
#include "mapreduce/dataflow/files/shuffle_file.h"
#include "proto/foundation/runtime/mutex.h"

namespace kvd::jobs {

// map-3.2.1, as files are called and logs name attempts.
std::string NameOf(const AttemptId& attempt);
// The attempt of `job` that has this name; nothing if none has.
std::optional<AttemptId> ParseName(JobId job, std::string_view name);

// Thread-safe. Add, List and Forget wait for no disk.
class JobFiles {
 public:
  // Makes the directory, or looks at what is there and removes what is not whole.
  static absl::StatusOr<std::unique_ptr<JobFiles>> Open(std::string directory);

  // Makes the directory in which an attempt of the job works, and keeps it until Leave.
  absl::StatusOr<std::string> Enter(JobId job);
  void Leave(JobId job);
  std::string PathOf(const AttemptId& attempt) const;

  // The attempt's file is whole.
  void Add(const AttemptId& attempt);
  bool Has(const AttemptId& attempt) const;
  std::vector<AttemptId> List() const;
  // Forgets the files of the job but those to keep, which are in order; none is touched. They are
  // the caller's to Remove.
  std::vector<AttemptId> Forget(JobId job, const std::vector<AttemptId>& keep);
  // Whether it was there.
  bool Forget(const AttemptId& attempt);
  // From the disk, which may take a while.
  void Remove(const std::vector<AttemptId>& attempts);

  // NOT_FOUND, DATA_LOSS. The last ones are kept open.
  absl::StatusOr<std::shared_ptr<const mapreduce::ShuffleFileReader>> Read(
      const AttemptId& attempt) const;

 private:
  using Reader = std::shared_ptr<const mapreduce::ShuffleFileReader>;

  explicit JobFiles(std::string directory) : directory_(std::move(directory)) {}
  std::string DirectoryOf(JobId job) const;
  absl::Status Load();
  absl::Status LoadJob(JobId job);
  // Unless somebody works there or something is in it.
  void RemoveDirectory(JobId job) ABSL_EXCLUSIVE_LOCKS_REQUIRED(directories_);
  // Null: it is not open.
  Reader FindOpen(const AttemptId& attempt) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void CloseReader(const AttemptId& attempt) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const std::string directory_;
  // Held while directories are made and removed.
  Mutex directories_;
  std::map<JobId, int> at_work_ ABSL_GUARDED_BY(directories_);

  mutable Mutex mutex_;
  std::set<AttemptId> whole_ ABSL_GUARDED_BY(mutex_);
  // The last one used is the first.
  mutable std::list<std::pair<AttemptId, Reader>> open_ ABSL_GUARDED_BY(mutex_);
  // Of files that are forgotten, until they are removed: closing them frees their place.
  std::list<std::pair<AttemptId, Reader>> closing_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace kvd::jobs
