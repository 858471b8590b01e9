#include "tests/released/upgraded_cluster.h"

#include <algorithm>
#include <map>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "client/tools/admin/cluster_client.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "kvd/jobs.h"

namespace kvd {
namespace {

constexpr char kText[] = "both versions serve the same text and both versions count it";
const std::map<std::string, std::string> kCounts = {
    {"and", "1"},   {"both", "2"}, {"count", "1"}, {"it", "1"},      {"same", "1"},
    {"serve", "1"}, {"text", "1"}, {"the", "1"},   {"versions", "2"}};
constexpr size_t kBulkBytes = 50'000;

// Key without the prefix -> value.
std::map<std::string, std::string> RowsUnder(Client* client, const std::string& prefix) {
  ScanOptions scan;
  scan.start = prefix + "/";
  scan.end = prefix + "0";
  std::map<std::string, std::string> rows;
  auto scanner = client->Scan(scan);
  while (scanner->Next()) rows[scanner->key().substr(scan.start.size())] = scanner->value().bytes;
  EXPECT_TRUE(scanner->status().ok()) << scanner->status();
  return rows;
}

}  // namespace

UpgradedCluster::UpgradedCluster(const ReleasedPrograms* released) : released_(released) {
  released_->Use();
  std::vector<std::string> flags = {"--cores", "4", "--log-keep-mb", "1", "--write-buffer-mb", "1"};
  cluster_ = std::make_unique<MiniCluster>(kStores, flags);
  client_ = cluster_->Connect(std::chrono::seconds(20));
  // The controller cancels the creation of a group if one of its stores stops, and then uses
  // another ID. The steps below rely on the IDs 1 to kGroups.
  auto all_groups_serve = [this] {
    std::vector<std::string> parts =
        absl::StrSplit(cluster_->Kvctl({"group", "list"}).output, "serving");
    return parts.size() == kGroups + 1;
  };
  EXPECT_TRUE(MiniCluster::Await(all_groups_serve, 60));
  EXPECT_TRUE(client_->Put("text/1", kText).ok());
  SplitShard("counts/s");
  SplitShard("p");
  LoadOptions options;
  for (int n = 1; n <= kStores; ++n) options.addresses.push_back(cluster_->Address(n));
  options.clients = 2;
  options.pause_max = std::chrono::milliseconds(4);
  options.mixed_batches = false;  // shards move: two keys may be two groups'
  load_ = std::make_unique<RecordedLoad>(options);
}

v1::StatusResponse UpgradedCluster::StatusOf(int n) const {
  auto status = client::ClusterClient({}, std::chrono::seconds(2)).StatusOf(cluster_->Address(n));
  return status.ok() ? *status : v1::StatusResponse();
}

void UpgradedCluster::Kvctl(const std::vector<std::string>& words) {
  Finished last;
  EXPECT_TRUE(MiniCluster::Await(
      [&] {
        last = cluster_->Kvctl(words);
        return last.exit_code == 0;
      },
      60))
      << testing::PrintToString(words) << last.output;
}

void UpgradedCluster::Progress() {
  uint64_t before = load_->acknowledged();
  EXPECT_TRUE(MiniCluster::Await([&] { return load_->acknowledged() >= before + 100; }, 30));
}

void UpgradedCluster::Restart(int n, Program program, const std::function<void()>& while_down) {
  ASSERT_EQ(cluster_->Terminate(n), 0) << cluster_->Log(n);
  if (while_down) while_down();
  program == Program::kToday ? ReleasedPrograms::UseToday() : released_->Use();
  ASSERT_TRUE(cluster_->Start(n)) << cluster_->Log(n);
  Kvctl({"verify"});
  Progress();
}

void UpgradedCluster::RestartBehindTheLog(int n, Program program) {
  const std::vector<int> others = {n % kStores + 1, (n + 1) % kStores + 1};
  // Once the store is down, it has no entry above these.
  std::map<uint64_t, uint64_t> last;
  auto note_last = [&] {
    for (int other : others) {
      v1::StatusResponse status = StatusOf(other);
      for (const v1::GroupStatus& group : status.groups()) {
        uint64_t& index = last[group.group_id()];
        index = std::max<uint64_t>(index, group.last_index());
      }
    }
  };
  // Whoever leads a group then has to send a snapshot.
  auto is_behind = [&] {
    std::map<uint64_t, int> logs_without_it;
    for (int other : others) {
      v1::StatusResponse status = StatusOf(other);
      for (const v1::GroupStatus& group : status.groups()) {
        bool begins_later = group.first_index() > last[group.group_id()] + 1;
        if (begins_later && ++logs_without_it[group.group_id()] == kStores - 1) return true;
      }
    }
    return false;
  };
  ASSERT_NO_FATAL_FAILURE(Restart(n, program, [&] {
    note_last();
    std::string value(kBulkBytes, 'v');
    EXPECT_TRUE(MiniCluster::Await(
        [&] {
          if (!client_->Put(absl::StrCat("bulk/", bulk_), value).ok()) return false;
          ++bulk_;
          return is_behind();
        },
        60));
  }));
  EXPECT_TRUE(MiniCluster::Await([&] {
    return cluster_->Metric(n, "kvd_raft_snapshots_installed_total") >= 1;
  })) << cluster_->Log(n);
}

void UpgradedCluster::Lead(int n) {
  for (int group = 1; group <= kGroups; ++group)
    Kvctl({"member", "transfer", absl::StrCat(n), "--group", absl::StrCat(group)});
  Progress();
}

// A balancer may move the shard at the same time.
void UpgradedCluster::MoveShard() {
  Finished moved;
  EXPECT_TRUE(MiniCluster::Await(
      [&] {
        std::string list = cluster_->Kvctl({"-o", "json", "shard", "list"}).output;
        std::string name = "\"group_id\":\"";
        size_t at = list.find(name);
        if (at == std::string::npos) return false;
        int from = list[at + name.size()] - '0';
        std::string to = absl::StrCat(from % (kGroups - 1) + 2);
        moved = cluster_->Kvctl({"shard", "move", "1", to});
        return moved.exit_code == 0;
      },
      60))
      << moved.output;
}

void UpgradedCluster::CountWords() {
  ClientOptions options;
  options.addresses = {cluster_->Address(1), cluster_->Address(2), cluster_->Address(3)};
  auto jobs = *Jobs::Connect(options);
  JobSpec spec;
  spec.recipe = "word-count";
  spec.inputs = {JobInput::Prefix("text/")};
  spec.output = JobOutput::Replace("counts/");
  auto job = jobs->Submit(spec, ++jobs_);
  ASSERT_TRUE(job.ok()) << job.status();
  auto over = jobs->Wait(*job, std::chrono::seconds(60));
  ASSERT_TRUE(over.ok()) << over.status();
  ASSERT_EQ(over->state, JobState::kDone) << over->reason;
  EXPECT_EQ(RowsUnder(client_.get(), "counts"), kCounts);
}

void UpgradedCluster::PutWithTtl() {
  std::string name = absl::StrCat("ttl/", ++ttls_);
  WriteOptions soon, late;
  soon.ttl = std::chrono::milliseconds(500);
  late.ttl = std::chrono::hours(1);
  EXPECT_TRUE(client_->Put(name + "/soon", "ends", soon).ok());
  EXPECT_TRUE(client_->Put(name + "/late", "stays", late).ok());
}

void UpgradedCluster::CheckTtls() {
  std::map<std::string, std::string> expected;
  for (int i = 1; i <= ttls_; ++i) expected[absl::StrCat(i, "/late")] = "stays";
  std::map<std::string, std::string> rows;
  MiniCluster::Await([&] { return (rows = RowsUnder(client_.get(), "ttl")) == expected; });
  EXPECT_EQ(rows, expected);
}

void UpgradedCluster::AwaitVersion(uint32_t version) const {
  for (int n = 1; n <= kStores; ++n) {
    EXPECT_TRUE(MiniCluster::Await([&] { return VersionAt(n) == version; }, 60))
        << cluster_->Log(n);
  }
}

void UpgradedCluster::StopAndCheck() {
  Progress();
  load_->Stop();
  // Until the cluster's version has risen, a batch is refused if a split has put its keys into two
  // groups, as it is by the released version.
  std::map<std::string, uint64_t> errors = load_->Errors();
  std::erase_if(errors, [](const auto& error) {
    return absl::StrContains(error.first, "keys of one write must be in one group");
  });
  EXPECT_THAT(errors, testing::IsEmpty());
  EXPECT_GT(load_->Check(), 1000U);
  std::map<std::string, std::string> bulk = RowsUnder(client_.get(), "bulk");
  EXPECT_EQ(bulk.size(), static_cast<size_t>(bulk_));
  for (const auto& [key, value] : bulk) EXPECT_EQ(value, std::string(kBulkBytes, 'v')) << key;
  CheckTtls();
  Kvctl({"verify"});
}

}  // namespace kvd
