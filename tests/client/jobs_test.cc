// Jobs over stores of which some go away. The stores are servers with prepared answers.
#include "kvd/jobs.h"

#include <grpcpp/server.h>
#include <grpcpp/server_builder.h>
#include <unistd.h>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "kvd/sql.h"
#include "kvd/v1/cluster.grpc.pb.h"
#include "kvd/v1/jobs.grpc.pb.h"
#include "proto/foundation/runtime/mutex.h"

namespace kvd {
namespace {

using std::chrono::milliseconds;
using testing::ElementsAre;

const grpc::Status kGoesAway(grpc::StatusCode::UNAVAILABLE, "it stops");

class Store : public v1::Jobs::Service {
 public:
  Store() : cluster_(this) {
    int port = 0;
    server_ = grpc::ServerBuilder()
                  .AddListeningPort("127.0.0.1:0", grpc::InsecureServerCredentials(), &port)
                  .RegisterService(this)
                  .RegisterService(&cluster_)
                  .BuildAndStart();
    address_ = absl::StrCat("127.0.0.1:", port);
  }
  ~Store() override { server_->Shutdown(std::chrono::system_clock::now()); }
  const std::string& address() const { return address_; }
  // Whom it knows beside itself.
  void Knows(const Store& other) { others_.push_back(other.address()); }

  // What it answers, before any call.
  grpc::Status prepare_answer;
  grpc::Status submit_answer;
  std::vector<uint64_t> map_bytes;   // of each status that a watcher gets
  grpc::Status watch_end;            // behind them; OK: the job is done
  bool falls_silent = false;         // instead
  std::vector<std::string> rows[2];  // of each partition: keys
  grpc::Status rows_end;             // of the first partition

  std::atomic<int> refused_watches = 0;

  std::vector<uint64_t> nonces() {
    MutexLock lock(&mutex_);
    return nonces_;
  }

  grpc::Status PrepareQuery(grpc::ServerContext*, const v1::PrepareQueryRequest* request,
                            v1::PrepareQueryResponse* out) override {
    *out->mutable_spec()->mutable_query() = request->query();
    return prepare_answer;
  }

  grpc::Status SubmitJob(grpc::ServerContext*, const v1::SubmitJobRequest* request,
                         v1::SubmitJobResponse* out) override {
    MutexLock lock(&mutex_);
    nonces_.push_back(request->nonce());
    out->set_job_id(7);
    return submit_answer;
  }

