// Leases on real stores, and what is made of them. Holders are paused with SIGSTOP, as a machine
// that swaps or a debugger does it: they don't know that time has passed.
#include <signal.h>

#include <fstream>
#include <thread>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "kvd/recipes.h"
#include "tests/cluster/harness/spread_keys.h"
#include "tests/paths.h"

namespace kvd {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using testing::HasSubstr;

class Leases : public testing::Test {
 protected:
  Leases() : cluster_(3, kThreeGroups), client_(cluster_.Connect(seconds(30))) {
    SpreadKeys(&cluster_);
  }

  // Of keys that several groups have.
  static std::string Key(int i) { return SpreadKey(i * 333); }
  bool There(const std::string& key) {
    auto value = client_->Get(key);
    EXPECT_TRUE(value.ok()) << value.status();
    return value.ok() && value->has_value();
  }
  bool HasPlaces(const std::string& name) {
    auto scanner = client_->Scan({.start = name + "/", .end = name + "0"});
    bool any = scanner->Next();
    EXPECT_TRUE(any || scanner->status().ok()) << scanner->status();
    return any;
  }
  // kvctl in the background; its output is in output_.
  pid_t Kvctl(std::vector<std::string> words) {
    std::vector<std::string> all = {KvctlPath(), "--connect", cluster_.Addresses()};
    all.insert(all.end(), words.begin(), words.end());
    return Spawn(all, output_);
  }
  pid_t Use(const std::string& recipe, const std::string& name) {
    return Spawn({BuildPath("tests/cluster/recipe_user"), cluster_.Addresses(), recipe, name},
                 output_);
  }
  bool Says(const std::string& text) {
    return MiniCluster::Await([&] { return ReadAll(output_).find(text) != std::string::npos; });
  }
  static int Wait(pid_t pid) {
    int status = 0;
    EXPECT_EQ(waitpid(pid, &status, 0), pid);
    return ExitCode(status);
  }

