// A session with the addresses of two scripted clusters, each of one store.
#include <map>
#include <optional>

#include "client/lib/session/session.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "proto/items/items.h"
#include "proto/types/error.h"
#include "tests/client/manual_loop.h"

namespace kvd::client {
namespace {

class TwoClusters : public testing::Test, public Network {
 protected:
  using Role = v1::ClusterRole;
  using Result = std::shared_ptr<std::optional<absl::StatusOr<ResponseItem>>>;
  struct Site {
    uint64_t id = 0;
    Role role;
    bool down = false;
    bool loses_writes = false;         // it receives them, and does not respond
    std::optional<Role::Kind> groups;  // their role, if the store does not know it yet
    std::vector<v1::Writer> writers;   // of the puts that it has accepted or lost
  };

  TwoClusters() {
    a_.id = 1;
    b_.id = 2;
    SetRole(a_, Role::PRIMARY);
    a_.role.add_standby_ids(2);
    SetRole(b_, Role::STANDBY, &a_);
  }

  void SetRole(Site& site, Role::Kind kind, const Site* peer = nullptr) {
    site.role.Clear();
    site.groups.reset();
    site.role.set_kind(kind);
    site.role.set_epoch(++epoch_);
    if (peer == nullptr) return;
    site.role.set_peer_cluster_id(peer->id);
    site.role.add_peer_addresses(peer == &a_ ? "a:1" : "b:1");
  }
  void Promote(bool succeeds, bool forced) {
    SetRole(b_, Role::PRIMARY, &a_);
    b_.role.set_succeeds(succeeds);
    b_.role.set_forced(forced);
  }
  void Connect(ClusterId fixed = {}, const std::vector<std::string>& addresses = {"b:1", "a:1"}) {
    choice_ = std::make_shared<ClusterChoice>(addresses, fixed);
    session_.emplace(&loop_, this,
                     SessionOptions{.addresses = addresses, .cluster = fixed, .choice = choice_});
  }
  Result BeginPut() {
    RequestItem item;
    item.mutable_put()->set_key("k");
    auto result = std::make_shared<Result::element_type>();
    session_->Submit(item, loop_.Now() + std::chrono::seconds(10),
                     [result](auto response) { *result = std::move(response); });
    loop_.Elapse(milliseconds(900));
    return result;
  }
  // The cluster that has applied the put.
  absl::StatusOr<uint64_t> End(const Result& result) {
    loop_.Elapse(std::chrono::seconds(11));
    if (!result->value().ok()) return result->value().status();
    return result->value()->write().header().cluster_id();
  }
  absl::StatusOr<uint64_t> Put() { return End(BeginPut()); }

  void Call(const std::string& address, RequestItem item, Duration timeout,
            std::function<void(absl::StatusOr<ResponseItem>)> done) override {
    Site& site = address == "a:1" ? a_ : b_;
    absl::StatusOr<ResponseItem> response = Respond(site, item);
    if (response.ok() && !response->has_error()) {
      MutableHeaderOf(&*response)->set_cluster_id(site.id);
      MutableHeaderOf(&*response)->set_token(100 * site.id);
    }
    const Duration delay = absl::IsUnknown(response.status()) ? timeout : milliseconds(1);
    timers_.push_back(loop_.After(delay, [done, response] { done(response); }));
  }

  static ResponseItem Refusal(const absl::Status& error) {
    ResponseItem out;
    EXPECT_TRUE(out.mutable_error()->ParseFromString(SerializeStatus(error)));
    return out;
  }

  static absl::StatusOr<ResponseItem> Respond(Site& site, const RequestItem& item) {
    if (site.down) return absl::UnavailableError("is unreachable");
    const v1::RequestHeader& header = *HeaderOf(item);
    if (header.cluster_id() != 0 && header.cluster_id() != site.id)
      return Refusal(WrongClusterError(ClusterId(site.id), ClusterId(header.cluster_id())));
    ResponseItem out;
    const Role::Kind kind = site.groups.value_or(site.role.kind());
    if (item.has_locate()) {
      *out.mutable_locate()->mutable_role() = site.role;
      out.mutable_locate()->add_store_addresses(site.id == 2 ? "b:1" : "a:1");
    } else if (item.has_get() && kind != Role::REPLACED) {
      out.mutable_get();
    } else if (kind != Role::PRIMARY) {
      const ErrorReason reason = header.writer().attempt() > 1 && site.loses_writes
                                     ? ErrorReason::kSessionExpired
                                 : kind == Role::REPLACED ? ErrorReason::kReplaced
                                                          : ErrorReason::kReadOnly;
      return Refusal(WithReason(absl::FailedPreconditionError("refused"), reason));
    } else {
      site.writers.push_back(header.writer());
      if (site.loses_writes) return OutcomeUnknownError("did not respond in time");
      out.mutable_write();
    }
    return out;
  }

