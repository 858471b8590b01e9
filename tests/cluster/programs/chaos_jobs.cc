#include "tests/cluster/programs/chaos_jobs.h"

#include <map>
#include <thread>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "client/tools/admin/cluster_client.h"
#include "proto/foundation/base/check.h"
#include "proto/types/key_range.h"
#include "tests/cluster/jobs/job_fixture.h"

namespace kvd {
namespace {

using Clock = std::chrono::steady_clock;
using std::chrono::milliseconds;

constexpr int kStores = 4;
constexpr std::chrono::minutes kPatience(3);

double SecondsSince(Clock::time_point begin) {
  return std::chrono::duration<double>(Clock::now() - begin).count();
}

void Pause(Random& random, uint64_t most_ms) {
  std::this_thread::sleep_for(milliseconds(random.Below(most_ms + 1)));
}

std::string RowKey(size_t number) { return absl::StrFormat("text/%07d", number); }

// Where two outputs part.
std::string Difference(const std::string& expected, const std::string& seen) {
  size_t at = 0;
  while (at < expected.size() && at < seen.size() && expected[at] == seen[at]) ++at;
  size_t from = at < 40 ? 0 : at - 40;
  return absl::StrCat("the output has ", seen.size(), " bytes, undisturbed it has ",
                      expected.size(), "; they part at ", at, ": \"", seen.substr(from, 80),
                      "\", not \"", expected.substr(from, 80), "\"");
}

}  // namespace

ChaosJobs::ChaosJobs(size_t bytes)
    : cluster_(kStores, {"--cores", "4", "--job-threads", "2"}),
      client_(cluster_.Connect(std::chrono::seconds(60))),
      jobs_(ConnectJobs(cluster_)),
      controller_(AllAddresses(), std::chrono::seconds(20)),
      rows_([&] {
        Rows rows = HeaderText("text/", bytes);
        absl::Status status = PutRows(client_.get(), rows);
        KVD_CHECK_MSG(status.ok(), std::string(status.message()));
        return rows.size();
      }()) {
  MakeKinds();
  v1::BeginRequest split;
  for (size_t i = 1; i < 8; ++i) {
    split.mutable_split()->set_key(RowKey(rows_ * i / 8));
    (void)controller_.Call(&v1::Controller::Stub::Begin, split);
  }
  for (const char* key : {"counts/H", "counts/b", "counts/m", "copied/", "text/"}) {
    split.mutable_split()->set_key(key);
    (void)controller_.Call(&v1::Controller::Stub::Begin, split);
  }
  Finished scattered = cluster_.Kvctl({"--timeout-ms", "50000", "shard", "scatter"});
  KVD_CHECK_MSG(scattered.exit_code == 0, scattered.output);
}

void ChaosJobs::MakeKinds() {
  JobOutput csv;
  csv.kind = JobOutput::Kind::kCsv;
  kinds_ = {{"word-count", RecipeOver("word-count", "text/", JobOutput::Replace("counts/")), ""},
            {"inverted-index", RecipeOver("inverted-index", "text/", csv), ""},
            {"copy", RecipeOver("copy", "text/", JobOutput::Replace("copied/")), ""},
            {"lua-words", RecipeOver("word-count", "text/", JobOutput::Replace("counts/")), ""}};
  kinds_[2].spec.inputs = {JobInput::Range(RowKey(0), RowKey(rows_ / 5))};
  kinds_[3].spec.map = SlowWords(1'000'000);
  for (Kind& kind : kinds_) {
    kind.spec.slice_bytes = 1 << 20;
    if (kind.spec.recipe != "copy") kind.spec.reducers = 5;
  }
}

absl::StatusOr<uint64_t> ChaosJobs::Submit(const Kind& kind) {
  const std::string& prefix = kind.spec.output.prefix;
  if (!prefix.empty()) {
    auto deleted = client_->DeleteRange(prefix, PrefixEnd(prefix));
    if (!deleted.ok()) return deleted.status();
  }
  return jobs_->Submit(kind.spec);
}

absl::StatusOr<std::string> ChaosJobs::OutputOf(const Kind& kind, uint64_t job) {
  std::string all;
  auto add = [&all](const auto& key, const auto& value) {
    absl::StrAppend(&all, key, "\t", value, "\n");
  };
  if (kind.spec.output.prefix.empty()) {
    auto rows = ResultOf(jobs_.get(), job);
    if (!rows.ok()) return rows.status();
    for (const auto& [key, value] : *rows) add(key, value);
    return all;
  }
  auto rows = RowsUnder(client_.get(), kind.spec.output.prefix);
  if (!rows.ok()) return rows.status();
  for (const auto& [key, value] : *rows) add(key, value);
  return all;
}

std::string ChaosJobs::Prepare() {
  if (!AwaitWhole()) return "the cluster does not become whole";
  for (Kind& kind : kinds_) {
    auto begin = Clock::now();
    auto job = Submit(kind);
    if (!job.ok()) return absl::StrCat(kind.name, ": ", std::string(job.status().message()));
    auto over = jobs_->Wait(*job, kPatience);
    if (!over.ok() || over->state != JobState::kDone) {
      return absl::StrCat(kind.name, " fails undisturbed: ",
                          over.ok() ? over->reason : std::string(over.status().message()));
    }
    kind.seconds = SecondsSince(begin);
    auto output = OutputOf(kind, *job);
    if (!output.ok()) return std::string(output.status().message());
    kind.output = *std::move(output);
  }
  // The simplest one is known without any job.
  Rows text = *RowsUnder(client_.get(), "text/");
  std::string counts;
  for (const auto& [word, count] : CountedWords(text)) {
    absl::StrAppend(&counts, word, "\t", count, "\n");
  }
  return counts == kinds_[0].output ? "" : Difference(counts, kinds_[0].output);
}

ChaosReport ChaosJobs::Run(uint64_t seed) {
  Random random(seed);
  const Kind& kind = kinds_[random.Below(kinds_.size())];
  ChaosReport report;
  report.job = kind.name;
  if (!AwaitWhole()) {
    report.problem = "the cluster does not become whole again";
    return report;
  }
  auto job = Submit(kind);
  if (!job.ok()) {
    report.problem = std::string(job.status().message());
    return report;
  }
  auto begin = Clock::now();
  uint64_t times = random.Between(1, 3);
  for (uint64_t i = 0; i < times; ++i) {
    Pause(random, static_cast<uint64_t>(kind.seconds * 600));
    auto now = jobs_->Get(*job);
    if (now.ok() && IsOver(now->state)) break;
    report.done.push_back(Disturb(random));
  }
  auto over = jobs_->Wait(*job, kPatience);
  report.seconds = SecondsSince(begin);
  if (!over.ok() || over->state != JobState::kDone) {
    report.problem = over.ok() ? absl::StrCat("it failed: ", over->reason)
                               : std::string(over.status().message());
    return report;
  }
  for (const JobPhase& phase : over->phases) report.reruns += phase.reruns;
  auto output = OutputOf(kind, *job);
  if (!output.ok()) {
    report.problem = std::string(output.status().message());
  } else if (*output != kind.output) {
    report.problem = Difference(kind.output, *output);
  }
  return report;
}

std::string ChaosJobs::Logs() const {
  std::string all;
  for (int n = 1; n <= cluster_.size(); ++n)
    absl::StrAppend(&all, "--- store ", n, "\n", cluster_.Log(n));
  return all;
}

}  // namespace kvd
