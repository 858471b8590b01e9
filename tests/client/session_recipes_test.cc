// Requests for locks, queues and collections: the search for an upgraded store, and waits.
#include <optional>
#include <set>

#include "client/lib/session/session.h"
#include "gmock/gmock.h"
#include "proto/types/error.h"
#include "tests/client/manual_loop.h"

namespace kvd::client {
namespace {

using std::chrono::seconds;
using testing::HasSubstr;

// Three stores, of which a:1 leads, at a cluster version below 23. The queues are empty.
class UpgradingCluster : public Network {
 public:
  explicit UpgradingCluster(Loop* loop) : loop_(loop) {}

  void Call(const std::string& address, RequestItem item, Duration timeout,
            std::function<void(absl::StatusOr<ResponseItem>)> done) override {
    if (IsRecipe(item)) sent.emplace_back(address, item);
    absl::StatusOr<ResponseItem> response = ResponseTo(address, item);
    Duration delay = milliseconds(1 + (response->has_error() ? 0 : WaitOf(item).ms()));
    if (frozen.contains(address) || delay > timeout) {
      response = OutcomeUnknownError("did not respond in time");
      delay = timeout;
    }
    timers_.push_back(loop_->After(delay, [done, response] { done(response); }));
  }

  std::set<std::string> upgraded, frozen;
  std::vector<std::pair<std::string, RequestItem>> sent;

 private:
  ResponseItem ResponseTo(const std::string& address, const RequestItem& item) const {
    ResponseItem out;
    if (IsRecipe(item) && !upgraded.contains(address)) {
      out.mutable_error()->set_code(static_cast<int>(absl::StatusCode::kInvalidArgument));
      out.mutable_error()->set_message("request: the item is empty");
      return out;
    }
    WithOperation(item, [&](auto operation) { operation.MutableResponseOf(&out); });
    MutableHeaderOf(&out)->set_token(5);
    if (item.has_get()) {
      MutableHeaderOf(&out)->set_group_id(2);
      MutableHeaderOf(&out)->set_leader_address("a:1");
    }
    if (item.locate().stores()) {
      for (const char* store : {"a:1", "b:1", "c:1"})
        out.mutable_locate()->add_store_addresses(store);
    }
    return out;
  }

  Loop* const loop_;
  std::vector<std::unique_ptr<Timer>> timers_;
};

class SessionRecipes : public testing::Test {
 protected:
  static RequestItem Take(seconds wait) {
    RequestItem item;
    item.mutable_take()->set_name("q");
    item.mutable_take()->mutable_wait()->set_ms(static_cast<uint64_t>(wait / milliseconds(1)));
    return item;
  }
  void Submit(RequestItem item) {
    result_.reset();
    cluster_.sent.clear();
    session_.Submit(std::move(item), loop_.Now() + seconds(10),
                    [this](const auto& response) { result_ = response.status(); });
  }
  absl::Status Run(RequestItem item) {
    Submit(std::move(item));
    while (!result_) loop_.Elapse(milliseconds(10));
    return *result_;
  }

  ManualLoop loop_;
  UpgradingCluster cluster_{&loop_};
  Session session_{&loop_, &cluster_, {.addresses = {"a:1"}}};
  std::optional<absl::Status> result_;
};

TEST_F(SessionRecipes, TheOnlyUpgradedStoreIsFoundAndRemembered) {
  cluster_.upgraded = {"c:1"};
  RequestItem read;
  read.mutable_get_queue()->set_name("q");
  EXPECT_EQ(Run(read), absl::OkStatus());
  EXPECT_EQ(Run(Take(seconds(0))), absl::OkStatus());
  ASSERT_EQ(cluster_.sent.size(), 1u);
  EXPECT_EQ(cluster_.sent[0].first, "c:1");
}

TEST_F(SessionRecipes, WithoutAnUpgradedStoreTheErrorNamesTheRelease) {
  const absl::Status status = Run(Take(seconds(30)));
  EXPECT_TRUE(absl::IsFailedPrecondition(status)) << status;
  EXPECT_THAT(std::string(status.message()), HasSubstr("at least one store of release 0.5.0"));
  EXPECT_EQ(cluster_.sent.size(), 3u);
}

TEST_F(SessionRecipes, AnUnreachableStoreIsTriedUntilItResponds) {
  cluster_.upgraded = cluster_.frozen = {"b:1"};
  Submit(Take(seconds(0)));
  loop_.Elapse(seconds(5));
  EXPECT_EQ(result_, std::nullopt);
  cluster_.frozen.clear();
  loop_.Elapse(seconds(4));
  EXPECT_EQ(result_, absl::OkStatus());
}

TEST_F(SessionRecipes, WaitsOutlastTheTimeoutsAndLeaveTheWindowFree) {
  cluster_.upgraded = {"a:1"};
  size_t completed = 0;
  for (size_t i = 0; i <= SendWindow::kCallsAtFirst; ++i) {
    session_.Submit(Take(seconds(30)), loop_.Now() + seconds(10),
                    [&](const auto& response) { completed += response.ok() ? 1 : 0; });
  }
  loop_.Elapse(seconds(1));
  EXPECT_EQ(Run(Take(seconds(0))), absl::OkStatus());
  loop_.Elapse(seconds(30));
  EXPECT_EQ(completed, SendWindow::kCallsAtFirst + 1);
  EXPECT_EQ(cluster_.sent.size(), 1u) << "no wait was sent again";
}

TEST_F(SessionRecipes, AWaitLeavesAFrozenStoreAndKeepsItsEnd) {
  cluster_.upgraded = {"a:1", "b:1", "c:1"};
  Submit(Take(seconds(30)));
  loop_.Elapse(seconds(1));
  cluster_.frozen = {"a:1"};
  loop_.Elapse(seconds(10));
  ASSERT_EQ(cluster_.sent.size(), 2u);
  const auto& [address, retry] = cluster_.sent[1];
  EXPECT_NE(address, "a:1");
  EXPECT_EQ(HeaderOf(retry)->writer().attempt(), 2u);
  loop_.Elapse(seconds(20));
  EXPECT_EQ(result_, absl::OkStatus());
}

TEST_F(SessionRecipes, APlanHasNoWriter) {
  cluster_.upgraded = {"a:1"};
  RequestItem push;
  push.mutable_push()->mutable_plan();
  EXPECT_EQ(Run(push), absl::OkStatus());
  EXPECT_FALSE(HeaderOf(cluster_.sent.at(0).second)->has_writer());
}

}  // namespace
}  // namespace kvd::client
