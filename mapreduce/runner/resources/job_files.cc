#include "mapreduce/runner/resources/job_files.h"

#include <errno.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <charconv>

#include "absl/strings/str_cat.h"
#include "mapreduce/dataflow/files/file.h"
#include "proto/foundation/base/files.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::jobs {
namespace {

// Files that are kept open, with their indexes in memory.
constexpr size_t kOpenMax = 64;
constexpr std::string_view kJobPrefix = "job-";

absl::Status MakePrivateDirectory(const std::string& path) {
  if (mkdir(path.c_str(), 0700) == 0 || errno == EEXIST) return absl::OkStatus();
  return mapreduce::SystemError(absl::ErrnoToStatus(errno, ToAbsl("create " + path)));
}

absl::StatusOr<std::vector<std::string>> NamesIn(const std::string& path) {
  std::error_code error;
  std::vector<std::string> names;
  for (const auto& entry : ListDirectory(path, error)) names.push_back(entry.path().filename());
  if (error) return absl::ErrnoToStatus(error.value(), ToAbsl("open " + path));
  return names;
}

// Takes a number off the front of `text`, and the character behind it if it is not the end.
bool TakeNumber(std::string_view* text, char behind, uint64_t* number) {
  auto [end, error] = std::from_chars(text->data(), text->data() + text->size(), *number);
  if (error != std::errc()) return false;
  text->remove_prefix(static_cast<size_t>(end - text->data()));
  if (behind == '\0') return text->empty();
  if (text->empty() || text->front() != behind) return false;
  text->remove_prefix(1);
  return true;
}

}  // namespace

std::string NameOf(const AttemptId& attempt) {
  uint64_t low = attempt.number & ((uint64_t{1} << kAttemptBits) - 1);
  return absl::StrCat(ToString(attempt.task), ".", attempt.number >> kAttemptBits, ".", low);
}

std::optional<AttemptId> ParseName(JobId job, std::string_view name) {
  AttemptId attempt{job, {}, 0};
  std::string_view left = name;
  bool known = false;
  for (Phase phase : {Phase::kSample, Phase::kMap, Phase::kReduce}) {
    std::string prefix = absl::StrCat(ToAbsl(ToString(phase)), "-");
    if (left.substr(0, prefix.size()) != prefix) continue;
    attempt.task.phase = phase;
    left.remove_prefix(prefix.size());
    known = true;
    break;
  }
  uint64_t task = 0;
  uint64_t term = 0;
  uint64_t counter = 0;
  if (!known || !TakeNumber(&left, '.', &task) || !TakeNumber(&left, '.', &term) ||
      !TakeNumber(&left, '\0', &counter)) {
    return std::nullopt;
  }
  attempt.task.number = static_cast<uint32_t>(task);
  attempt.number = term << kAttemptBits | counter;
  // Any other way to write it names nothing.
  if (NameOf(attempt) != name) return std::nullopt;
  return attempt;
}

absl::StatusOr<std::unique_ptr<JobFiles>> JobFiles::Open(std::string directory) {
  absl::Status status = MakePrivateDirectory(directory);
  if (!status.ok()) return status;
  std::unique_ptr<JobFiles> files(new JobFiles(std::move(directory)));
  status = files->Load();
  if (!status.ok()) return status;
  return files;
}

absl::Status JobFiles::Load() {
  auto names = NamesIn(directory_);
  if (!names.ok()) return names.status();
  for (const std::string& name : *names) {
    std::string_view left = name;
    if (left.substr(0, kJobPrefix.size()) != kJobPrefix) continue;
    left.remove_prefix(kJobPrefix.size());
    uint64_t job = 0;
    if (!TakeNumber(&left, '\0', &job)) continue;
    absl::Status status = LoadJob(JobId(job));
    if (!status.ok()) return status;
  }
  return absl::OkStatus();
}

// A file is whole if it has data and index; anything else is what a crash has left.
absl::Status JobFiles::LoadJob(JobId job) {
  std::string directory = DirectoryOf(job);
  auto names = NamesIn(directory);
  if (!names.ok()) return names.status();
  std::map<std::string, int> parts;
  for (const std::string& name : *names) {
    std::string_view stem = name;
    size_t dot = stem.rfind('.');
    std::string_view suffix = dot == stem.npos ? "" : stem.substr(dot);
    stem = stem.substr(0, dot);
    bool known = (suffix == ".data" || suffix == ".index") && ParseName(job, stem);
    if (known) {
      ++parts[std::string(stem)];
    } else {
      unlink(absl::StrCat(directory, "/", name).c_str());
    }
  }
  for (const auto& [stem, count] : parts) {
    if (count == 2) {
      Add(*ParseName(job, stem));
    } else {
      mapreduce::RemoveShuffleFile(absl::StrCat(directory, "/", stem));
    }
  }
  MutexLock lock(&directories_);
  RemoveDirectory(job);
  return absl::OkStatus();
}

