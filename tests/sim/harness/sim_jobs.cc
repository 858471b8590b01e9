#include "tests/sim/harness/sim_jobs.h"

#include <algorithm>
#include <optional>

#include "mapreduce/coordinator/agent.h"
#include "proto/foundation/base/check.h"
#include "proto/foundation/encoding/codec.h"
#include "proto/foundation/encoding/crc32c.h"
#include "server/cluster/jobs/output_page.h"

namespace kvd::sim {
namespace {

constexpr uint64_t kPageRows = 3;
constexpr double kFailing = 0.03;

uint32_t PartitionOf(const std::string& key, const jobs::Assignment& a) {
  if (a.splitters.empty()) return Crc32c(key) % a.partitions;
  auto after = std::upper_bound(a.splitters.begin(), a.splitters.end(), key);
  return static_cast<uint32_t>(after - a.splitters.begin());
}

}  // namespace

template <class T>
void SimJobs::Answer(absl::StatusOr<T> answer, Done<T> done) {
  loop_->Post(
      [answer = std::move(answer), done = std::move(done)]() mutable { done(std::move(answer)); });
}

void SimJobs::Start(const jobs::Assignment& assignment) {
  auto work = std::make_shared<Work>();
  work->assignment = assignment;
  work->result.id = assignment.id;
  running_[assignment.id] = work;
  Later(work, assignment.id.task.phase == jobs::Phase::kReduce ? &SimJobs::Fetch : &SimJobs::Read);
}

void SimJobs::Later(const WorkPtr& work, void (SimJobs::*step)(const WorkPtr&)) {
  work->timer = loop_->After(milliseconds(loop_->random().Between(1, 200)),
                             [this, step, weak = std::weak_ptr<Work>(work)] {
                               WorkPtr work = weak.lock();
                               if (work == nullptr) return;
                               auto fired = std::move(work->timer);
                               MayWaitForDisk may_wait;  // a thread of its own does this
                               (this->*step)(work);
                             });
}

void SimJobs::Read(const WorkPtr& work) {
  work->rows.clear();
  v1::ScanRequest request;
  const jobs::Assignment& a = work->assignment;
  request.mutable_range()->set_start(a.slice.range.start);
  request.mutable_range()->set_end(a.slice.range.end);
  request.mutable_read()->set_consistency(v1::ReadOptions::SNAPSHOT);
  request.mutable_read()->set_timestamp(a.at.value());
  request.set_page_bytes(1024);
  work->scan = std::make_shared<service::ScanReader>(loop_, &node_->dispatcher(), request);
  scans_.push_back(work->scan);
  ReadOn(work);
}

void SimJobs::ReadOn(const WorkPtr& work) {
  work->scan->Next([this, weak = std::weak_ptr<Work>(work)](absl::StatusOr<v1::ScanResponse> page) {
    WorkPtr work = weak.lock();
    if (work == nullptr) return;
    // Pins keep what is read: nothing but leaders and networks is ever missing.
    KVD_CHECK_MSG(!absl::IsInvalidArgument(page.status()) && !absl::IsOutOfRange(page.status()),
                  page.status().ToString());
    if (!page.ok()) return Later(work, &SimJobs::Read);
    for (const auto& row : page->rows()) work->rows.emplace_back(row.key(), row.version().value());
    page->done() ? Leave(work) : ReadOn(work);
  });
}

void SimJobs::Fetch(const WorkPtr& work) {
  const jobs::Assignment& a = work->assignment;
  if (work->source == a.sources.size()) {
    if (!work->result.lost.empty()) return Finish(work, jobs::Outcome::kFetchFailed);
    std::sort(work->rows.begin(), work->rows.end());
    return Leave(work);
  }
  const jobs::Source& source = a.sources[work->source];
  jobs::AttemptId map{a.id.job, source.task(), source.attempt};
  if (source.store == store_) return TakePart(work, PartOf(map, a.id.task.number));
  internal::v1::StoreRequest request;
  *request.mutable_job_part()->mutable_attempt() = node::ToMessage(map);
  request.mutable_job_part()->set_partition(a.id.task.number);
  node_->caller().ToStore(source.store, std::move(request), milliseconds(1'000),
                          [this, weak = std::weak_ptr<Work>(work)](auto told) {
                            WorkPtr work = weak.lock();
                            if (work == nullptr) return;
                            if (!told.ok()) return TakePart(work, told.status());
                            TakePart(work, told->job_part().bytes());
                          });
}

void SimJobs::TakePart(const WorkPtr& work, const absl::StatusOr<std::string>& bytes) {
  const jobs::Source& source = work->assignment.sources[work->source++];
  if (bytes.ok()) {
    Reader r(*bytes);
    for (uint64_t rows = r.Varint(); rows > 0; --rows) {
      std::string key(r.Bytes());
      work->rows.emplace_back(std::move(key), std::string(r.Bytes()));
    }
    KVD_CHECK(r.Done());
  } else {
    bool damaged = absl::IsNotFound(bytes.status()) || absl::IsDataLoss(bytes.status());
    work->result.lost.push_back({source.number, source.attempt, damaged});
  }
  Fetch(work);
}

void SimJobs::Leave(const WorkPtr& work) {
  const jobs::Assignment& a = work->assignment;
  if (loop_->random().Chance(kFailing)) return Finish(work, jobs::Outcome::kFailed);
  if (a.sample_bytes != 0) {
    for (const auto& [key, value] : work->rows) work->result.sample.push_back({Crc32c(key), key});
    return Finish(work, jobs::Outcome::kDone);
  }
  SimJobDisk::File file;
  file.partitions.resize(a.partitions);
  std::string all;
  for (const auto& [key, value] : work->rows) {
    file.partitions[PartitionOf(key, a)].emplace_back(key, value);
    all.append(key).append(value);
  }
  jobs::Output& output = work->result.output;
  output.hash = {all.size(), Crc32c(all)};
  output.bytes = all.size();
  output.records = work->rows.size();
  disk_->files[a.id] = std::move(file);
  Finish(work, jobs::Outcome::kDone);
}

void SimJobs::Finish(const WorkPtr& work, jobs::Outcome outcome) {
  work->result.outcome = outcome;
  if (outcome != jobs::Outcome::kDone) work->result.reason = "simulated";
  running_.erase(work->assignment.id);
  if (agent_ != nullptr) agent_->OnFinished(std::move(work->result), loop_->Now());
}

void SimJobs::Cancel(const jobs::AttemptId& attempt) {
  running_.erase(attempt);
  disk_->files.erase(attempt);
}

void SimJobs::Drop(jobs::JobId job, const std::vector<jobs::AttemptId>& keep) {
  std::erase_if(disk_->files, [&](const auto& file) {
    return file.first.job == job && !std::binary_search(keep.begin(), keep.end(), file.first);
  });
}

std::vector<jobs::AttemptId> SimJobs::Files() const {
  std::vector<jobs::AttemptId> attempts;
  for (const auto& [attempt, file] : disk_->files) attempts.push_back(attempt);
  return attempts;
}

absl::StatusOr<const SimJobDisk::File*> SimJobs::Find(const jobs::AttemptId& attempt) const {
  auto it = disk_->files.find(attempt);
  if (it == disk_->files.end()) return absl::NotFoundError("there is no such file");
  if (it->second.damaged) return absl::DataLossError("it is damaged");
  return &it->second;
}

absl::StatusOr<std::string> SimJobs::PartOf(const jobs::AttemptId& attempt,
                                            uint32_t partition) const {
  auto file = Find(attempt);
  if (!file.ok()) return file.status();
  const Rows& rows = (*file)->partitions.at(partition);
  std::string bytes;
  Writer w(&bytes);
  w.Varint(rows.size());
  for (const auto& [key, value] : rows) {
    w.Bytes(key);
    w.Bytes(value);
  }
  return bytes;
}

void SimJobs::ReadOutput(const node::OutputPageRequest& request, Done<node::OutputPage> done) {
  auto file = Find(request.attempt);
  if (!file.ok()) return Answer<node::OutputPage>(file.status(), std::move(done));
  node::OutputPageMaker maker(request, SIZE_MAX, kPageRows);
  const Rows& rows = (*file)->partitions.at(0);
  size_t next = request.from;
  while (next < rows.size() && maker.Add(rows[next].first, rows[next].second)) ++next;
  maker.page().done = next == rows.size();
  if (!maker.status().ok()) return Answer<node::OutputPage>(maker.status(), std::move(done));
  Answer<node::OutputPage>(std::move(maker.page()), std::move(done));
}

void SimJobs::ReadPart(const internal::v1::JobPartRequest& request, Done<std::string> done) {
  Answer(PartOf(node::FromMessage(request.attempt()), request.partition()), std::move(done));
}

// Simulated attempts read their input with scans.
void SimJobs::ReadInput(const internal::v1::JobInputRequest&,
                        Done<internal::v1::JobInputResponse> done) {
  Answer<internal::v1::JobInputResponse>(absl::UnimplementedError("input"), std::move(done));
}

// Outputs are in keys, and no code is a user's.
void SimJobs::ReadRows(const internal::v1::JobRowsRequest&,
                       Done<internal::v1::JobRowsResponse> done) {
  Answer<internal::v1::JobRowsResponse>(absl::UnimplementedError("rows"), std::move(done));
}
void SimJobs::ReadLog(jobs::JobId, Done<v1::FetchLogResponse> done) {
  Answer<v1::FetchLogResponse>(v1::FetchLogResponse(), std::move(done));
}
void SimJobs::Cut(std::function<absl::StatusOr<internal::v1::JobCutResponse>()> cut,
                  Done<internal::v1::JobCutResponse> done) {
  loop_->Post([cut = std::move(cut), done = std::move(done)] {
    std::optional<MayWaitForDisk> may_wait(std::in_place);
    auto answer = cut();
    may_wait.reset();
    done(std::move(answer));
  });
}
void SimJobs::Check(const jobs::JobSpec&, Done<jobs::Nothing> done) {
  Answer<jobs::Nothing>(jobs::Nothing(), std::move(done));
}
void SimJobs::Compile(std::function<absl::Status()> compile, Done<jobs::Nothing> done) {
  absl::StatusOr<jobs::Nothing> result = jobs::Nothing();
  if (absl::Status status = compile(); !status.ok()) result = status;
  Answer(std::move(result), std::move(done));
}

void SimJobs::DryRun(const jobs::JobSpec&, uint32_t, Done<v1::DryRunResponse> done) {
  Answer<v1::DryRunResponse>(absl::UnimplementedError("dry runs"), std::move(done));
}

}  // namespace kvd::sim
