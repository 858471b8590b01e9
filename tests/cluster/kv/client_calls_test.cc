// What programs do with the client library beside plain calls: bursts, slow scans, forks, callbacks
// that block, options that a call can't follow.
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <chrono>

#include "client/lib/connection/waiter.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "kvd/jobs.h"
#include "tests/cluster/harness/mini_cluster.h"

namespace kvd {
namespace {

using std::chrono::milliseconds;
using testing::HasSubstr;

class ClientCalls : public testing::Test {
 protected:
  static void SetUpTestSuite() { cluster_ = std::make_unique<MiniCluster>(1); }
  static void TearDownTestSuite() { cluster_.reset(); }

  static std::unique_ptr<MiniCluster> cluster_;
  std::unique_ptr<Client> client_ = cluster_->Connect();
};

std::unique_ptr<MiniCluster> ClientCalls::cluster_;

std::string Text(const absl::Status& status) { return status.ToString(); }

// What `f` tells in a forked process; nothing if it hangs.
std::string InChild(const std::function<std::string()>& f) {
  int ends[2];
  EXPECT_EQ(pipe(ends), 0);
  pid_t pid = fork();
  if (pid == 0) {
    alarm(30);
    std::string told = f();
    _exit(write(ends[1], told.data(), told.size()) < 0 ? 1 : 0);
  }
  close(ends[1]);
  std::string told;
  char buffer[4096];
  for (ssize_t n = 0; (n = read(ends[0], buffer, sizeof buffer)) > 0;)
    told.append(buffer, static_cast<size_t>(n));
  close(ends[0]);
  EXPECT_EQ(waitpid(pid, nullptr, 0), pid);
  return told;
}

// With the default deadline, 35,579 of them failed in the released version.
TEST_F(ClientCalls, FortyThousandPutsAtOnceSucceed) {
  constexpr int kPuts = 40'000;
  std::atomic<int> ended{0};
  std::atomic<int> succeeded{0};
  for (int i = 0; i < kPuts; ++i) {
    client_->AsyncPut("burst/" + std::to_string(i), std::string(100, 'v'), {},
                      [&](const auto& result) {
                        succeeded += result.ok();
                        ++ended;
                      });
  }
  ASSERT_TRUE(MiniCluster::Await([&] { return ended == kPuts; }, 200));
  EXPECT_EQ(succeeded, kPuts);
  ScanOptions count;
  count.start = "burst/";
  count.end = "burst0";
  count.count_only = true;
  auto scanner = client_->Scan(count);
  while (scanner->Next()) continue;
  EXPECT_EQ(scanner->count(), static_cast<uint64_t>(kPuts));
}

TEST_F(ClientCalls, AScanHasItsDeadlineForEachPage) {
  constexpr int kRows = 100;
  for (int i = 0; i < kRows; ++i) {
    ASSERT_TRUE(client_->Put("scan/" + std::to_string(i), std::string(50'000, 'v')).ok());
  }
  ScanOptions options;
  options.start = "scan/";
  options.end = "scan0";
  options.read.deadline = std::chrono::seconds(3);
  auto scanner = client_->Scan(options);
  ASSERT_TRUE(scanner->Next()) << scanner->status();
  // The application has other things to do, for longer than that.
  auto end = std::chrono::steady_clock::now() + *options.read.deadline;
  while (std::chrono::steady_clock::now() < end) ASSERT_TRUE(client_->Get("scan/1").ok());
  while (scanner->Next()) continue;
  EXPECT_TRUE(scanner->status().ok()) << scanner->status();
  EXPECT_EQ(scanner->count(), static_cast<uint64_t>(kRows));
}

TEST_F(ClientCalls, AForkedProcessIsToldToConnectItself) {
  ASSERT_TRUE(client_->Put("k", "v").ok());
  auto scanner = client_->Scan({});
  ASSERT_TRUE(scanner->Next());
  EXPECT_THAT(InChild([&] { return Text(client_->Put("k", "child").status()); }),
              HasSubstr("connect after fork() or daemon()"));
  EXPECT_THAT(InChild([&] {
                client::Waiter<std::string> told;
                client_->AsyncGet("k", {}, [&](const auto& got) { told.Set(Text(got.status())); });
                return told.Wait();
              }),
              HasSubstr("connect after fork() or daemon()"));
  EXPECT_THAT(InChild([&] {
                while (scanner->Next()) continue;
                std::string told = Text(scanner->status());
                scanner.reset();
                client_.reset();
                return told + " destroyed";
              }),
              testing::AnyOf(HasSubstr("OK destroyed"), HasSubstr("not before destroyed")));
  EXPECT_THAT(InChild([] { return Text(Client::Connect({}).status()); }),
              HasSubstr("gRPC was in use when this process was forked"));
  // The parent's goes on.
  while (scanner->Next()) continue;
  EXPECT_TRUE(scanner->status().ok()) << scanner->status();
  EXPECT_EQ((*client_->Get("k"))->bytes, "v");
}

TEST_F(ClientCalls, AForkedProcessMayConnectIfItsParentHasNotOrNoMore) {
  client_.reset();
  EXPECT_EQ(InChild([] { return Text(cluster_->Connect()->Put("k", "child").status()); }), "OK");
  EXPECT_EQ((*cluster_->Connect()->Get("k"))->bytes, "child");
}

TEST_F(ClientCalls, ABlockingCallInACallbackIsRefused) {
  client::Waiter<std::vector<absl::Status>> told;
  client_->AsyncPut("k", "v", {}, [&](const auto&) {
    auto scanner = client_->Scan({});
    EXPECT_FALSE(scanner->Next());
    told.Set({client_->Get("k").status(), client_->Batch({Operation::Put("k", "w")}).status(),
              client_->DeleteRange("k", "l").status(), scanner->status()});
  });
  for (const absl::Status& status : told.Wait()) {
    EXPECT_TRUE(absl::IsFailedPrecondition(status)) << status;
    EXPECT_THAT(Text(status), HasSubstr("in a callback of the same client"));
  }
  EXPECT_EQ((*client_->Get("k"))->bytes, "v");
}

TEST_F(ClientCalls, AClientMayEndInItsOwnCallback) {
  constexpr int kOthers = 5'000;
  int ended = 0;
  client::Waiter<bool> asked;
  client::Waiter<int> told;
  client_->AsyncPut("k", "v", {}, [&](const auto&) {
    asked.Wait();
    client_.reset();
    told.Set(ended);
  });
  for (int i = 0; i < kOthers; ++i) client_->AsyncPut("k", "v", {}, [&](const auto&) { ++ended; });
  asked.Set(true);
  EXPECT_EQ(told.Wait(), kOthers) << "each call has its callback before the client has gone";
}

TEST_F(ClientCalls, AClientMayEndWithTheLastCallbackThatHoldsIt) {
  client::Waiter<bool> ended;
  std::shared_ptr<Client> client(cluster_->Connect().release(), [&](Client* last) {
    delete last;
    ended.Set(true);
  });
  client->AsyncGet("k", {}, [client](const auto&) {});
  client.reset();
  EXPECT_TRUE(ended.Wait());
}

TEST_F(ClientCalls, AScannerMayOutliveItsClient) {
  auto scanner = client_->Scan({});
  client_.reset();
  EXPECT_FALSE(scanner->Next());
  EXPECT_THAT(Text(scanner->status()), HasSubstr("client was destroyed"));
}

TEST_F(ClientCalls, TheLongestDeadlineAndTtlStandForNone) {
  WriteOptions put;
  put.deadline = milliseconds::max();
  put.ttl = milliseconds::max();
  auto written = client_->Put("long", "v", put);
  ASSERT_TRUE(written.ok()) << written.status();
  ReadOptions get;
  get.deadline = milliseconds::max();
  EXPECT_EQ((*client_->Get("long", get))->expires_at, 0u);
  auto always = cluster_->Connect(milliseconds::max());
  EXPECT_EQ((*always->Get("long"))->bytes, "v");
  EXPECT_EQ(always->DeleteRange("long", "longer")->deleted, 1u);
  ClientOptions options;
  options.addresses = {cluster_->Address(1)};
  options.deadline = milliseconds::max();
  auto settings = (*Jobs::Connect(options))->Settings();
  EXPECT_TRUE(settings.ok()) << settings.status();
}

TEST_F(ClientCalls, BatchesReturnTheirOrderedKeys) {
  for (bool atomic : {true, false}) {
    auto batch =
        client_->BatchOrdered({Operation::PutOrdered("log/", "1"), Operation::Put("plain", ""),
                               Operation::PutOrdered("log/", "2")},
                              {.atomic = atomic});
    ASSERT_TRUE(batch.ok()) << batch.status();
    ASSERT_EQ(batch->keys.size(), 2u);
    EXPECT_LT(batch->keys[0], batch->keys[1]);
    EXPECT_EQ(client_->Get(batch->keys[1]).value().value().bytes, "2");
  }
  WriteOptions absent{.conditions = {Condition::Absent("plain")}};
  EXPECT_EQ(client_->PutOrdered("log/", "3", absent).value().key, "");
  EXPECT_FALSE(client_->SetTtl("plain", milliseconds(1), absent).value().applied);
  EXPECT_EQ(client_->DeleteRange("plain", "plain").value().deleted, 0u);
  EXPECT_EQ(client_->Ttl("plain").value(), milliseconds::max());
}

TEST_F(ClientCalls, OptionsThatACallCantFollowAreNamed) {
  ASSERT_TRUE(client_->Delete("none").ok());
  WriteOptions ttl;
  ttl.ttl = std::chrono::minutes(1);
  EXPECT_THAT(Text(client_->Append("none", "v", ttl).status()), HasSubstr("ttl is 60000 ms"));
  EXPECT_THAT(Text(client_->Batch({Operation::Put("none", "v")}, ttl).status()),
              HasSubstr("ttl is 60000 ms, but Batch does not set a TTL"));
  // It asks for nothing that isn't done: programs keep the options of all their writes in one.
  EXPECT_TRUE(client_->Delete("none", ttl).ok());
  ttl.ttl = milliseconds(-5);
  EXPECT_THAT(Text(client_->Put("none", "v", ttl).status()), HasSubstr("ttl is -5 ms"));
  WriteOptions late;
  late.deadline = milliseconds(0);
  absl::Status over = client_->Put("none", "v", late).status();
  EXPECT_TRUE(absl::IsDeadlineExceeded(over)) << over;
  EXPECT_THAT(Text(over), HasSubstr("deadline is 0 ms"));

  ReadOptions read;
  read.timestamp = 7;
  EXPECT_THAT(Text(client_->Get("none", read).status()), HasSubstr("timestamp is 7"));
  read = {};
  read.staleness_max = milliseconds(5);
  EXPECT_THAT(Text(client_->MultiGet({"none"}, read).status()), HasSubstr("staleness_max is 5 ms"));
  auto scanner = client_->Scan({.read = read});
  EXPECT_FALSE(scanner->Next());
  EXPECT_THAT(Text(scanner->status()), HasSubstr("staleness_max is 5 ms"));
  // As fresh as can be.
  read.staleness_max = milliseconds(0);
  read.consistency = Consistency::kBoundedStale;
  auto missing = client_->Get("none", read);
  ASSERT_TRUE(missing.ok()) << missing.status();
  EXPECT_FALSE(missing->has_value()) << "nothing was sent";

  ClientOptions url;
  url.addresses = {"http://" + cluster_->Address(1)};
  EXPECT_THAT(Text(Client::Connect(url).status()), HasSubstr("address http://127.0.0.1"));
}

}  // namespace
}  // namespace kvd
