// Keys of several groups, from the client and from kvctl: what reaches across groups does, and what
// operators do with shards is done.
#include <grpcpp/create_channel.h>

#include <thread>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "kvd/v1/kv.grpc.pb.h"
#include "tests/cluster/harness/spread_keys.h"

namespace kvd {
namespace {

using testing::AllOf;
using testing::HasSubstr;
using testing::Not;

std::string Key(int i) { return SpreadKey(i); }

// Three groups, of which each has some of a thousand keys.
class Routing : public testing::Test {
 protected:
  Routing() : cluster_(3, kThreeGroups), client_(cluster_.Connect()) { SpreadKeys(&cluster_); }

  // Each with its own number as its value.
  std::vector<Operation> Puts() {
    std::vector<Operation> puts;
    for (int i = 0; i < 1'000; ++i) puts.push_back(Operation::Put(Key(i), std::to_string(i)));
    return puts;
  }

  MiniCluster cluster_;
  std::unique_ptr<Client> client_;
};

TEST_F(Routing, AReadOnlyTransactionFinishesWhileItsRangeKeepsChanging) {
  ASSERT_TRUE(client_->Batch(Puts()).ok());
  // In one group, in all groups, and with a limit whose last row moves in each attempt.
  for (const auto& scan : std::vector<std::pair<int, uint64_t>>{{50, 0}, {999, 0}, {999, 3}}) {
    int attempts = 0;
    Transaction::Rows rows;
    absl::Status done = client_->Transact([&](Transaction& t) -> absl::Status {
      if (++attempts > 3) return absl::InternalError("too many attempts");
      auto read = t.Scan(Key(0), Key(scan.first), scan.second);
      if (!read.ok()) return read.status();
      rows = *read;
      return client_->Delete(rows.front().first).status();
    });
    ASSERT_TRUE(done.ok()) << done;
    // The last attempt has seen every delete but its own.
    auto scanner = client_->Scan({.start = Key(0), .limit = 1});
    ASSERT_TRUE(scanner->Next());
    EXPECT_EQ(scanner->key(), rows[1].first);
  }
}

TEST_F(Routing, AReadOnlyTransactionFinishesThoughEachAttemptReadsAnotherKey) {
  ASSERT_TRUE(client_->Batch(Puts()).ok());
  int attempts = 0;
  auto advance = [&] { return client_->Put("head", Key(attempts * 50)).status(); };
  ASSERT_TRUE(advance().ok());
  absl::Status done = client_->Transact([&](Transaction& t) -> absl::Status {
    if (++attempts > 8) return absl::InternalError("too many attempts");
    auto head = t.Get("head");
    if (!head.ok()) return head.status();
    absl::Status status = advance();
    status.Update(t.Get(**head).status());
    // With a scan, every attempt must be validated.
    status.Update(t.Scan("x", "y").status());
    return status;
  });
  EXPECT_TRUE(done.ok()) << done;
}

TEST_F(Routing, WhatReachesAcrossGroups) {
  WriteOptions guarded;
  guarded.conditions = {Condition::Absent(Key(3)), Condition::Absent(Key(950))};
  auto together = client_->Batch(Puts(), guarded);
  ASSERT_TRUE(together.ok()) << together.status();
  EXPECT_TRUE(together->conditions_held);
  auto again =
      client_->Batch(Puts(), guarded, {Operation::Delete(Key(0)), Operation::Delete(Key(999))});
  ASSERT_TRUE(again.ok()) << again.status();
  EXPECT_FALSE(again->conditions_held);
  ASSERT_EQ(again->items.size(), 2u);
  EXPECT_TRUE(again->items[0].existed && again->items[1].existed);
  EXPECT_THAT(cluster_.Kvctl({"scan", "--count"}).output, HasSubstr("998"));

  WriteOptions apart;
  apart.atomic = false;
  auto written = client_->Batch(Puts(), apart);
  ASSERT_TRUE(written.ok()) << written.status();
  ASSERT_EQ(written->items.size(), 1'000u);
  for (const WriteResult& item : written->items) EXPECT_TRUE(item.applied && item.version > 0);

  std::vector<std::string> keys = {"nothing"};
  for (int i = 0; i < 1'000; ++i) keys.push_back(Key(i));
  auto read = client_->MultiGet(keys);
  ASSERT_TRUE(read.ok()) << read.status();
  EXPECT_FALSE((*read)[0].has_value());
  for (size_t i = 1; i < keys.size(); ++i) {
    ASSERT_TRUE((*read)[i].has_value()) << keys[i];
    EXPECT_EQ((*read)[i]->bytes, std::to_string(i - 1));
  }

  WriteOptions conditional = apart;
  conditional.conditions = {Condition::Absent("nothing")};
  EXPECT_EQ(client_->Batch(Puts(), conditional).status().code(),
            absl::StatusCode::kInvalidArgument);

  auto deleted = client_->DeleteRange(Key(50), Key(950));
  ASSERT_TRUE(deleted.ok()) << deleted.status();
  EXPECT_EQ(deleted->deleted, 900u);
  EXPECT_THAT(cluster_.Kvctl({"scan", "--count"}).output, HasSubstr("100"));
  EXPECT_EQ(client_->DeleteRange("x", "a").status().code(), absl::StatusCode::kInvalidArgument);
}

TEST_F(Routing, ARangeIsDeletedAtOneInstant) {
  auto written = client_->Batch(Puts());
  ASSERT_TRUE(written.ok()) << written.status();
  auto stub =
      v1::Kv::NewStub(grpc::CreateChannel(cluster_.Address(2), grpc::InsecureChannelCredentials()));
  v1::DeleteRangeRequest request;
  request.mutable_header()->mutable_writer()->set_client_id(7);
  request.mutable_header()->mutable_writer()->set_sequence(1);
  request.mutable_header()->mutable_writer()->set_token(written->version);
  request.mutable_range()->set_start(Key(50));
  request.mutable_range()->set_end(Key(950));
  request.set_atomic(true);
  auto ask = [&](v1::DeleteRangeResponse* response) {
    grpc::ClientContext context;
    return stub->DeleteRange(&context, request, response);
  };
  v1::DeleteRangeResponse response;
  request.set_limit(899);
  EXPECT_THAT(ask(&response).error_message(), HasSubstr("900 keys or more, the limit is 899"));
  EXPECT_THAT(cluster_.Kvctl({"scan", "--count"}).output, HasSubstr("1000"));
  request.clear_limit();
  // The second time its answer was lost.
  for (uint32_t attempt : {1, 2}) {
    request.mutable_header()->mutable_writer()->set_attempt(attempt);
    response.Clear();
    grpc::Status deleted = ask(&response);
    ASSERT_TRUE(deleted.ok()) << deleted.error_message();
    EXPECT_EQ(response.deleted(), 900u);
    EXPECT_TRUE(response.atomic());
  }
  EXPECT_THAT(cluster_.Kvctl({"scan", "--count"}).output, HasSubstr("100"));
  EXPECT_THAT(cluster_.Kvctl({"delete", "--prefix", "key", "--atomic"}).output,
              HasSubstr("deleted 100"));
}

// Four clients move amounts between accounts of all groups, and read them meanwhile.
TEST_F(Routing, TransactionsLeaveTheSumAsItIs) {
  constexpr int kAccounts = 10, kTransfers = 50;
  std::vector<std::string> accounts;
  std::vector<Operation> open;
  for (int i = 0; i < kAccounts; ++i) {
    accounts.push_back(Key(i * 100));
    open.push_back(Operation::Put(accounts.back(), "100"));
  }
  ASSERT_TRUE(client_->Batch(open).ok());
  auto amount = [](const std::optional<std::string>& value) {
    return std::stoi(value.value_or("0"));
  };
  std::vector<std::thread> clients;
  for (int n = 0; n < 4; ++n) {
    clients.emplace_back([&, n] {
      for (int i = 0; i < kTransfers; ++i) {
        const std::string& from = accounts[static_cast<size_t>((n + i) % kAccounts)];
        const std::string& to = accounts[static_cast<size_t>((3 * n + 7 * i + 1) % kAccounts)];
        absl::Status moved = client_->Transact([&](Transaction& t) -> absl::Status {
          auto held = t.Get(from);
          if (!held.ok()) return held.status();
          if (amount(*held) < 1) return absl::OkStatus();
          t.Put(from, std::to_string(amount(*held) - 1));
          return t.Increment(to, 1);
        });
        EXPECT_TRUE(moved.ok()) << moved;
        auto all = client_->MultiGet(accounts);
        ASSERT_TRUE(all.ok()) << all.status();
        int sum = 0;
        for (const auto& value : *all) sum += std::stoi(value->bytes);
        EXPECT_EQ(sum, 100 * kAccounts);
      }
    });
  }
  for (std::thread& client : clients) client.join();

  absl::Status given_up = client_->Transact([&](Transaction& t) -> absl::Status {
    t.Put(accounts[0], "0");
    return absl::CancelledError("not today");
  });
  EXPECT_TRUE(absl::IsCancelled(given_up));
  EXPECT_NE((*client_->Get(accounts[0]))->bytes, "0");
}

// A client goes where the key is, not to whom passes requests on.
TEST_F(Routing, RequestsGoToTheirGroupsLeader) {
  WriteOptions apart;
  apart.atomic = false;
  ASSERT_TRUE(client_->Batch(Puts(), apart).ok());
  for (int i = 0; i < 1'000; ++i) ASSERT_TRUE(client_->Get(Key(i)).ok());
  auto passed_on = [&] {
    double sum = 0;
    for (int n = 1; n <= 3; ++n) {
      // Stores count for their metrics once a second: the next time, this one has changed too.
      const char* cpu = "process_cpu_seconds_total";
      double last = cluster_.Metric(n, cpu);
      EXPECT_TRUE(MiniCluster::Await([&] { return cluster_.Metric(n, cpu) != last; }));
      sum += cluster_.Metric(n, "kvd_requests_forwarded_total");
    }
    return sum;
  };
  double before = passed_on();
  for (int i = 0; i < 1'000; ++i) ASSERT_TRUE(client_->Get(Key(i)).ok());
  EXPECT_EQ(passed_on(), before);
}

TEST_F(Routing, ASplitOfAShardThatMovesWaitsForItsTurn) {
  for (const char* group : {"2", "3", "4"}) {
    std::string why = cluster_.Kvctl({"explain", "shard", "--key", Key(150)}).output;
    std::string shard = why.substr(6, why.find(" has the keys") - 6);
    auto move = cluster_.Kvctl({"shard", "move", "--no-wait", shard, group});
    auto split = cluster_.Kvctl({"shard", "split", Key(150) + group});
    EXPECT_EQ(split.exit_code, 0) << move.output << split.output;
  }
}

TEST_F(Routing, KvctlShowsAndExplains) {
  auto list = cluster_.Kvctl({"shard", "list"});
  EXPECT_THAT(list.output, AllOf(HasSubstr("READS/S"), HasSubstr("key1800")));
  auto why = cluster_.Kvctl({"explain", "shard", "--key", Key(150)});
  EXPECT_EQ(why.exit_code, 0) << why.output;
  EXPECT_THAT(why.output, AllOf(HasSubstr("from \"key1100\" to before \"key1200\""),
                                HasSubstr("it starts at a manual split point"),
                                HasSubstr("requested by an operator")));
  EXPECT_THAT(cluster_.Kvctl({"explain", "shard", "777"}).output,
              HasSubstr("there is no shard 777"));
  auto top = cluster_.Kvctl({"top", "--times", "2", "--every", "0.2"});
  EXPECT_EQ(top.exit_code, 0) << top.output;
  EXPECT_THAT(top.output, AllOf(HasSubstr("STORE"), HasSubstr("GROUP"), HasSubstr("SHARD"),
                                HasSubstr("REASON")));

  EXPECT_EQ(cluster_.Kvctl({"store", "label", "2", "zone=attic"}).exit_code, 0);
  EXPECT_THAT(cluster_.Kvctl({"store", "list"}).output, HasSubstr("zone=attic"));
  EXPECT_EQ(cluster_.Kvctl({"store", "label", "2", "zone="}).exit_code, 0);
  EXPECT_THAT(cluster_.Kvctl({"store", "list"}).output, Not(HasSubstr("zone=attic")));
  auto wrong = cluster_.Kvctl({"store", "label", "2", "attic"});
  EXPECT_NE(wrong.exit_code, 0);
  EXPECT_THAT(wrong.output, HasSubstr("is not of the form name=value"));
  EXPECT_THAT(cluster_.Kvctl({"store", "label", "9", "a=b"}).output,
              HasSubstr("store 9 is not known"));
  EXPECT_THAT(cluster_.Kvctl({"shard", "scatter", "m", "a"}).output,
              HasSubstr("end: \"a\" is not greater than start, \"m\""));
}

}  // namespace
}  // namespace kvd
