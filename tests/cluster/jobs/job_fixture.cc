#include "tests/cluster/jobs/job_fixture.h"

#include <filesystem>
#include <fstream>
#include <iostream>

#include "absl/strings/str_cat.h"
#include "client/tools/admin/cluster_client.h"
#include "proto/foundation/base/check.h"

namespace kvd {
namespace {

// Far more than any job here needs: a job that hangs is told of, and does not hold up the rest.
constexpr std::chrono::minutes kPatience(3);

}  // namespace

std::unique_ptr<Jobs> ConnectJobs(const MiniCluster& cluster) {
  ClientOptions options;
  options.deadline = std::chrono::seconds(30);
  options.addresses.clear();
  for (int n = 1; n <= cluster.size(); ++n) options.addresses.push_back(cluster.Address(n));
  auto jobs = Jobs::Connect(options);
  KVD_CHECK(jobs.ok());
  return *std::move(jobs);
}

int ControllerLeader(const MiniCluster& cluster) {
  int leader = 0;
  client::ClusterClient caller({}, std::chrono::seconds(1));
  MiniCluster::Await([&] {
    for (int n = 1; n <= cluster.size() && leader == 0; ++n) {
      if (!cluster.Running(n)) continue;
      auto status = caller.StatusOf(cluster.Address(n));
      if (!status.ok()) continue;
      for (const v1::GroupStatus& group : status->groups()) {
        if (group.group_id() == 1 && group.role() == v1::GroupStatus::LEADER) leader = n;
      }
    }
    return leader != 0;
  });
  return leader;
}

std::set<pid_t> WorkersOf(const MiniCluster& cluster, int n) {
  std::set<pid_t> workers;
  std::error_code gone;
  std::filesystem::directory_iterator threads(absl::StrCat("/proc/", cluster.Pid(n), "/task"),
                                              gone);
  for (; !gone && threads != std::filesystem::directory_iterator(); threads.increment(gone)) {
    std::ifstream in(threads->path() / "children");
    for (pid_t child = 0; in >> child;) workers.insert(child);
  }
  return workers;
}

bool HasFilesOf(const MiniCluster& cluster, uint64_t job) {
  for (int n = 1; n <= cluster.size(); ++n) {
    if (std::filesystem::exists(absl::StrCat(cluster.DataDir(n), "/jobs/files/job-", job)))
      return true;
  }
  return false;
}

const JobPhase* PhaseOf(const JobStatus& job, std::string_view name) {
  for (const JobPhase& phase : job.phases) {
    if (phase.name == name) return &phase;
  }
  return nullptr;
}

JobCode SlowWords(uint64_t spin) {
  return JobCode::Lua(R"(
    local spin = tonumber(params.spin)
    function map_batch(records)
      local turns = 0
      for i = 1, spin do turns = turns + i % 3 end
      for key, value in records do
        for run in value:gmatch("[%w'\x80-\xff]+") do
          for word in (run:gsub("''+", " ")):gmatch("%S+") do
            word = word:match("^'?(.-)'?$")
            if word ~= "" then emit(word, 1) end
          end
        end
      end
    end
    function map_finish() print("mapped") end)",
                      {{"spin", std::to_string(spin)}});
}

struct JobTest::World {
  // The programs that the names stand for are in tests/mapreduce/worker.
  static std::vector<std::string> Flags() {
    std::string programs = std::filesystem::path(KvdPath()).parent_path();
    return {"--native-worker", absl::StrCat("tester=", programs, "/test_worker"), "--native-worker",
            absl::StrCat("next-version=", programs, "/hostile_worker")};
  }

  // What jobs may replace, and what they write, is checked from cluster version 2 on.
  World() {
    client::ClusterClient caller({}, std::chrono::seconds(1));
    bool rises = MiniCluster::Await([&] {
      auto status = caller.StatusOf(cluster.Address(ControllerLeader(cluster)));
      return status.ok() && status->cluster_version() >= 2;
    });
    KVD_CHECK(rises);
  }

  MiniCluster cluster{3, Flags()};
  std::unique_ptr<Client> client = cluster.Connect(std::chrono::seconds(30));
  std::unique_ptr<Jobs> jobs = ConnectJobs(cluster);
};

JobTest::World& JobTest::TheWorld() {
  static std::unique_ptr<World> world;
  // The stores end with the tests, not with the program's globals.
  struct Owner : testing::Environment {
    void TearDown() override { world.reset(); }
  };
  if (world == nullptr) {
    testing::AddGlobalTestEnvironment(new Owner);
    world = std::make_unique<World>();
  }
  return *world;
}

MiniCluster& JobTest::cluster() { return TheWorld().cluster; }
Client& JobTest::client() { return *TheWorld().client; }
Jobs& JobTest::jobs() { return *TheWorld().jobs; }

void JobTest::SetUp() {
  for (int n = 1; n <= cluster().size(); ++n) {
    logged_.push_back(cluster().Log(n).size());
    if (cluster().Running(n)) kill(cluster().Pid(n), SIGCONT);
    ASSERT_TRUE(cluster().Start(n)) << cluster().Log(n);
  }
}

void JobTest::TearDown() {
  if (!HasFailure()) return;
  for (int n = 1; n <= cluster().size(); ++n) {
    std::cerr << "store " << n << ":\n"
              << cluster().Log(n).substr(logged_[static_cast<size_t>(n - 1)]);
  }
}

void JobTest::Put(const Rows& rows) {
  absl::Status status = PutRows(&client(), rows);
  ASSERT_TRUE(status.ok()) << status;
}

Rows JobTest::Under(std::string_view prefix) {
  auto rows = RowsUnder(&client(), prefix);
  EXPECT_TRUE(rows.ok()) << rows.status();
  return rows.ok() ? *std::move(rows) : Rows();
}

uint64_t JobTest::Submit(const JobSpec& spec) {
  auto job = jobs().Submit(spec);
  EXPECT_TRUE(job.ok()) << job.status();
  return job.ok() ? *job : 0;
}

JobStatus JobTest::Await(uint64_t job) {
  auto status = jobs().Wait(job, kPatience);
  EXPECT_TRUE(status.ok()) << status.status();
  return status.ok() ? *std::move(status) : JobStatus();
}

JobStatus JobTest::Run(const JobSpec& spec) {
  JobStatus status = Await(Submit(spec));
  EXPECT_EQ(status.state, JobState::kDone) << status.reason;
  return status;
}

JobStatus JobTest::AwaitStatus(uint64_t job, const std::function<bool(const JobStatus&)>& holds) {
  auto status = jobs().Watch(job, [&](const JobStatus& now) { return !holds(now); });
  EXPECT_TRUE(status.ok()) << status.status();
  return status.ok() ? *std::move(status) : JobStatus();
}

std::set<int> JobTest::Busy() {
  std::set<int> busy;
  for (int n = 1; n <= cluster().size(); ++n) {
    if (cluster().Running(n) && cluster().Metric(n, "kvd_job_attempts_running") > 0) busy.insert(n);
  }
  return busy;
}

}  // namespace kvd
