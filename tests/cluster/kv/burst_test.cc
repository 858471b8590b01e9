// One client asks for very much at once: all of it is done, the others are served meanwhile, and no
// group loses its leader.
#include <grpcpp/create_channel.h>

#include <atomic>
#include <thread>

#include "gtest/gtest.h"
#include "kvd/v1/kv.grpc.pb.h"
#include "proto/foundation/runtime/mutex.h"
#include "tests/cluster/harness/mini_cluster.h"

namespace kvd {
namespace {

// How calls ended, counted by any thread.
class Outcomes {
 public:
  void Add(const absl::Status& status) {
    MutexLock lock(&mutex_);
    ++ended_;
    if (!status.ok() && first_failure_.ok()) first_failure_ = status;
  }
  int ended() {
    MutexLock lock(&mutex_);
    return ended_;
  }
  absl::Status first_failure() {
    MutexLock lock(&mutex_);
    return first_failure_;
  }

 private:
  Mutex mutex_;
  int ended_ ABSL_GUARDED_BY(mutex_) = 0;
  absl::Status first_failure_ ABSL_GUARDED_BY(mutex_);
};

class Burst : public testing::Test {
 protected:
  Burst() : neighbour_(cluster_.Connect(std::chrono::seconds(5))) {
    EXPECT_TRUE(neighbour_->Put("neighbour", "0").ok());
    // Both groups begin on the first store; the controller soon hands one of them to another store,
    // which wins it as in an election.
    constexpr double kElectionsAtFirst = 3;
    EXPECT_TRUE(MiniCluster::Await([this] { return Elections() >= kElectionsAtFirst; }));
    elections_ = Elections();
    thread_ = std::thread([this] {
      for (int i = 1; !stop_; ++i) {
        absl::Status put = neighbour_->Put("neighbour", std::to_string(i)).status();
        calls_.Add(put);
        auto got = neighbour_->Get("neighbour");
        calls_.Add(got.status());
        if (got.ok() && put.ok()) {
          EXPECT_EQ((*got)->bytes, std::to_string(i));
        }
      }
    });
  }
  ~Burst() override {
    stop_ = true;
    thread_.join();
    EXPECT_TRUE(calls_.first_failure().ok()) << "another client: " << calls_.first_failure();
    EXPECT_GT(calls_.ended(), 0);
    EXPECT_EQ(Elections(), elections_);
  }
  double Elections() const {
    double won = 0;
    for (int n = 1; n <= cluster_.size(); ++n)
      won += cluster_.Metric(n, "kvd_raft_elections_won_total");
    return won;
  }

  MiniCluster cluster_{3};
  std::unique_ptr<Client> neighbour_;
  double elections_ = 0;
  std::atomic<bool> stop_{false};
  Outcomes calls_;
  std::thread thread_;
};

// Of the released version 17,000 succeeded, all groups lost their leaders, and calls of others took
// over five seconds.
TEST_F(Burst, SixtyThousandAsynchronousPutsSucceed) {
  constexpr int kPuts = 60'000;
  auto client = cluster_.Connect(std::chrono::seconds(100));
  std::string value(1000, 'v');
  Outcomes puts;
  for (int i = 0; i < kPuts; ++i) {
    client->AsyncPut("burst/" + std::to_string(i), value, {},
                     [&](const auto& result) { puts.Add(result.status()); });
  }
  ASSERT_TRUE(MiniCluster::Await([&] { return puts.ended() == kPuts; }, 110));
  EXPECT_TRUE(puts.first_failure().ok()) << puts.first_failure();
}

// A client in another language, which knows nothing of windows: HTTP/2 alone holds it back.
TEST_F(Burst, UnaryPutsSucceedToo) {
  constexpr int kPuts = 10'000;
  auto stub =
      v1::Kv::NewStub(grpc::CreateChannel(cluster_.Address(1), grpc::InsecureChannelCredentials()));
  struct Call {
    grpc::ClientContext context;
    v1::PutRequest request;
    v1::WriteResponse response;
  };
  std::vector<Call> calls(kPuts);
  Outcomes puts;
  for (int i = 0; i < kPuts; ++i) {
    Call& call = calls[static_cast<size_t>(i)];
    call.request.set_key("unary/" + std::to_string(i));
    call.request.set_value(std::string(1000, 'v'));
    stub->async()->Put(&call.context, &call.request, &call.response,
                       [&puts](const grpc::Status& status) {
                         puts.Add(absl::Status(static_cast<absl::StatusCode>(status.error_code()),
                                               status.error_message()));
                       });
  }
  ASSERT_TRUE(MiniCluster::Await([&] { return puts.ended() == kPuts; }, 110));
  EXPECT_TRUE(puts.first_failure().ok()) << puts.first_failure();
}

}  // namespace
}  // namespace kvd