std::string JobFiles::DirectoryOf(JobId job) const {
  return absl::StrCat(directory_, "/", ToAbsl(kJobPrefix), job.value());
}

std::string JobFiles::PathOf(const AttemptId& attempt) const {
  return absl::StrCat(DirectoryOf(attempt.job), "/", NameOf(attempt));
}

absl::StatusOr<std::string> JobFiles::Enter(JobId job) {
  std::string directory = DirectoryOf(job);
  MutexLock lock(&directories_);
  absl::Status status = MakePrivateDirectory(directory);
  if (!status.ok()) return status;
  ++at_work_[job];
  return directory;
}

void JobFiles::Leave(JobId job) {
  MutexLock lock(&directories_);
  if (--at_work_[job] > 0) return;
  at_work_.erase(job);
  RemoveDirectory(job);
}

void JobFiles::RemoveDirectory(JobId job) {
  if (at_work_.count(job) == 0) rmdir(DirectoryOf(job).c_str());
}

void JobFiles::Add(const AttemptId& attempt) {
  MutexLock lock(&mutex_);
  whole_.insert(attempt);
}

bool JobFiles::Has(const AttemptId& attempt) const {
  MutexLock lock(&mutex_);
  return whole_.count(attempt) != 0;
}

std::vector<AttemptId> JobFiles::List() const {
  MutexLock lock(&mutex_);
  return {whole_.begin(), whole_.end()};
}

void JobFiles::CloseReader(const AttemptId& attempt) {
  auto at = std::find_if(open_.begin(), open_.end(),
                         [&](const auto& open) { return open.first == attempt; });
  if (at != open_.end()) closing_.splice(closing_.end(), open_, at);
}

std::vector<AttemptId> JobFiles::Forget(JobId job, const std::vector<AttemptId>& keep) {
  MutexLock lock(&mutex_);
  std::vector<AttemptId> gone;
  for (auto it = whole_.lower_bound({job, {Phase{0}, 0}, 0}); it != whole_.end();) {
    if (it->job != job) break;
    if (std::binary_search(keep.begin(), keep.end(), *it)) {
      ++it;
      continue;
    }
    gone.push_back(*it);
    CloseReader(*it);
    it = whole_.erase(it);
  }
  return gone;
}

bool JobFiles::Forget(const AttemptId& attempt) {
  MutexLock lock(&mutex_);
  CloseReader(attempt);
  return whole_.erase(attempt) != 0;
}

void JobFiles::Remove(const std::vector<AttemptId>& attempts) {
  std::set<JobId> jobs;
  for (const AttemptId& attempt : attempts) {
    mapreduce::RemoveShuffleFile(PathOf(attempt));
    jobs.insert(attempt.job);
  }
  std::list<std::pair<AttemptId, Reader>> closing;
  {
    MutexLock lock(&mutex_);
    closing.swap(closing_);
  }
  closing.clear();
  MutexLock lock(&directories_);
  for (JobId job : jobs) RemoveDirectory(job);
}

JobFiles::Reader JobFiles::FindOpen(const AttemptId& attempt) const {
  auto at = std::find_if(open_.begin(), open_.end(),
                         [&](const auto& open) { return open.first == attempt; });
  if (at == open_.end()) return nullptr;
  open_.splice(open_.begin(), open_, at);
  return at->second;
}

absl::StatusOr<JobFiles::Reader> JobFiles::Read(const AttemptId& attempt) const {
  {
    MutexLock lock(&mutex_);
    if (whole_.count(attempt) == 0) {
      return absl::NotFoundError(absl::StrCat("there is no file for ", ToString(attempt)));
    }
    if (Reader open = FindOpen(attempt)) return open;
  }
  auto reader = mapreduce::ShuffleFileReader::Open(PathOf(attempt));
  if (!reader.ok()) return reader.status();
  // Closed when nobody waits for the lock: the file may be gone, and its room is freed then.
  std::list<std::pair<AttemptId, Reader>> old;
  MutexLock lock(&mutex_);
  // Who was forgotten meanwhile must not stay open for long: it takes room on the disk.
  if (whole_.count(attempt) == 0) return reader;
  // Another thread may have opened it as well.
  if (Reader open = FindOpen(attempt)) return open;
  open_.emplace_front(attempt, *reader);
  if (open_.size() > kOpenMax) old.splice(old.begin(), open_, std::prev(open_.end()));
  return reader;
}

}  // namespace kvd::jobs