  ManualLoop loop_;
  std::vector<std::unique_ptr<Timer>> timers_;
  Site a_, b_;
  uint64_t epoch_ = 0;
  SharedChoice choice_;
  std::optional<Session> session_;
};

TEST_F(TwoClusters, ANewClientWaitsForThePrimary) {
  a_.down = true;
  Connect();
  const absl::Status status = Put().status();
  EXPECT_TRUE(absl::IsDeadlineExceeded(status)) << status;
  EXPECT_THAT(status.message(), testing::HasSubstr("cluster 2 is only its standby"));
  const Result result = BeginPut();
  a_.down = false;
  EXPECT_EQ(End(result).value(), 1u);
}

TEST_F(TwoClusters, AWriteInDoubtIsRepeatedWithItsIdentityAfterAPlannedPromotion) {
  Connect();
  a_.loses_writes = true;
  const Result result = BeginPut();
  a_.groups = Role::READ_ONLY;
  loop_.Elapse(std::chrono::seconds(3));
  SetRole(a_, Role::REPLACED, &b_);
  Promote(/*succeeds=*/true, /*forced=*/false);
  b_.groups = Role::STANDBY;
  loop_.Elapse(std::chrono::seconds(1));
  b_.groups.reset();
  EXPECT_EQ(End(result).value(), 2u);
  ASSERT_EQ(b_.writers.size(), 1u);
  EXPECT_EQ(b_.writers[0].sequence(), a_.writers.at(0).sequence());
  EXPECT_EQ(b_.writers[0].token(), a_.writers.at(0).token());
  EXPECT_EQ(choice_->forced_moves(), 0u);
}

TEST_F(TwoClusters, AWriteOutlastsAnAbortedPromotion) {
  Connect();
  EXPECT_EQ(Put().value(), 1u);
  a_.groups = Role::READ_ONLY;
  const Result result = BeginPut();
  a_.groups.reset();
  EXPECT_EQ(End(result).value(), 1u);
}

TEST_F(TwoClusters, AWriteInDoubtHasAnUnknownOutcomeAfterAForcedPromotion) {
  Connect();
  a_.loses_writes = true;
  const Result in_doubt = BeginPut();
  a_.down = true;
  const Result unsent = BeginPut();
  Promote(/*succeeds=*/true, /*forced=*/true);
  EXPECT_EQ(ReasonOf(End(in_doubt).status()), ErrorReason::kOutcomeUnknown);
  EXPECT_EQ(End(unsent).value(), 2u);
  ASSERT_EQ(b_.writers.size(), 1u);
  EXPECT_EQ(b_.writers[0].token(), 200u);
  EXPECT_EQ(choice_->forced_moves(), 1u);
  // The former primary has not learned of its successor.
  a_.down = a_.loses_writes = false;
  EXPECT_EQ(Put().value(), 2u);
  Connect();
  EXPECT_EQ(Put().value(), 2u);
}

TEST_F(TwoClusters, AClientLeavesAPrimaryThatDoesNotKnowOfItsSuccessor) {
  Connect();
  EXPECT_EQ(Put().value(), 1u);
  Promote(/*succeeds=*/true, /*forced=*/true);
  Put().IgnoreError();
  EXPECT_EQ(Put().value(), 2u);
}

TEST_F(TwoClusters, NoClientUsesADrill) {
  Promote(/*succeeds=*/false, /*forced=*/true);
  b_.role.set_beside_peer(true);
  Connect();
  EXPECT_EQ(Put().value(), 1u);
  a_.down = true;
  EXPECT_FALSE(Put().ok());
  Connect();
  EXPECT_THAT(Put().status().message(), testing::HasSubstr("without --replace-primary"));
  EXPECT_TRUE(b_.writers.empty());
  // After a disaster the former primary has never responded.
  b_.role.set_beside_peer(false);
  EXPECT_EQ(Put().value(), 2u);
}

TEST_F(TwoClusters, NoClientUsesAnEmptyClusterAtThePrimarysAddress) {
  a_.id = 3;
  a_.role.clear_standby_ids();
  Connect({}, {"a:1", "b:1"});
  EXPECT_THAT(Put().status().message(), testing::HasSubstr("cluster 1 does not respond at a:1"));
  b_.role.set_kind(Role::PRIMARY);
  EXPECT_EQ(Put().value(), 2u);
}

TEST_F(TwoClusters, AnExplicitClusterIdIsKept) {
  Connect(ClusterId(1));
  EXPECT_EQ(Put().value(), 1u);
  SetRole(a_, Role::REPLACED, &b_);
  Promote(/*succeeds=*/true, /*forced=*/false);
  EXPECT_EQ(ReasonOf(Put().status()), ErrorReason::kReplaced);
  EXPECT_TRUE(b_.writers.empty());
}

TEST_F(TwoClusters, AnIdleClientFollowsTwoPromotions) {
  Connect();
  EXPECT_EQ(Put().value(), 1u);
  Promote(/*succeeds=*/true, /*forced=*/false);
  SetRole(a_, Role::STANDBY, &b_);
  EXPECT_EQ(Put().value(), 2u);
  SetRole(b_, Role::REPLACED, &a_);
  SetRole(a_, Role::PRIMARY, &b_);
  a_.role.set_succeeds(true);
  EXPECT_EQ(Put().value(), 1u);
}

}  // namespace
}  // namespace kvd::client
