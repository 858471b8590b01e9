// What a transaction reads of its own writes, and what it asks a store to do in the end.
#include "client/lib/kv/transaction_keys.h"

#include <algorithm>

#include "gtest/gtest.h"

namespace kvd::client {
namespace {

class TransactionKeysTest : public testing::Test {
 protected:
  absl::StatusOr<std::vector<std::optional<Value>>> Read(const std::vector<std::string>& keys) {
    if (!failure_.ok()) return failure_;
    std::vector<std::optional<Value>> values;
    for (const std::string& key : keys) {
      asked_.push_back(key);
      auto stored = stored_.find(key);
      values.push_back(stored == stored_.end() ? std::optional<Value>()
                                               : Value{.bytes = stored->second, .version = 7});
    }
    return values;
  }
  TransactionKeys::StoredRows ReadRange(const ScanOptions& scan) {
    TransactionKeys::StoredRows out{{}, 9};
    for (const auto& row : stored_) {
      if (KeyRange{scan.start, scan.end}.Contains(row.first)) out.rows.push_back(row);
    }
    if (scan.reverse) std::reverse(out.rows.begin(), out.rows.end());
    if (scan.limit != 0 && out.rows.size() > scan.limit) out.rows.resize(scan.limit);
    return out;
  }
  std::string Get(const std::string& key) {
    auto value = keys_.Get(key);
    EXPECT_TRUE(value.ok()) << value.status();
    return value.ok() ? value->value_or("none") : "error";
  }
  // The one operation that is left.
  Operation Only() {
    std::vector<Operation> operations = keys_.Operations();
    EXPECT_EQ(operations.size(), 1u);
    return operations.empty() ? Operation() : operations[0];
  }

