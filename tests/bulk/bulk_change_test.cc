// The bulk writer against a scripted store: new rounds, lost responses and cancellation.
#include <grpcpp/server.h>
#include <grpcpp/server_builder.h>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "kvd/bulk.h"
#include "kvd/v1/bulk.grpc.pb.h"
#include "kvd/v1/cluster.grpc.pb.h"
#include "proto/types/row_block.h"

namespace kvd {
namespace {

using BulkState = v1::ChangeResponse;

struct VersionedCluster : v1::Cluster::Service {
  grpc::Status Members(grpc::ServerContext*, const v1::MembersRequest*,
                       v1::MembersResponse*) override {
    return grpc::Status::OK;
  }
  grpc::Status Status(grpc::ServerContext*, const v1::StatusRequest*,
                      v1::StatusResponse* response) override {
    response->set_cluster_version(version);
    return grpc::Status::OK;
  }
  std::atomic<uint32_t> version = 9;
};

// `script` runs after each call has taken effect, and returns false to fail the call.
struct ScriptedBulk : v1::Bulk::Service {
  grpc::Status BeginChange(grpc::ServerContext*, const v1::BeginChangeRequest*,
                           BulkState* response) override {
    std::lock_guard lock(mutex);
    change.set_change_id(7);
    change.set_state(BulkState::STAGING);
    change.set_round(1);
    return Respond("begin", response);
  }
  grpc::Status StageBlocks(grpc::ServerContext*, const v1::StageBlocksRequest* request,
                           BulkState* response) override {
    std::lock_guard lock(mutex);
    for (const std::string& block : request->blocks()) {
      auto checked = CheckBlock(block);
      staged[request->round()][checked->first_key] = checked->rows;
    }
    return Respond("stage", response);
  }
  grpc::Status CommitChange(grpc::ServerContext*, const v1::CommitChangeRequest* request,
                            BulkState* response) override {
    std::lock_guard lock(mutex);
    uint64_t rows = 0;
    for (const auto& block : staged[change.round()]) rows += block.second;
    change.set_state(rows == request->rows() ? BulkState::COMMITTED : BulkState::CANCELLED);
    change.set_committed(99);
    return Respond("commit", response);
  }
  grpc::Status CancelChange(grpc::ServerContext*, const v1::CancelChangeRequest*,
                            BulkState* response) override {
    std::lock_guard lock(mutex);
    if (change.state() != BulkState::COMMITTED) change.set_state(BulkState::CANCELLED);
    return Respond("cancel", response);
  }
  grpc::Status Respond(const std::string& call, BulkState* response) {
    bool lost = script && !script(call);
    *response = change;
    return lost ? grpc::Status(grpc::StatusCode::INTERNAL, "lost") : grpc::Status::OK;
  }
  BulkState::State state() {
    std::lock_guard lock(mutex);
    return change.state();
  }

  std::mutex mutex;
  BulkState change;
  std::map<uint64_t, std::map<std::string, uint64_t>> staged;  // rows by round and first key
  std::function<bool(const std::string& call)> script;
};

class BulkChangeTest : public testing::Test {
 protected:
  BulkChangeTest() {
    int port = 0;
    grpc::ServerBuilder builder;
    builder.AddListeningPort("127.0.0.1:0", grpc::InsecureServerCredentials(), &port);
    server_ = builder.RegisterService(&cluster_).RegisterService(&store_).BuildAndStart();
    bulk_ = *Bulk::ConnectAs({}, {.addresses = {absl::StrCat("127.0.0.1:", port)}});
  }

  std::unique_ptr<BulkWriter> WriterWithRows(BulkOptions options = {}) {
    options.ranges = {{"a", "z"}};
    std::unique_ptr<BulkWriter> writer = *bulk_->NewWriter(options);
    for (const char* key : {"c", "a", "b"}) EXPECT_TRUE(writer->Put(key, "v").ok());
    return writer;
  }

  void MoveShardAt(const std::string& when) {
    store_.script = [this, when](const std::string& call) {
      if (call == when && store_.change.round() == 1) {
        store_.change.set_round(2);
        store_.change.set_state(BulkState::STAGING);
      }
      return true;
    };
  }

  VersionedCluster cluster_;
  ScriptedBulk store_;
  std::unique_ptr<grpc::Server> server_;
  std::unique_ptr<Bulk> bulk_;
};

TEST_F(BulkChangeTest, AnOldClusterIsDetectedBeforeAnyRow) {
  cluster_.version = 8;
  EXPECT_TRUE(absl::IsUnimplemented(bulk_->NewWriter({}).status()));
}

TEST_F(BulkChangeTest, ANewRoundStagesAllRowsAgain) {
  for (const char* when : {"stage", "commit"}) {
    MoveShardAt(when);
    auto result = WriterWithRows()->Commit();
    ASSERT_TRUE(result.ok()) << result.status();
    EXPECT_EQ(result->rows, 3U);
    EXPECT_EQ(store_.staged.erase(2), 1U);
  }
}

TEST_F(BulkChangeTest, ANewRoundMakesAnExclusiveChangeStale) {
  MoveShardAt("stage");
  EXPECT_TRUE(IsBulkStale(WriterWithRows({.exclusive = true})->Commit().status()));
  EXPECT_EQ(store_.state(), BulkState::CANCELLED);
}

TEST_F(BulkChangeTest, AFailedCommitCallIsResolvedOrUnknown) {
  store_.script = [](const std::string& call) { return call != "commit"; };
  EXPECT_EQ(WriterWithRows()->Commit().value().timestamp, 99U);
  store_.script = [](const std::string& call) { return call != "commit" && call != "cancel"; };
  EXPECT_TRUE(IsOutcomeUnknown(WriterWithRows()->Commit().status()));
}

TEST_F(BulkChangeTest, TheFlagAndTheDestructorCancel) {
  std::atomic<bool> flag = false;
  auto writer = WriterWithRows({.cancel = &flag, .progress = [&](const auto&) { flag = true; }});
  EXPECT_TRUE(absl::IsCancelled(writer->Commit().status()));
  EXPECT_EQ(store_.state(), BulkState::CANCELLED);
  writer = WriterWithRows({.exclusive = true});
  EXPECT_EQ(store_.state(), BulkState::STAGING);
  writer.reset();
  EXPECT_EQ(store_.state(), BulkState::CANCELLED);
}

TEST_F(BulkChangeTest, ARefusedRowFailsTheCommit) {
  auto writer = WriterWithRows();
  EXPECT_TRUE(absl::IsInvalidArgument(writer->Put("z", "outside")));
  EXPECT_TRUE(absl::IsInvalidArgument(writer->Commit().status()));
  EXPECT_EQ(store_.state(), BulkState::STATE_UNSPECIFIED);
}

}  // namespace
}  // namespace kvd
