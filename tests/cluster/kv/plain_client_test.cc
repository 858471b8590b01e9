// What a client finds that has nothing but gRPC: it follows hints, waits as it is told, and counts
// on each option that it sets.
#include <grpcpp/create_channel.h>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "kvd/v1/kv.grpc.pb.h"
#include "proto/types/error.h"
#include "tests/cluster/harness/mini_cluster.h"

namespace kvd {
namespace {

using testing::HasSubstr;

std::unique_ptr<v1::Kv::Stub> StubOf(const MiniCluster& cluster, int n) {
  return v1::Kv::NewStub(
      grpc::CreateChannel(cluster.Address(n), grpc::InsecureChannelCredentials()));
}

v1::ErrorDetail DetailOf(const grpc::Status& status) {
  v1::Status told;
  v1::ErrorDetail detail;
  EXPECT_TRUE(told.ParseFromString(status.error_details()));
  EXPECT_TRUE(told.details_size() == 0 || told.details(0).UnpackTo(&detail));
  return detail;
}

TEST(PlainClient, IsToldToWaitWhereNoLeaderIsKnown) {
  MiniCluster cluster(3);
  int left = cluster.Leader();
  ASSERT_NE(left, 0);
  for (int n = 1; n <= 3; ++n) {
    if (n != left) cluster.Kill(n);
  }
  auto kv = StubOf(cluster, left);
  auto ask = [&](bool write) {
    grpc::ClientContext context;
    context.set_deadline(std::chrono::system_clock::now() + std::chrono::seconds(15));
    v1::GetRequest get;
    get.set_key("k");
    v1::GetResponse got;
    v1::PutRequest put;
    put.set_key("k");
    v1::WriteResponse written;
    grpc::Status status = write ? kv->Put(&context, put, &written) : kv->Get(&context, get, &got);
    return DetailOf(status);
  };
  // A store that leads without a majority finds out after an election timeout.
  ASSERT_TRUE(MiniCluster::Await([&] { return ask(false).has_not_leader(); }, 30));
  for (int i = 0; i < 20; ++i) {
    v1::ErrorDetail detail = ask(i % 2 == 0);
    ASSERT_TRUE(detail.has_not_leader()) << detail.ShortDebugString();
    EXPECT_EQ(detail.not_leader().leader_address(), "");
    EXPECT_EQ(detail.not_leader().leader_store_id(), 0u);
    EXPECT_GE(detail.not_leader().retry_after_ms(), 50u);
    EXPECT_LE(detail.not_leader().retry_after_ms(), 60'000u);
  }
  grpc::ClientContext context;
  v1::LocateResponse located;
  ASSERT_TRUE(kv->Locate(&context, v1::LocateRequest(), &located).ok());
  ASSERT_GT(located.shards_size(), 0);
  EXPECT_EQ(located.shards(0).leader_address(), "");
}

class PlainClientTest : public testing::Test {
 protected:
  static void SetUpTestSuite() { cluster_ = new MiniCluster(1, {"--retention-s", "2"}); }
  static void TearDownTestSuite() { delete cluster_; }

  PlainClientTest() : kv_(StubOf(*cluster_, 1)) {}

  grpc::Status Add(uint64_t client, uint32_t attempt, uint64_t token, int64_t* counter) {
    v1::IncrementRequest request;
    auto* writer = request.mutable_header()->mutable_writer();
    writer->set_client_id(client);
    writer->set_sequence(1);
    writer->set_attempt(attempt);
    writer->set_token(token);
    request.set_key(absl::StrCat("counter of ", client));
    request.set_delta(5);
    grpc::ClientContext context;
    v1::WriteResponse response;
    grpc::Status status = kv_->Increment(&context, request, &response);
    *counter = response.counter();
    return status;
  }

  static MiniCluster* cluster_;
  std::unique_ptr<v1::Kv::Stub> kv_;
};
MiniCluster* PlainClientTest::cluster_ = nullptr;

TEST_F(PlainClientTest, ItsFirstWriteNeedsNoToken) {
  int64_t counter = 0;
  // The history does not reach back to the beginning any more.
  ASSERT_TRUE(MiniCluster::Await(
      [&] { return DetailOf(Add(7, 1, /*token=*/1, &counter)).has_session_expired(); }));
  ASSERT_TRUE(Add(8, 1, 0, &counter).ok());
  EXPECT_EQ(counter, 5);
  ASSERT_TRUE(Add(8, 0, 0, &counter).ok()) << "0 counts as 1";
  EXPECT_EQ(counter, 5) << "the same write, though it comes twice";
  // Whether another attempt was applied long ago can't be told.
  v1::ErrorDetail refused = DetailOf(Add(9, 2, 0, &counter));
  ASSERT_TRUE(refused.has_session_expired());
  ASSERT_TRUE(Add(9, 2, refused.session_expired().fresh_token(), &counter).ok());
  EXPECT_EQ(counter, 5);
}

TEST_F(PlainClientTest, AnOptionThatWouldBeIgnoredIsRefused) {
  v1::GetRequest get;
  get.set_key("k");
  get.mutable_read()->set_timestamp(77);
  grpc::ClientContext context;
  v1::GetResponse got;
  grpc::Status status = kv_->Get(&context, get, &got);
  EXPECT_EQ(status.error_code(), grpc::StatusCode::INVALID_ARGUMENT);
  EXPECT_EQ(DetailOf(status).limit_exceeded().field(), "read.timestamp");
}

// The pages behind the first one are read at its timestamp, where a mode says nothing.
TEST_F(PlainClientTest, AScanKeepsItsOptionsOverPages) {
  auto client = cluster_->Connect();
  for (int i = 0; i < 50; ++i)
    ASSERT_TRUE(client->Put(absl::StrCat("row", i), std::string(100, 'v')).ok());
  for (auto consistency : {v1::ReadOptions::LINEARIZABLE, v1::ReadOptions::BOUNDED_STALE}) {
    v1::ScanRequest request;
    request.mutable_range()->set_start("row");
    request.mutable_range()->set_end("rox");
    request.set_page_bytes(1024);
    request.mutable_read()->set_consistency(consistency);
    if (consistency == v1::ReadOptions::BOUNDED_STALE) {
      request.mutable_read()->set_staleness_ms_max(5'000);
    } else {
      request.mutable_read()->set_mode(v1::ReadOptions::MODE_READ_INDEX);
    }
    grpc::ClientContext context;
    auto stream = kv_->Scan(&context, request);
    v1::ScanResponse page;
    int rows = 0;
    int pages = 0;
    for (; stream->Read(&page); ++pages) rows += page.rows_size();
    grpc::Status status = stream->Finish();
    EXPECT_TRUE(status.ok()) << status.error_message();
    EXPECT_EQ(rows, 50);
    EXPECT_GT(pages, 3);
  }
}

// gRPC's own error names two numbers and no remedy.
TEST_F(PlainClientTest, AnAnswerThatItRefusesSaysWhatToSet) {
  ASSERT_TRUE(cluster_->Connect()->Put("large", std::string(5 << 20, 'x')).ok());
  v1::GetRequest get;
  get.set_key("large");
  grpc::ClientContext context;
  v1::GetResponse got;
  EXPECT_EQ(kv_->Get(&context, get, &got).error_code(), grpc::StatusCode::RESOURCE_EXHAUSTED);
  const auto& metadata = context.GetServerInitialMetadata();
  auto told = metadata.find("kvd-answer-bytes");
  ASSERT_NE(told, metadata.end());
  EXPECT_THAT(std::string(told->second.data(), told->second.size()),
              HasSubstr("grpc.max_receive_message_length"));
}

}  // namespace
}  // namespace kvd
