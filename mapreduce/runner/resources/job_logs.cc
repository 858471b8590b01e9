#include "mapreduce/runner/resources/job_logs.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <charconv>
#include <filesystem>
#include <fstream>
#include <system_error>

#include "absl/strings/str_cat.h"
#include "mapreduce/runner/resources/job_files.h"
#include "proto/foundation/base/files.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::jobs {
namespace {

constexpr std::string_view kPrefix = "job-";
constexpr std::string_view kSuffix = ".log";
constexpr uint64_t kDayMillis = uint64_t{86'400} * 1'000;
constexpr uint64_t kSweepMillis = uint64_t{3'600} * 1'000;

std::string Escape(std::string_view text) {
  std::string out;
  for (char c : text) {
    if (c == '\n') {
      out += "\\n";
    } else if (c == '\\') {
      out += "\\\\";
    } else {
      out += c;
    }
  }
  return out;
}

std::string Unescape(std::string_view text) {
  std::string out;
  for (size_t i = 0; i < text.size(); ++i) {
    bool escaped = text[i] == '\\' && i + 1 < text.size();
    if (escaped) ++i;
    out += escaped && text[i] == 'n' ? '\n' : text[i];
  }
  return out;
}

// False if the line is malformed: a full disk may have cut it.
bool ParseLine(std::string_view line, LogLine* out) {
  auto [end, error] = std::from_chars(line.data(), line.data() + line.size(), out->millis);
  line.remove_prefix(static_cast<size_t>(end - line.data()));
  size_t task_end = line.find('\t', 1);
  if (error != std::errc() || line.empty() || line[0] != '\t' || task_end == line.npos) {
    return false;
  }
  out->task = line.substr(1, task_end - 1);
  out->text = Unescape(line.substr(task_end + 1));
  return true;
}

}  // namespace

JobLogs::JobLogs(std::string directory, LogOptions options, std::function<uint64_t()> wall_millis)
    : directory_(std::move(directory)), options_(options), wall_millis_(std::move(wall_millis)) {
  mkdir(directory_.c_str(), 0700);
  MutexLock lock(&mutex_);
  std::error_code ignored;
  for (const std::filesystem::directory_entry& entry : ListDirectory(directory_, ignored)) {
    std::string name = entry.path().filename().string();
    uint64_t job = 0;
    bool known = name.size() > kPrefix.size() + kSuffix.size() && name.rfind(kPrefix, 0) == 0;
    if (known) std::from_chars(name.data() + kPrefix.size(), name.data() + name.size(), job);
    struct stat info;
    if (stat(entry.path().c_str(), &info) != 0 || PathOf(JobId(job)) != entry.path()) continue;
    auto bytes = static_cast<uint64_t>(info.st_size);
    jobs_[JobId(job)] = {bytes, static_cast<uint64_t>(info.st_mtime) * 1'000};
    bytes_ += bytes;
  }
  Sweep(wall_millis_());
}

std::string JobLogs::PathOf(JobId job) const {
  return absl::StrCat(directory_, "/", ToAbsl(kPrefix), job.value(), ToAbsl(kSuffix));
}

std::map<JobId, JobLogs::Known>::iterator JobLogs::Remove(std::map<JobId, Known>::iterator log) {
  unlink(PathOf(log->first).c_str());
  bytes_ -= log->second.bytes;
  return jobs_.erase(log);
}

void JobLogs::Sweep(uint64_t now) {
  swept_ = now;
  for (auto it = jobs_.begin(); it != jobs_.end();) {
    bool old = it->second.changed + options_.days_max * kDayMillis < now;
    it = old ? Remove(it) : std::next(it);
  }
  while (bytes_ > options_.bytes_max && jobs_.size() > 1) {
    Remove(std::min_element(jobs_.begin(), jobs_.end(), [](const auto& a, const auto& b) {
      return a.second.changed < b.second.changed;
    }));
  }
}

void JobLogs::Add(const AttemptId& attempt, std::string_view text) {
  uint64_t now = wall_millis_();
  std::string line = absl::StrCat(now, "\t", NameOf(attempt), "\t", Escape(text), "\n");
  MutexLock lock(&mutex_);
  Known& job = jobs_[attempt.job];
  if (job.full) return;
  job.full = job.bytes + line.size() > options_.job_bytes_max;
  if (job.full) {
    line = absl::StrCat(now, "\t", NameOf(attempt), "\tthe log is full: ", options_.job_bytes_max,
                        " B are kept on each store\n");
  }
  std::ofstream(PathOf(attempt.job), std::ios::app | std::ios::binary) << line;
  job.bytes += line.size();
  job.changed = now;
  bytes_ += line.size();
  if (bytes_ > options_.bytes_max || now >= swept_ + kSweepMillis) Sweep(now);
}

std::vector<LogLine> JobLogs::Read(JobId job) const {
  MutexLock lock(&mutex_);
  std::vector<LogLine> lines;
  std::ifstream in(PathOf(job), std::ios::binary);
  for (std::string line; std::getline(in, line);) {
    LogLine parsed;
    if (ParseLine(line, &parsed)) lines.push_back(std::move(parsed));
  }
  std::stable_sort(lines.begin(), lines.end(),
                   [](const LogLine& a, const LogLine& b) { return a.millis < b.millis; });
  return lines;
}

}  // namespace kvd::jobs