  std::map<std::string, std::string> stored_ = {{"a", "1"}, {"text", "x"}};
  std::vector<std::string> asked_;
  absl::Status failure_;
  TransactionKeys keys_{[this](const auto& keys) { return Read(keys); },
                        [this](const ScanOptions& scan) { return ReadRange(scan); },
                        [](const std::string&) { return KeyLifetime{.leased = true}; }};
};

TEST_F(TransactionKeysTest, ReadsAreAskedForOnceAndBecomeConditions) {
  EXPECT_EQ(Get("a"), "1");
  EXPECT_EQ(Get("gone"), "none");
  EXPECT_EQ(Get("a"), "1");
  EXPECT_EQ(asked_, (std::vector<std::string>{"a", "gone"}));
  std::vector<Condition> conditions = keys_.Conditions();
  ASSERT_EQ(conditions.size(), 2u);
  EXPECT_EQ(conditions[0].test, Condition::Test::kVersionEquals);
  EXPECT_EQ(conditions[0].version, 7u);
  EXPECT_EQ(conditions[1].test, Condition::Test::kAbsent);
  EXPECT_TRUE(keys_.Operations().empty());
}

TEST_F(TransactionKeysTest, OwnWritesAreSeenAndNeedNoRead) {
  keys_.Put("a", "5");
  EXPECT_EQ(Get("a"), "5");
  EXPECT_TRUE(keys_.Increment("a", 2).ok());
  EXPECT_EQ(Get("a"), "7");
  EXPECT_TRUE(keys_.Append("a", "0").ok());
  EXPECT_EQ(Get("a"), "70");
  EXPECT_EQ(Only().value, "70");
  keys_.Delete("a");
  EXPECT_EQ(Get("a"), "none");
  EXPECT_EQ(Only().type, Operation::Type::kDelete);
  EXPECT_TRUE(asked_.empty());
  EXPECT_TRUE(keys_.Conditions().empty());
}

TEST_F(TransactionKeysTest, WhatIsOnlyAddedToIsNotRead) {
  EXPECT_TRUE(keys_.Increment("a", 2).ok());
  EXPECT_TRUE(keys_.Increment("a", 3).ok());
  EXPECT_EQ(Only().type, Operation::Type::kIncrement);
  EXPECT_EQ(Only().delta, 5);
  EXPECT_TRUE(asked_.empty());
  EXPECT_EQ(Get("a"), "6") << "the value that was read, and what was added before";
  EXPECT_EQ(Only().type, Operation::Type::kIncrement) << "a put would drop the TTL";
  EXPECT_EQ(Only().delta, 5);
  EXPECT_EQ(keys_.Conditions().size(), 1u);
}

TEST_F(TransactionKeysTest, ModificationsKeepTheLifetimeAndAPutReplacesIt) {
  EXPECT_TRUE(keys_.Increment("a", 2).ok());
  EXPECT_TRUE(keys_.Append("a", "0").ok());
  EXPECT_TRUE(keys_.Increment("a", 1).ok());
  EXPECT_EQ(Only().value, "31");
  EXPECT_TRUE(keys_.KeepsLifetime("a"));
  EXPECT_TRUE(keys_.PutWithLease("a", "1", 17).ok());
  EXPECT_TRUE(keys_.Increment("a", 1).ok());
  EXPECT_EQ(Only().value, "2");
  EXPECT_FALSE(keys_.KeepsLifetime("a"));
  EXPECT_EQ(keys_.LeaseOf("a"), 17u);
}

TEST_F(TransactionKeysTest, OperationsOfTwoKindsGiveWhatAStoreWouldGive) {
  EXPECT_TRUE(keys_.Increment("a", 2).ok());
  EXPECT_TRUE(keys_.Append("a", "5").ok());
  EXPECT_TRUE(keys_.Increment("a", 1).ok());
  EXPECT_EQ(Get("a"), "36");
  EXPECT_TRUE(keys_.Append("new", "4").ok());
  EXPECT_TRUE(keys_.Increment("new", 1).ok());
  EXPECT_EQ(Get("new"), "5");
}

TEST_F(TransactionKeysTest, AValueThatIsNoNumberIsRefused) {
  EXPECT_EQ(Get("text"), "x");
  EXPECT_TRUE(absl::IsFailedPrecondition(keys_.Increment("text", 1)));
  keys_.Put("most", std::to_string(INT64_MAX));
  EXPECT_TRUE(absl::IsOutOfRange(keys_.Increment("most", 1)));
}

TEST_F(TransactionKeysTest, AScanSeesOwnWritesAndBecomesACondition) {
  using Rows = Transaction::Rows;
  stored_ = {{"a", "1"}, {"b", "2"}, {"c", "3"}, {"d", "4"}};
  keys_.Delete("a");
  keys_.Put("aa", "new");
  EXPECT_TRUE(keys_.Increment("b", 5).ok());
  EXPECT_EQ(*keys_.Scan("a", "d", 0), (Rows{{"aa", "new"}, {"b", "7"}, {"c", "3"}}));
  std::vector<Condition> conditions = keys_.Conditions();
  ASSERT_EQ(conditions.size(), 2u) << "b was read, to be added to";
  EXPECT_EQ(conditions[1].test, Condition::Test::kUnchanged);
  EXPECT_EQ(conditions[1].key, "a");
  EXPECT_EQ(conditions[1].value, "d");
  EXPECT_EQ(conditions[1].version, 9u);
}

TEST_F(TransactionKeysTest, AScanWithALimitDependsOnWhatItHasSeen) {
  using Rows = Transaction::Rows;
  stored_ = {{"a", "1"}, {"b", "2"}, {"c", "3"}, {"d", "4"}};
  keys_.Delete("a");
  keys_.Put("z", "new");
  EXPECT_EQ(*keys_.Scan("", "", 2), (Rows{{"b", "2"}, {"c", "3"}}));
  EXPECT_EQ(keys_.Conditions()[0].value, std::string("c\0", 2));
  EXPECT_EQ(*keys_.Scan("d", "", 5), (Rows{{"d", "4"}, {"z", "new"}}));
}

TEST_F(TransactionKeysTest, AReverseScanDependsOnTheEndOfItsRange) {
  stored_ = {{"a", "1"}, {"b", "2"}, {"c", "3"}, {"d", "4"}};
  keys_.Delete("d");
  keys_.Put("aa", "new");
  EXPECT_EQ(*keys_.ScanReverse("", "x", 2), (Transaction::Rows{{"c", "3"}, {"b", "2"}}));
  EXPECT_TRUE(keys_.Scan("b", "b", 0)->empty());
  ASSERT_EQ(keys_.Conditions().size(), 1u) << "an empty range needs no condition";
  EXPECT_EQ(keys_.Conditions()[0].key, "b");
  EXPECT_EQ(keys_.Conditions()[0].value, "x");
}

TEST_F(TransactionKeysTest, OnlyScansThatMayContainAnOrderedPutAreRefused) {
  ASSERT_TRUE(keys_.PutOrdered("log/", "v", nullptr, {}).ok());
  EXPECT_TRUE(absl::IsFailedPrecondition(keys_.ScanReverse("log/", "log0", 1).status()));
  EXPECT_TRUE(absl::IsFailedPrecondition(keys_.Scan("log/06", "log/07", 0).status()));
  EXPECT_TRUE(keys_.Scan("", "log/", 0).ok());
  EXPECT_TRUE(keys_.Scan("log/meta", "", 0).ok());
}

TEST_F(TransactionKeysTest, ATtlChangeNeedsNoReadAndNeverDropsALease) {
  EXPECT_TRUE(keys_.SetTtl("a", std::chrono::seconds(1)).ok());
  EXPECT_TRUE(keys_.ExtendTtl("a", std::chrono::seconds(2)).ok());
  EXPECT_EQ(Only().delta, 3'000);
  EXPECT_TRUE(asked_.empty());
  EXPECT_TRUE(absl::IsInvalidArgument(keys_.Increment("a", 1)));
  EXPECT_FALSE(keys_.failure().ok());
}

TEST_F(TransactionKeysTest, AReadThatFailsEndsIt) {
  failure_ = absl::DeadlineExceededError("late");
  EXPECT_EQ(keys_.Get("a").status(), failure_);
  failure_ = absl::OkStatus();
  EXPECT_TRUE(absl::IsDeadlineExceeded(keys_.Get("text").status())) << "nothing more is asked";
  EXPECT_TRUE(absl::IsDeadlineExceeded(keys_.failure()));
}

}  // namespace
}  // namespace kvd::client