  MiniCluster cluster_;
  std::unique_ptr<Client> client_;
  ScratchDirectory directory_;
  const std::string output_ = directory_.path() + "/output";
};

TEST_F(Leases, KeysGoWithTheirLeaseAndNotBefore) {
  // Shorter than the test, but long enough for an election between two renewals: a client abandons
  // a lease that it could not renew within the TTL.
  auto kept = client_->Grant({.ttl = seconds(6)});
  ASSERT_TRUE(kept.ok()) << kept.status();
  auto left = client_->Grant({.ttl = seconds(2), .keep = false});
  ASSERT_TRUE(left.ok()) << left.status();
  for (int i = 0; i < 3; ++i) {
    ASSERT_TRUE(client_->PutWithLease(Key(i) + "kept", "v", (*kept)->id()).ok());
    ASSERT_TRUE(client_->PutWithLease(Key(i) + "left", "v", (*left)->id()).ok());
  }
  // Written again without it: the lease does not concern this one any more.
  ASSERT_TRUE(client_->Put(Key(0) + "left", "again").ok());
  auto shown = client_->Leases((*left)->id());
  ASSERT_TRUE(shown.ok()) << shown.status();
  EXPECT_THAT(shown->at(0).keys, testing::ElementsAre(Key(1) + "left", Key(2) + "left"));

  EXPECT_TRUE(MiniCluster::Await([&] { return !There(Key(1) + "left"); }));
  EXPECT_FALSE(There(Key(2) + "left")) << "they go at one instant";
  EXPECT_TRUE(There(Key(0) + "left"));
  EXPECT_TRUE(absl::IsNotFound(client_->PutWithLease("late", "v", (*left)->id()).status()));

  // Each leader dies once. The client is told of no loss, and its keys stay.
  for (int store = 1; store <= 3; ++store) {
    cluster_.Kill(store);
    std::this_thread::sleep_for(milliseconds(1'500));
    EXPECT_TRUE(cluster_.Start(store));
  }
  for (int i = 0; i < 3; ++i) EXPECT_TRUE(There(Key(i) + "kept"));
  EXPECT_TRUE((*kept)->Holds());
  EXPECT_TRUE((*kept)->Revoke().ok());
  for (int i = 0; i < 3; ++i) EXPECT_FALSE(There(Key(i) + "kept"));
}

TEST_F(Leases, ClientsDoNotSeeTheStoresOwnKeys) {
  auto lease = client_->Grant({.ttl = seconds(60)});
  ASSERT_TRUE(lease.ok()) << lease.status();
  ASSERT_TRUE(client_->PutWithLease("\xff\xff key", "v", (*lease)->id()).ok());
  for (bool reverse : {false, true}) {
    ScanOptions all;
    all.start = "\xff";
    all.reverse = reverse;
    auto scanner = client_->Scan(all);
    EXPECT_TRUE(scanner->Next());
    EXPECT_EQ(scanner->key(), "\xff\xff key");
    EXPECT_FALSE(scanner->Next());
    EXPECT_TRUE(scanner->status().ok()) << scanner->status();
  }
  std::string own(70, '\xff');
  EXPECT_TRUE(absl::IsInvalidArgument(client_->Put(own, "v").status()));
  EXPECT_TRUE(absl::IsInvalidArgument(client_->Get(own).status()));
  auto deleted = client_->DeleteRange("\xff", "");
  ASSERT_TRUE(deleted.ok()) << deleted.status();
  EXPECT_EQ(deleted->deleted, 1u);
  EXPECT_EQ(client_->Leases()->size(), 1u) << "its record is still there";
}

TEST_F(Leases, APausedHolderLosesItsLockAndCanNotWriteAnyMore) {
  pid_t holder = Kvctl({"lock", "locks/a", "--ttl-ms", "2000", "sh", "-c",
                        "echo \"holds $KVD_LOCK_KEY.\"; sleep 100"});
  ASSERT_TRUE(Says("holds locks/a/"));
  auto first = AwaitLeader(client_.get(), "locks/a");
  ASSERT_TRUE(first.ok()) << first.status();
  Condition held = Condition::Present(absl::StrCat("locks/a/", first->number));
  EXPECT_TRUE(Says("holds " + held.key + "."));
  EXPECT_TRUE(client_->Put("report", "of the holder", {.conditions = {held}})->applied);
  auto refused = AcquireLock(client_.get(), "locks/a", {.wait = milliseconds(500)});
  EXPECT_TRUE(absl::IsDeadlineExceeded(refused.status())) << refused.status();
  // Nobody has to wait for a place that was given up, nor for that of a program that has ended.
  EXPECT_TRUE(MiniCluster::Await([&] { return client_->Leases()->size() == 1; }));

  kill(holder, SIGSTOP);
  auto next = AcquireLock(client_.get(), "locks/a", {.wait = seconds(20)});
  ASSERT_TRUE(next.ok()) << next.status();
  EXPECT_GT((*next)->number(), first->number);
  // What the first one had begun to write arrives now.
  EXPECT_FALSE(client_->Put("report", "late", {.conditions = {held}})->applied);
  EXPECT_TRUE(client_->Put("report", "new", {.conditions = {(*next)->StillHeld()}})->applied);
  kill(holder, SIGCONT);
  EXPECT_EQ(Wait(holder), 128 + SIGTERM) << "its program is ended";
}

TEST_F(Leases, SharedLocksAndPermitsOfAPausedHolderAreFreed) {
  auto shared = AcquireSharedLock(client_.get(), "rw");
  ASSERT_TRUE(shared.ok()) << shared.status();
  pid_t reader =
      Kvctl({"lock", "rw", "--shared", "--ttl-ms", "2000", "sh", "-c", "echo reads; sleep 100"});
  pid_t worker = Kvctl(
      {"lock", "pool", "--permits", "2", "--ttl-ms", "2000", "sh", "-c", "echo works; sleep 100"});
  ASSERT_TRUE(Says("reads"));
  ASSERT_TRUE(Says("works"));
  auto permit = AcquirePermit(client_.get(), "pool", 2);
  ASSERT_TRUE(permit.ok()) << permit.status();
  EXPECT_FALSE(AcquirePermit(client_.get(), "pool", 2, {.wait = milliseconds(300)}).ok());
  ASSERT_TRUE((*shared)->Release().ok());
  EXPECT_FALSE(AcquireLock(client_.get(), "rw", {.wait = milliseconds(300)}).ok());

  kill(reader, SIGSTOP);
  kill(worker, SIGSTOP);
  EXPECT_TRUE(AcquireLock(client_.get(), "rw", {.wait = seconds(20)}).ok());
  EXPECT_TRUE(AcquirePermit(client_.get(), "pool", 2, {.wait = seconds(20)}).ok());
  for (pid_t pid : {reader, worker}) {
    kill(pid, SIGCONT);
    EXPECT_EQ(Wait(pid), 128 + SIGTERM);
  }
}

TEST_F(Leases, AnotherLeadsWhileTheFirstOneIsPausedAndObserversAreTold) {
  pid_t first = Kvctl({"elect", "lead", "--owner", "first", "--ttl-ms", "2000"});
  ASSERT_TRUE(Says("\tfirst"));
  auto leader = AwaitLeader(client_.get(), "lead");
  ASSERT_TRUE(leader.ok()) << leader.status();
  EXPECT_EQ(leader->owner, "first");
  std::unique_ptr<Held> office;
  std::thread second([&] {
    auto lead = Lead(client_.get(), "lead", {.wait = seconds(20), .owner = "second"});
    if (lead.ok()) office = *std::move(lead);
  });
  kill(first, SIGSTOP);
  auto next = AwaitLeader(client_.get(), "lead", leader->number, seconds(20));
  second.join();
  ASSERT_TRUE(next.ok()) << next.status();
  EXPECT_EQ(next->owner, "second");
  ASSERT_NE(office, nullptr);
  EXPECT_TRUE(office->Holds());
  kill(first, SIGCONT);
  EXPECT_NE(Wait(first), 0);
  EXPECT_THAT(ReadAll(output_), HasSubstr("no longer the leader"));
}

TEST_F(Leases, WorkOfAProgramThatIsGoneIsDoneByAnother) {
  for (int i = 0; i < 3; ++i) ASSERT_TRUE(PushWork(client_.get(), "jobs", std::to_string(i)).ok());
  auto first = TakeWork(client_.get(), "jobs");
  ASSERT_TRUE(first.ok()) << first.status();
  EXPECT_EQ((*first)->value(), "0");
  auto other = cluster_.Connect(seconds(30));
  auto second = TakeWork(other.get(), "jobs", {.ttl = seconds(2)});
  ASSERT_TRUE(second.ok()) << second.status();
  EXPECT_EQ((*second)->value(), "1");
  EXPECT_TRUE((*first)->Done().ok());
  // It may be that the program was cut off: its lease ends, and what it says then does not count.
  const std::vector<LeaseInfo> leases = client_->Leases().value();
  for (const LeaseInfo& lease : leases) ASSERT_TRUE(client_->Revoke(lease.id).ok());
  auto again = TakeWork(client_.get(), "jobs");
  ASSERT_TRUE(again.ok()) << again.status();
  EXPECT_EQ((*again)->value(), "1");
  EXPECT_TRUE(absl::IsAborted((*second)->Done())) << "it is another one's now";
  EXPECT_TRUE((*again)->Done().ok());
  auto last = TakeWork(client_.get(), "jobs");
  EXPECT_EQ((*last)->value(), "2");
  EXPECT_TRUE((*last)->Done().ok());
  EXPECT_TRUE(absl::IsDeadlineExceeded(
      TakeWork(client_.get(), "jobs", {.wait = milliseconds(0)}).status()));
}

TEST_F(Leases, WorkOfAPausedProgramIsDoneByAnother) {
  ASSERT_TRUE(PushWork(client_.get(), "jobs", "one").ok());
  pid_t worker = Use("work", "jobs");
  ASSERT_TRUE(Says("took one"));
  kill(worker, SIGSTOP);
  auto again = TakeWork(client_.get(), "jobs", {.wait = seconds(20)});
  ASSERT_TRUE(again.ok()) << again.status();
  EXPECT_EQ((*again)->value(), "one");
  kill(worker, SIGCONT);
  EXPECT_TRUE(Says("ended ABORTED"));
  EXPECT_EQ(Wait(worker), 0);
  EXPECT_TRUE((*again)->Done().ok());
}

TEST_F(Leases, APausedPartyOfABarrierDoesNotCount) {
  pid_t party = Use("barrier", "start");
  ASSERT_TRUE(MiniCluster::Await([&] { return HasPlaces("start"); }));
  kill(party, SIGSTOP);
  EXPECT_TRUE(MiniCluster::Await([&] { return !HasPlaces("start"); }));
  auto arrive = [&](milliseconds wait) {
    return ArriveAtBarrier(client_.get(), "start", 3, wait).code();
  };
  absl::StatusCode other = absl::StatusCode::kOk;
  std::thread second([&] { other = arrive(seconds(2)); });
  EXPECT_EQ(arrive(seconds(2)), absl::StatusCode::kDeadlineExceeded);
  second.join();
  EXPECT_EQ(other, absl::StatusCode::kDeadlineExceeded);
  kill(party, SIGCONT);
  EXPECT_TRUE(Says("ended ABORTED"));
  EXPECT_EQ(Wait(party), 0);
}

TEST_F(Leases, ABarrierOpensWhenTheLastOneHasCome) {
  std::atomic<int> passed = 0;
  std::vector<std::thread> parties;
  parties.reserve(3);
  for (int i = 0; i < 3; ++i) {
    parties.emplace_back([&] {
      EXPECT_TRUE(ArriveAtBarrier(client_.get(), "barrier", 4, seconds(20)).ok());
      ++passed;
    });
  }
  std::this_thread::sleep_for(milliseconds(500));
  EXPECT_EQ(passed, 0);
  EXPECT_TRUE(ArriveAtBarrier(client_.get(), "barrier", 4, seconds(20)).ok());
  for (std::thread& party : parties) party.join();
  EXPECT_TRUE(
      absl::IsDeadlineExceeded(ArriveAtBarrier(client_.get(), "barrier", 4, milliseconds(100))))
      << "the next round begins anew";
  EXPECT_FALSE(HasPlaces("barrier")) << "one whose wait is over does not count";
}

}  // namespace
}  // namespace kvd