  grpc::Status WatchJob(grpc::ServerContext* context, const v1::GetJobRequest* request,
                        grpc::ServerWriter<v1::GetJobResponse>* out) override {
    if (refused_watches-- > 0) return kGoesAway;
    v1::GetJobResponse told;
    told.mutable_job()->set_job_id(request->job_id());
    told.mutable_job()->set_state(v1::JobStatus::RUNNING);
    v1::JobStatus::Phase* map = told.mutable_job()->add_phases();
    map->set_name(v1::JobStatus::Phase::MAP);
    for (uint64_t bytes : map_bytes) {
      map->set_bytes_done(bytes);
      out->Write(told);
    }
    while (falls_silent && !context->IsCancelled()) usleep(1'000);
    if (!watch_end.ok()) return watch_end;
    told.mutable_job()->set_state(v1::JobStatus::DONE);
    out->Write(told);
    return grpc::Status::OK;
  }

  grpc::Status FetchResult(grpc::ServerContext*, const v1::FetchResultRequest* request,
                           grpc::ServerWriter<v1::FetchResultResponse>* out) override {
    v1::FetchResultResponse page;
    page.set_partition(request->partition());
    page.set_partitions(2);
    if (rows[request->partition()].empty()) out->Write(page);
    for (const std::string& key : rows[request->partition()]) {
      page.clear_rows();
      page.add_rows()->set_key(key);
      page.mutable_rows(0)->set_value("of " + key);
      out->Write(page);
    }
    return request->partition() == 0 ? rows_end : grpc::Status::OK;
  }

 private:
  class Cluster : public v1::Cluster::Service {
   public:
    explicit Cluster(const Store* store) : store_(store) {}
    grpc::Status Members(grpc::ServerContext*, const v1::MembersRequest*,
                         v1::MembersResponse* out) override {
      out->set_cluster_id(5);
      out->add_stores()->set_address(store_->address_);
      for (const std::string& other : store_->others_) out->add_stores()->set_address(other);
      return grpc::Status::OK;
    }

   private:
    const Store* const store_;
  };

  std::vector<std::string> others_;
  std::string address_;
  Cluster cluster_;
  Mutex mutex_;
  std::vector<uint64_t> nonces_ ABSL_GUARDED_BY(mutex_);
  std::unique_ptr<grpc::Server> server_;
};

std::unique_ptr<Jobs> Connect(std::vector<std::string> addresses,
                              milliseconds deadline = std::chrono::seconds(10)) {
  ClientOptions options;
  options.addresses = std::move(addresses);
  options.deadline = deadline;
  auto jobs = Jobs::Connect(options);
  EXPECT_TRUE(jobs.ok()) << jobs.status();
  return *std::move(jobs);
}

// The answer of the first one is lost: the second one has to know the job again.
TEST(Jobs, AJobIsSubmittedOnce) {
  Store first, second;
  first.submit_answer = kGoesAway;
  auto job = Connect({first.address(), second.address()})->Submit(JobSpec());
  ASSERT_TRUE(job.ok()) << job.status();
  EXPECT_EQ(*job, 7u);
  ASSERT_EQ(first.nonces().size(), 1u);
  EXPECT_NE(first.nonces()[0], 0u);
  EXPECT_EQ(first.nonces(), second.nonces());
}

TEST(Jobs, AStatementIsSubmittedOnce) {
  Store first, second;
  first.submit_answer = kGoesAway;
  auto sql = Sql::Connect({.addresses = {first.address(), second.address()}});
  ASSERT_TRUE(sql.ok()) << sql.status();
  EXPECT_EQ((*sql)->Submit("SELECT 1").value_or(0), 7u);
  ASSERT_THAT(first.nonces(), ElementsAre(testing::Ne(0u)));
  EXPECT_EQ(first.nonces(), second.nonces());
}

TEST(Jobs, AStoreWithoutSqlIsNamed) {
  Store old;
  old.prepare_answer = {grpc::StatusCode::UNIMPLEMENTED, ""};
  auto sql = Sql::Connect({.addresses = {old.address()}});
  ASSERT_TRUE(sql.ok()) << sql.status();
  absl::Status status = (*sql)->Execute("SELECT 1").status();
  EXPECT_TRUE(absl::IsUnimplemented(status)) << status;
  EXPECT_THAT(std::string(status.message()), testing::HasSubstr("cluster version 12"));
  EXPECT_THAT(old.nonces(), testing::IsEmpty());
}

TEST(Jobs, WhatIsWrongWithASpecIsToldAtOnce) {
  Store first, second;
  first.submit_answer = {grpc::StatusCode::INVALID_ARGUMENT, "map is missing"};
  auto job = Connect({first.address(), second.address()})->Submit(JobSpec());
  EXPECT_EQ(job.status(), absl::InvalidArgumentError("map is missing"));
  EXPECT_TRUE(second.nonces().empty());
}

// Only one address was given: the other store is found.
TEST(Jobs, AWatchGoesOnAtAnotherStore) {
  auto first = std::make_unique<Store>();
  Store second;
  first->Knows(second);
  first->map_bytes = {10};
  first->watch_end = kGoesAway;
  second.map_bytes = {20, 30};
  auto jobs = Connect({first->address()});
  std::vector<uint64_t> seen;
  auto last = jobs->Watch(7, [&](const JobStatus& status) {
    // It is gone for good.
    first.reset();
    seen.push_back(status.phases[0].bytes_done);
    return true;
  });
  ASSERT_TRUE(last.ok()) << last.status();
  EXPECT_EQ(last->state, JobState::kDone);
  EXPECT_EQ(last->id, 7u);
  EXPECT_THAT(seen, ElementsAre(10, 20, 30, 30));
}

TEST(Jobs, AWatchEndsWhenItIsToldTo) {
  Store store;
  store.map_bytes = {10, 20};
  store.falls_silent = true;
  auto last = Connect({store.address()})->Watch(7, [](const JobStatus& status) {
    return status.phases[0].bytes_done < 20;
  });
  ASSERT_TRUE(last.ok()) << last.status();
  EXPECT_EQ(last->state, JobState::kRunning);
}

TEST(Jobs, AWatcherMayDestroyWhatItWatchesWith) {
  Store store;
  store.map_bytes = {10, 20};
  auto jobs = Connect({store.address()});
  auto last = jobs->Watch(7, [&](const JobStatus&) {
    jobs.reset();
    return true;
  });
  ASSERT_TRUE(last.ok()) << last.status();
  EXPECT_EQ(last->state, JobState::kDone);
}

TEST(Jobs, AWaitHasAnEnd) {
  Store store;
  store.map_bytes = {10};
  store.falls_silent = true;
  auto last = Connect({store.address()})->Wait(7, milliseconds(300));
  EXPECT_EQ(last.status(), absl::DeadlineExceededError("job 7 has not finished yet"));
}

// The client pauses for 100 ms after each refusal.
TEST(Jobs, AWaitOutlastsTheDeadlineOfACall) {
  Store store;
  store.refused_watches = 35;
  auto last = Connect({store.address()}, std::chrono::seconds(3))->Wait(7, std::chrono::minutes(1));
  ASSERT_TRUE(last.ok()) << last.status();
  EXPECT_EQ(last->state, JobState::kDone);
}

TEST(Jobs, RowsComeOnceWhoeverGivesThem) {
  Store first, second;
  first.rows[0] = {"a", "b"};
  first.rows_end = kGoesAway;
  second.rows[0] = {"a", "b", "c"};
  second.rows[1] = {"d"};
  // What was given before does not count as new: it ends with the store's error, or at the other
  // one.
  first.Knows(second);
  auto jobs = Connect({first.address()});
  auto rows = jobs->Result(7);
  std::vector<std::string> seen;
  while (rows->Next()) {
    EXPECT_EQ(rows->value(), "of " + rows->key());
    seen.push_back(absl::StrCat(rows->partition(), rows->key()));
  }
  EXPECT_TRUE(rows->status().ok()) << rows->status();
  EXPECT_THAT(seen, ElementsAre("0a", "0b", "0c", "1d"));
}

TEST(Jobs, OnePartitionMayBeEmpty) {
  Store store;
  store.rows[1] = {"d"};
  auto jobs = Connect({store.address()});
  auto rows = jobs->Result(7, 0);
  EXPECT_FALSE(rows->Next());
  EXPECT_TRUE(rows->status().ok()) << rows->status();
  rows = jobs->Result(7);
  ASSERT_TRUE(rows->Next());
  EXPECT_EQ(rows->key(), "d");
}

TEST(Jobs, AnotherClusterIsRefused) {
  Store store;
  ClientOptions options;
  options.addresses = {store.address()};
  options.cluster_id = 6;
  auto job = (*Jobs::Connect(options))->Submit(JobSpec());
  EXPECT_FALSE(job.ok());
  EXPECT_TRUE(store.nonces().empty());
}

}  // namespace
}  // namespace kvd
