// Writes with leases as they are carried out, and what clients may not touch.
#include "server/request/lease/attach.h"

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "proto/types/error.h"
#include "proto/types/lease_records.h"
#include "server/request/protocol/client_keys.h"
#include "server/request/protocol/lease_check.h"
#include "server/request/protocol/translate.h"

namespace kvd::lease {
namespace {

using testing::HasSubstr;

// What the client gets if the store answers so to the changed request.
ResponseItem AnswerTo(RequestItem* item, const ResponseItem& out, absl::Status* refused = nullptr) {
  ResponseItem told;
  std::function<void(ResponseItem)> done = [&](ResponseItem answer) { told = std::move(answer); };
  absl::Status attached = Attach(item, &done);
  if (refused != nullptr) *refused = attached;
  done(out);
  return told;
}

RequestItem Put(uint64_t lease) {
  RequestItem item;
  item.mutable_put()->set_key("key");
  item.mutable_put()->set_value("value");
  item.mutable_put()->set_lease_id(lease);
  item.mutable_put()->add_conditions()->set_key("other");
  item.mutable_put()->mutable_conditions(0)->set_absent(true);
  return item;
}

TEST(Attach, LeavesWritesWithoutALeaseAlone) {
  RequestItem item = Put(0);
  RequestItem before = item;
  AnswerTo(&item, {});
  EXPECT_EQ(item.SerializeAsString(), before.SerializeAsString());
}

TEST(Attach, APutWritesItsRecordTooAndNeedsTheLease) {
  RequestItem item = Put(7);
  ResponseItem out;
  out.mutable_batch()->set_conditions_held(true);
  out.mutable_batch()->set_version(5);
  out.mutable_batch()->add_items();
  out.mutable_batch()->add_items();
  ResponseItem told = AnswerTo(&item, out);
  EXPECT_TRUE(told.write().applied());
  EXPECT_EQ(told.write().version(), 5u);
  const v1::BatchRequest& batch = item.batch();
  ASSERT_EQ(batch.operations_size(), 2);
  EXPECT_EQ(batch.operations(0).key(), "key");
  EXPECT_EQ(batch.operations(0).put().lease_id(), 0u);
  EXPECT_EQ(batch.operations(1).key(), AttachedKey(7, "key"));
  ASSERT_EQ(batch.conditions_size(), 2);
  EXPECT_EQ(batch.conditions(1).key(), LeaseKey(7));
}

TEST(Attach, TellsALeaseThatHasEndedFromAConditionOfTheClient) {
  for (uint32_t failed : {0u, 1u}) {
    RequestItem item = Put(7);
    ResponseItem out;
    out.mutable_batch()->set_failed_condition(failed);
    ResponseItem told = AnswerTo(&item, out);
    EXPECT_EQ(absl::IsNotFound(service::ErrorOf(told)), failed == 1) << failed;
    EXPECT_FALSE(told.write().applied());
  }
}

TEST(Attach, RefusesWhatItCanNotDo) {
  absl::Status refused;
  RequestItem large = Put(7);
  large.mutable_put()->set_key(std::string(4'024, 'k'));
  AnswerTo(&large, {}, &refused);
  EXPECT_THAT(refused.message(), HasSubstr("4024 bytes, the limit is 4023"));
  RequestItem two;
  two.mutable_batch()->add_operations()->mutable_put()->set_lease_id(7);
  two.mutable_batch()->add_otherwise()->mutable_delete_();
  AnswerTo(&two, {}, &refused);
  EXPECT_THAT(refused.message(), HasSubstr("otherwise"));
}

TEST(LeaseRecords, AreParsedAgain) {
  for (uint64_t id : {uint64_t{1}, ~uint64_t{0}}) {
    auto lease = ParseRecordKey(LeaseKey(id));
    ASSERT_TRUE(lease.has_value());
    EXPECT_EQ(lease->lease, id);
    EXPECT_TRUE(lease->key.empty());
    auto attached = ParseRecordKey(AttachedKey(id, "k"));
    EXPECT_EQ(attached->lease, id);
    EXPECT_EQ(attached->key, "k");
    EXPECT_TRUE(AttachedTo(id).Contains(AttachedKey(id, std::string(1, '\0'))));
    EXPECT_TRUE(AttachedTo(id).Contains(AttachedKey(id, std::string(100, '\xff'))));
    EXPECT_FALSE(AttachedTo(id).Contains(LeaseKey(id)));
    EXPECT_FALSE(AttachedTo(id).Contains(EndedKey(id)));
  }
  EXPECT_FALSE(ParseRecordKey("key").has_value());
  EXPECT_FALSE(ParseRecordKey(EndedKey(1)).has_value());
}

TEST(CheckLease, NamesFieldAndLimit) {
  v1::LeaseRequest request;
  EXPECT_TRUE(CheckLease(request).ok());
  request.set_action(v1::LeaseRequest::GRANT);
  request.set_ttl_ms(999);
  EXPECT_THAT(CheckLease(request).message(), HasSubstr("ttl_ms is 999 ms"));
  request.set_ttl_ms(1'000);
  EXPECT_TRUE(CheckLease(request).ok());
  request.set_action(v1::LeaseRequest::REVOKE);
  EXPECT_THAT(CheckLease(request).message(), HasSubstr("lease_ids"));
  request.add_lease_ids(1);
  EXPECT_THAT(CheckLease(request).message(), HasSubstr("ttl_ms has no effect"));
}

TEST(ClientKeys, RangesEndBeforeTheStoresOwnKeys) {
  RequestItem scan;
  scan.mutable_scan()->mutable_range()->set_start("a");
  EXPECT_TRUE(service::KeepToClientsKeys(&scan).ok());
  EXPECT_EQ(scan.scan().range().end(), OwnKeysStart());
  scan.mutable_scan()->mutable_range()->set_end("b");
  EXPECT_TRUE(service::KeepToClientsKeys(&scan).ok());
  EXPECT_EQ(scan.scan().range().end(), "b");
  scan.mutable_scan()->mutable_range()->set_start(LeaseKey(1));
  EXPECT_FALSE(service::KeepToClientsKeys(&scan).ok());

  RequestItem batch;
  batch.mutable_batch()->add_operations()->set_key(std::string(63, '\xff') + "a");
  batch.mutable_batch()->add_conditions()->set_key("a");
  batch.mutable_batch()->mutable_conditions(0)->mutable_unchanged()->set_since(1);
  EXPECT_TRUE(service::KeepToClientsKeys(&batch).ok());
  EXPECT_EQ(batch.batch().conditions(0).unchanged().end(), OwnKeysStart());
  batch.mutable_batch()->add_operations()->set_key(LeaseKey(1));
  EXPECT_FALSE(service::KeepToClientsKeys(&batch).ok());
  RequestItem get;
  get.mutable_multi_get()->add_keys(LeaseKey(1));
  EXPECT_FALSE(service::KeepToClientsKeys(&get).ok());
}

}  // namespace
}  // namespace kvd::lease
