// Runs the programs of client/examples/cpp, built against the installed package, while stores are
// killed. tests/install/example_test.sh builds them, and says in KVD_EXAMPLES where they are.
#include <signal.h>
#include <sys/wait.h>

#include <map>
#include <thread>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "kvd/client.h"
#include "proto/types/key_range.h"
#include "tests/cluster/harness/spread_keys.h"

namespace kvd {
namespace {

using std::chrono::seconds;

class ExamplePrograms : public testing::Test {
 protected:
  // The cases share a cluster. None depends on the keys of another, or leaves a store stopped.
  static void SetUpTestSuite() {
    cluster_ = std::make_unique<MiniCluster>(3, kThreeGroups);
    SpreadKeys(cluster_.get());
  }
  static void TearDownTestSuite() { cluster_.reset(); }

  pid_t Start(std::vector<std::string> words, const std::string& output = "output") {
    words[0] = absl::StrCat(getenv("KVD_EXAMPLES"), "/", words[0]);
    words.insert(words.begin() + 1, cluster_->Addresses());
    return Spawn(words, OutputOf(output));
  }
  std::string OutputOf(const std::string& name) { return directory_.path() + "/" + name; }
  void ExpectToSucceed(const std::vector<pid_t>& programs) {
    for (pid_t pid : programs) {
      int status = 0;
      waitpid(pid, &status, 0);
      EXPECT_EQ(ExitCode(status), 0) << ReadAll(OutputOf("output"));
    }
  }
  // Each store once, whether it leads or not.
  void KillStores() {
    for (int store = 1; store <= 3; ++store) {
      cluster_->Kill(store);
      std::this_thread::sleep_for(std::chrono::milliseconds(500));
      EXPECT_TRUE(cluster_->Start(store));
    }
  }
  std::map<std::string, std::string> Rows(const std::string& prefix) {
    ScanOptions scan;
    scan.start = prefix;
    scan.end = PrefixEnd(prefix);
    std::map<std::string, std::string> rows;
    auto scanner = client_->Scan(scan);
    while (scanner->Next()) rows[scanner->key()] = scanner->value().bytes;
    EXPECT_TRUE(scanner->status().ok()) << scanner->status();
    return rows;
  }

  static inline std::unique_ptr<MiniCluster> cluster_;
  std::unique_ptr<Client> client_ = cluster_->Connect(seconds(60));
  ScratchDirectory directory_;
};

TEST_F(ExamplePrograms, StockIsNeitherLostNorMade) {
  std::string from = SpreadKey(1), to = SpreadKey(998);  // of different groups
  ASSERT_TRUE(client_->Put(from, "400").ok());
  ASSERT_TRUE(client_->Put(to, "0").ok());
  std::thread trouble([&] { KillStores(); });
  // With a released client, one program can lose every conflict until the other one ends. Short
  // runs keep that wait far below the deadline of a transaction.
  for (int round = 0; round < 8; ++round) {
    ExpectToSucceed({Start({"stock", from, to, "25", absl::StrCat("a", round)}),
                     Start({"stock", from, to, "25", absl::StrCat("b", round)})});
  }
  trouble.join();
  EXPECT_EQ((*client_->Get(from))->bytes, "0");
  EXPECT_EQ((*client_->Get(to))->bytes, "400");
}

TEST_F(ExamplePrograms, AllWorkIsDoneThoughAWorkerDies) {
  ExpectToSucceed({Start({"workers", "push", "60"})});
  pid_t dies = Start({"workers", "work"});
  std::vector<pid_t> others = {Start({"workers", "work"}), Start({"workers", "work"})};
  std::this_thread::sleep_for(std::chrono::milliseconds(200));
  kill(dies, SIGKILL);
  waitpid(dies, nullptr, 0);
  KillStores();
  ExpectToSucceed(others);
  // Each new leader gives the dead worker's lease its whole time again, longer than the others wait
  // for work.
  ExpectToSucceed({Start({"workers", "work"})});
  EXPECT_EQ(Rows("squares/").size(), 60u);
  EXPECT_EQ(Rows("squares/")["squares/7"], "49");
  EXPECT_TRUE(Rows("work/").empty()) << "nothing is left in the queue";
}

TEST_F(ExamplePrograms, LeadersFollowEachOther) {
  std::vector<uint64_t> numbers;
  std::atomic<bool> reigns = false, followed = false;
  auto watcher = client_->Watch({.start = "reign", .end = "reigo"}, [&](auto next) {
    ASSERT_TRUE(next.ok()) << next.status();
    for (const Change& change : next->changes) {
      numbers.push_back(std::stoull(change.value));
      reigns = true;
      followed = numbers.back() > numbers.front();
    }
  });
  std::vector<pid_t> candidates = {Start({"leader", "a"}, "a"), Start({"leader", "b"}, "b")};
  auto led = [&](const char* name) {
    return ReadAll(OutputOf(name)).find("leads") != std::string::npos;
  };
  // A leader that has not written its number yet could be followed unseen.
  ASSERT_TRUE(MiniCluster::Await([&] { return reigns && (led("a") || led("b")); }));
  int first = led("a") ? 0 : 1;
  kill(candidates[static_cast<size_t>(first)], SIGSTOP);
  KillStores();
  EXPECT_TRUE(MiniCluster::Await([&] { return led(first == 0 ? "b" : "a") && followed; }));
  kill(candidates[static_cast<size_t>(first)], SIGCONT);
  std::this_thread::sleep_for(seconds(1));
  for (pid_t pid : candidates) {
    kill(pid, SIGKILL);
    waitpid(pid, nullptr, 0);
  }
  watcher.reset();
  EXPECT_TRUE(std::is_sorted(numbers.begin(), numbers.end())) << "one wrote after its time";
}

TEST_F(ExamplePrograms, TheIndexIsNeverOutOfStep) {
  std::vector<pid_t> changing = {Start({"index", "300"}), Start({"index", "300"})};
  KillStores();
  ExpectToSucceed(changing);
  std::map<std::string, std::string> people = Rows("people/"), mails = Rows("mails/");
  EXPECT_EQ(people.size(), mails.size());
  for (const auto& [person, mail] : people) EXPECT_EQ("people/" + mails["mails/" + mail], person);
}

TEST_F(ExamplePrograms, ACacheHasWhatTheStoresHave) {
  pid_t cache = Start({"cache", "key"}, "cache");
  std::thread trouble([&] { KillStores(); });
  for (int i = 0; i < 500; ++i) {
    std::string key = SpreadKey(i * 7 % 1000);
    absl::Status done =
        i % 5 == 0 ? client_->Delete(key).status() : client_->Put(key, std::to_string(i)).status();
    EXPECT_TRUE(done.ok()) << done;
  }
  trouble.join();
  EXPECT_TRUE(client_->Put("keyend", "").ok());
  ExpectToSucceed({cache});
  std::string expected;
  for (const auto& [key, value] : Rows("key")) absl::StrAppend(&expected, key, " = ", value, "\n");
  EXPECT_EQ(ReadAll(OutputOf("cache")), expected);
}

}  // namespace
}  // namespace kvd
