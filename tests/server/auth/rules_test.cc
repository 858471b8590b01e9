// Users, roles, invitations, tokens and limits, without a store.
#include "server/auth/rules.h"

#include <random>

#include "gmock/gmock.h"
#include "google/protobuf/text_format.h"
#include "gtest/gtest.h"
#include "proto/types/table_descriptor.h"
#include "server/auth/access_machine.h"
#include "server/auth/secrets.h"

namespace kvd::acl {
namespace {

class AccessTest : public testing::Test, RecordSink {
 protected:
  // An AccessCommand in Protobuf's text format.
  absl::StatusCode Apply(const std::string& text, uint64_t at_ms = 1) {
    internal::v1::AccessCommand command;
    EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(text, &command));
    auto answer = machine_.Apply("a" + command.SerializeAsString(),
                                 {Index(1), TimestampFromMillis(at_ms)}, this);
    EXPECT_EQ(machine_.record().SerializeAsString(), stored_);
    return answer.status().code();
  }

  AccessMachine machine_;

 private:
  void Put(std::string_view, std::string_view value) override { stored_ = value; }
  void Delete(std::string_view) override { stored_.clear(); }
  std::string stored_;
};

using Code = absl::StatusCode;

TEST_F(AccessTest, ARefusedChangeLeavesNothing) {
  EXPECT_EQ(Apply("change { set_user { name: 'u' create: true add_roles: 'missing' } }"),
            Code::kNotFound);
  EXPECT_EQ(Apply("change { set_user { name: 'kvd-store' create: true } }"),
            Code::kInvalidArgument);
  EXPECT_EQ(machine_.record().rules().users_size(), 0);
}

TEST_F(AccessTest, TheLastAdminStays) {
  EXPECT_EQ(Apply("change { enable: true }"), Code::kOk);
  EXPECT_EQ(Apply("change { remove_user: 'admin' }"), Code::kFailedPrecondition);
  EXPECT_EQ(Apply("change { set_user { name: 'a' create: true add_roles: 'admin' } }"), Code::kOk);
  EXPECT_EQ(Apply("change { remove_user: 'admin' }"), Code::kOk);
}

TEST_F(AccessTest, AnInvitationIsForOneStoreAndExpires) {
  EXPECT_EQ(Apply("change { invite_seconds: 1 } invitation { hash: 'a' }"), Code::kOk);
  EXPECT_EQ(Apply("change { invite_seconds: 1 } invitation { hash: 'b' }"), Code::kOk);
  EXPECT_EQ(Apply("invitation { hash: 'a' join_nonce: 7 }", 1000), Code::kOk);
  EXPECT_EQ(Apply("invitation { hash: 'a' join_nonce: 7 }", 1000), Code::kOk);
  EXPECT_EQ(Apply("invitation { hash: 'a' join_nonce: 8 }", 1000), Code::kPermissionDenied);
  EXPECT_EQ(Apply("invitation { hash: 'b' join_nonce: 8 }", 1001), Code::kPermissionDenied);
}

TEST(Token, ExpiresAndIsOfOneCluster) {
  internal::v1::AccessRecord record;
  record.set_token_key("one");
  v1::User* user = record.mutable_rules()->add_users();
  user->set_name("u");
  user->set_password_hash(HashPassword("a password"));
  Rules rules(record);
  std::string token = rules.MakeToken(*rules.Find("u"), 5000);
  EXPECT_EQ(rules.FindByToken(token, 4999), rules.Find("u"));
  EXPECT_EQ(rules.FindByToken(token, 5000), nullptr);
  record.set_token_key("another");
  EXPECT_EQ(Rules(record).FindByToken(token, 0), nullptr);
}

TEST(Token, NamesItsUserAfterAChangeOfThePasswordButNotANamesake) {
  internal::v1::AccessRecord record;
  record.set_token_key("one");
  v1::User* user = record.mutable_rules()->add_users();
  user->set_name("u");
  user->set_id(1);
  user->set_password_hash(HashPassword("a password"));
  const Rules before(record);
  const std::string token = before.MakeToken(*before.Find("u"), 5000, /*with_identity=*/true);
  const std::string plain = before.MakeToken(*before.Find("u"), 5000);
  EXPECT_EQ(before.FindByToken(token, 0), before.Find("u"));

  user->set_password_hash(HashPassword("a password"));
  const Rules after(record);
  EXPECT_EQ(after.FindByToken(token, 0), nullptr);
  EXPECT_EQ(after.ReadToken(token).user, after.Find("u"));
  EXPECT_TRUE(after.ReadToken(token).superseded);
  EXPECT_NE(after.Find("u")->credential(), before.Find("u")->credential());
  for (const std::string& other : {plain, plain + ":", token + "0", "u:6" + token.substr(3)})
    EXPECT_EQ(after.ReadToken(other).user, nullptr) << other;

  user->set_id(2);
  EXPECT_EQ(Rules(record).ReadToken(token).user, nullptr);
}

// Bounds have up to two bytes, so keys of up to three show every gap between grants.
TEST(Rights, ARangeIsAllowedIfEachOfItsKeysIs) {
  std::vector<std::string> keys = {""};
  for (size_t i = 0; keys[i].size() < 3; ++i) {
    for (char c : {'a', 'b', 'c', '\xff'}) keys.push_back(keys[i] + c);
  }
  std::mt19937 random(1);
  auto word = [&] {
    std::string made(random() % 3, '\0');
    for (char& c : made) c = "ab\xff"[random() % 3];
    return made;
  };
  v1::User user;
  user.add_roles("r");
  for (int round = 0; round < 5000; ++round) {
    v1::Role role;
    for (int i = 0; i < 4; ++i) {
      role.add_grants()->set_prefix(word());
      role.mutable_grants(i)->set_read(random() % 2 == 0);
    }
    auto allowed = [&](const std::string& key) {
      return std::any_of(role.grants().begin(), role.grants().end(), [&](const auto& grant) {
        return grant.read() && key.starts_with(grant.prefix());
      });
    };
    KeyRange range{word(), word()};
    if (range.Empty()) continue;
    bool all = std::all_of(keys.begin(), keys.end(),
                           [&](const auto& key) { return !range.Contains(key) || allowed(key); });
    Need need{.level = Level::kUser,
              .uses = {{Right::kRead, Use::Shape::kRange, range.start, range.end}}};
    ASSERT_EQ(Rights(user, {{"r", &role}}).Check(need).ok(), all) << "round " << round;
  }
}

TEST(Rights, ChangingTheTypesOfATableNeedsItsWholePrefix) {
  const std::string key = TypesKey("t/"), end = key + '\0';
  auto allows = [&](const std::string& prefix, Right right, Use::Shape shape) {
    v1::User user;
    user.add_roles("r");
    v1::Role role;
    v1::Grant* grant = role.add_grants();
    grant->set_prefix(prefix);
    grant->set_read(true);
    grant->set_write(true);
    Need need{.level = Level::kUser, .uses = {{right, shape, key, end}}};
    return Rights(user, {{"r", &role}}).Check(need).ok();
  };
  for (Use::Shape shape : {Use::Shape::kKey, Use::Shape::kRange}) {
    EXPECT_TRUE(allows("t/", Right::kWrite, shape));
    EXPECT_FALSE(allows("t/part/", Right::kWrite, shape));
    EXPECT_FALSE(allows(std::string("t/\0", 3), Right::kWrite, shape));
    EXPECT_FALSE(allows("u/", Right::kRead, shape));
  }
  EXPECT_TRUE(allows("t/part/", Right::kRead, Use::Shape::kKey));
}

TEST(Rights, ARateLimitAllowsItsRateAndOneBurst) {
  v1::User user;
  user.set_requests_per_second(100);
  Rights rights(user, {});
  int allowed = 0;
  for (int ms = 0; ms < 10'000; ++ms)
    allowed += rights.CountRequest(MonotonicTime(milliseconds(ms))).ok();
  EXPECT_EQ(allowed, 1100);
}

}  // namespace
}  // namespace kvd::acl
