// Real stores and clients whose wall clocks are wrong: keys with a time to live end by real time
// all the same, and a client's timestamp from the future is refused by name. (At d46fcbf such a
// timestamp ended all keys at once; later ones lasted up to an hour too long.)
#include <grpcpp/create_channel.h>

#include <cstdlib>
#include <fstream>
#include <thread>

#include "absl/strings/str_cat.h"
#include "client/tools/admin/cluster_client.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "kvd/v1/kv.grpc.pb.h"
#include "proto/types/timestamp.h"
#include "tests/cluster/harness/mini_cluster.h"
#include "tests/paths.h"

namespace kvd {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using Steady = std::chrono::steady_clock;
using testing::HasSubstr;

constexpr int kHourSeconds = 3600;
// A key is deleted within 100 ms of its end; the rest is for a busy machine.
constexpr auto kLateMax = milliseconds(1500);

uint64_t WallMillis() {
  auto now = std::chrono::system_clock::now().time_since_epoch();
  return static_cast<uint64_t>(std::chrono::duration_cast<milliseconds>(now).count());
}

// Three stores, each with a wall clock that can be set.
class ClocksTest : public testing::Test {
 protected:
  ClocksTest() {
    setenv("LD_PRELOAD", BuildPath("tests/cluster/libkvd_wall_clock.so").c_str(), 1);
    cluster_ = std::make_unique<MiniCluster>(3);
    for (int n = 1; n <= 3; ++n) {
      cluster_->Kill(n);
      setenv("WALL_CLOCK_FILE", File(n).c_str(), 1);
      EXPECT_TRUE(cluster_->Start(n)) << cluster_->Log(n);
    }
    unsetenv("LD_PRELOAD");
    unsetenv("WALL_CLOCK_FILE");
    EXPECT_TRUE(MiniCluster::Await([this] {
      for (int n = 1; n <= 3; ++n) {
        auto status = client::ClusterClient({}, seconds(1)).StatusOf(cluster_->Address(n));
        if (!status.ok() || status->cluster_version() < 2) return false;
      }
      return cluster_->Leader() != 0;
    }));
    client_ = cluster_->Connect();
  }

  std::string File(int n) const { return absl::StrCat(directory_.path(), "/clock", n); }
  void SetAhead(int n, int ahead_seconds) { std::ofstream(File(n)) << ahead_seconds; }

  void Put(const std::string& key, milliseconds ttl) {
    WriteOptions options;
    options.ttl = ttl;
    auto put = client_->Put(key, "v", options);
    ASSERT_TRUE(put.ok()) << put.status();
  }
  bool IsThere(const std::string& key) {
    auto got = client_->Get(key);
    EXPECT_TRUE(got.ok()) << got.status();
    return got.ok() && got->has_value();
  }
  // Writes a key and sees how long it is there.
  void ExpectToEndOnTime(const std::string& key, milliseconds ttl) {
    auto before = Steady::now();
    Put(key, ttl);
    auto written = Steady::now();
    Steady::time_point asked;
    Steady::time_point answered;
    do {
      asked = Steady::now();
      bool there = IsThere(key);
      answered = Steady::now();
      if (!there) break;
      ASSERT_LT(asked, written + ttl + kLateMax) << key << " is still there";
      std::this_thread::sleep_for(milliseconds(5));
    } while (true);
    EXPECT_GE(answered + milliseconds(20), before + ttl) << key << " ended too early";
    std::printf(
        "%s: %ld ms after its end\n", key.c_str(),
        static_cast<long>(std::chrono::duration_cast<milliseconds>(asked - written - ttl).count()));
  }

  ScratchDirectory directory_;
  std::unique_ptr<MiniCluster> cluster_;
  std::unique_ptr<Client> client_;
};

TEST_F(ClocksTest, TimestampsFromTheFutureAreRefusedAndEndNothing) {
  Put("lock", seconds(600));
  Timestamp ahead = TimestampFromMillis(WallMillis() + uint64_t{58} * 60'000);
  Finished get = cluster_->Kvctl({"get", "lock", "--at", std::to_string(ahead.value())});
  EXPECT_NE(get.exit_code, 0);
  EXPECT_THAT(get.output, HasSubstr("ahead of the cluster's clock"));
  EXPECT_THAT(get.output, HasSubstr("client-ahead-max-ms"));
  for (int n = 1; n <= 3; ++n) {
    auto kv = v1::Kv::NewStub(
        grpc::CreateChannel(cluster_->Address(n), grpc::InsecureChannelCredentials()));
    v1::PutRequest request;
    request.set_key("other");
    auto* writer = request.mutable_header()->mutable_writer();
    writer->set_client_id(7);
    writer->set_sequence(1);
    writer->set_token(ahead.value());
    grpc::Status status;
    // Leaders are spread after a start: for a moment there is none.
    EXPECT_TRUE(MiniCluster::Await([&] {
      grpc::ClientContext context;
      v1::WriteResponse response;
      status = kv->Put(&context, request, &response);
      return status.error_code() != grpc::StatusCode::UNAVAILABLE;
    }));
    EXPECT_EQ(status.error_code(), grpc::StatusCode::INVALID_ARGUMENT) << status.error_message();
    EXPECT_THAT(status.error_message(), HasSubstr("token"));
  }
  EXPECT_TRUE(IsThere("lock"));
  ExpectToEndOnTime("next", milliseconds(1000));
}

TEST_F(ClocksTest, KeysEndOnTimeWhileClocksAreWrong) {
  Put("lock", seconds(600));
  ExpectToEndOnTime("right", milliseconds(1000));
  SetAhead(1, kHourSeconds);
  ExpectToEndOnTime("one ahead", milliseconds(1000));
  // Whoever leads next finds that most clocks are ahead.
  SetAhead(2, kHourSeconds);
  SetAhead(3, kHourSeconds);
  int leader = cluster_->Leader();
  ASSERT_NE(leader, 0);
  cluster_->Kill(leader);
  ExpectToEndOnTime("all ahead", milliseconds(2000));
  EXPECT_TRUE(IsThere("lock"));
  for (int n = 1; n <= 3; ++n) SetAhead(n, 0);
  ExpectToEndOnTime("back", milliseconds(1000));
  EXPECT_TRUE(IsThere("lock"));
  // What the cluster has issued meanwhile is a valid timestamp for ever, at whichever store.
  auto put = client_->Put("late", "v");
  ASSERT_TRUE(put.ok()) << put.status();
  ReadOptions snapshot;
  snapshot.consistency = Consistency::kSnapshot;
  snapshot.timestamp = put->version;
  auto read = client_->Get("late", snapshot);
  EXPECT_TRUE(read.ok() && read->has_value()) << read.status();
}

}  // namespace
}  // namespace kvd
