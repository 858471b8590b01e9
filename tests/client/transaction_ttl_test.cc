// The one operation that a transaction commits for a key has the effect of all its steps.
#include "client/lib/kv/check_options.h"
#include "client/lib/kv/transaction_keys.h"
#include "gtest/gtest.h"

namespace kvd::client {
namespace {

// A key as a store changes it.
struct ModelKey {
  std::optional<std::string> value;
  int64_t ttl_ms = 0;

  void Apply(const Operation& op) {
    using Type = Operation::Type;
    int64_t millis = OperationTtl(op).count();
    if (op.type == Type::kPut) *this = {op.value, 0};
    if (op.type == Type::kDelete) *this = {};
    if (op.type == Type::kAppend) value = value.value_or("") + op.value;
    if (op.type == Type::kIncrementWithTtl && !value) ttl_ms = millis;
    if (op.type == Type::kIncrement || op.type == Type::kIncrementWithTtl)
      value = std::to_string(std::stoll(value.value_or("0")) + op.delta);
    if (op.type == Type::kSetTtl && value) ttl_ms = millis;
    if (op.type == Type::kExtendTtl && ttl_ms != 0) ttl_ms += millis;
    if (op.type == Type::kRemoveTtl) ttl_ms = 0;
  }
};

absl::Status AddToTransaction(Transaction& t, const Operation& op) {
  using Type = Operation::Type;
  switch (op.type) {
    case Type::kAppend: return t.Append(op.key, op.value);
    case Type::kIncrement: return t.Increment(op.key, op.delta);
    case Type::kIncrementWithTtl: return t.IncrementWithTtl(op.key, op.delta, OperationTtl(op));
    case Type::kSetTtl: return t.SetTtl(op.key, OperationTtl(op));
    case Type::kExtendTtl: return t.ExtendTtl(op.key, OperationTtl(op));
    case Type::kRemoveTtl: return t.RemoveTtl(op.key);
    default: op.type == Type::kPut ? t.Put(op.key, op.value) : t.Delete(op.key);
  }
  return absl::OkStatus();
}

// Each digit of `steps` selects a write, a get (8) or nothing (9).
void CheckTtlSteps(ModelKey stored, const std::string& steps) {
  using std::chrono::milliseconds;
  const Operation writes[] = {Operation::Put("k", "7"),
                              Operation::Delete("k"),
                              Operation::Append("k", "3"),
                              Operation::Increment("k", 2),
                              Operation::IncrementWithTtl("k", 5, milliseconds(10)),
                              Operation::SetTtl("k", milliseconds(100)),
                              Operation::ExtendTtl("k", milliseconds(1'000)),
                              Operation::RemoveTtl("k")};
  std::vector<std::optional<Value>> values(1);
  if (stored.value) values[0] = Value{.bytes = *stored.value, .version = 1};
  TransactionKeys t([&](const auto&) { return values; }, nullptr,
                    [&](const auto&) { return KeyLifetime{static_cast<uint64_t>(stored.ttl_ms)}; });
  ModelKey expected = stored;
  for (char step : steps) {
    if (step == '8') {
      ASSERT_EQ(t.Get("k").value(), expected.value);
    } else if (step != '9') {
      expected.Apply(writes[step - '0']);
      ASSERT_TRUE(AddToTransaction(t, writes[step - '0']).ok());
    }
  }
  for (const Operation& op : t.Operations()) {
    int64_t ttl_of_put = t.KeepsLifetime("k") ? stored.ttl_ms : static_cast<int64_t>(t.TtlOf("k"));
    stored.Apply(op);
    if (op.type == Operation::Type::kPut) stored.ttl_ms = ttl_of_put;
  }
  ASSERT_EQ(stored.value, expected.value);
  ASSERT_EQ(stored.ttl_ms, expected.ttl_ms);
}

TEST(TransactionTtl, AllSequencesOfUpToFourStepsMatchTheModel) {
  for (const ModelKey& stored : {ModelKey(), ModelKey{"1", 0}, ModelKey{"1", 10'000}}) {
    for (int steps = 90'000; steps <= 99'999; ++steps) {
      ASSERT_NO_FATAL_FAILURE(CheckTtlSteps(stored, std::to_string(steps)))
          << "steps " << steps << " on " << stored.value.value_or("nothing") << ", TTL "
          << stored.ttl_ms;
    }
  }
}

}  // namespace
}  // namespace kvd::client
