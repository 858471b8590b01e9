#include "kvd/tuple.h"

#include <cmath>
#include <random>

#include "absl/strings/escaping.h"
#include "client/kvctl/kv/tuple_text.h"
#include "gtest/gtest.h"
#include "proto/types/key_range.h"

namespace kvd::tuple {
namespace {

using std::string_literals::operator""s;

Tuple Ascending() {
  return {nullptr,
          Bytes{""},
          Bytes{"\0"s},
          Bytes{"\0\xff"s},
          Bytes{"\xff"},
          "",
          "a",
          "a\0"s,
          "é",
          Nested{},
          Nested{{nullptr, 1}},
          Nested{{"a", Nested{}}},
          BigInteger{true, std::string(255, '\1')},
          BigInteger{true, std::string(9, '\1')},
          BigInteger{true, std::string(8, '\xff')},
          INT64_MIN,
          -256,
          -255,
          -1,
          0,
          1U,
          255,
          size_t{256},
          INT64_MAX,
          uint64_t{1} << 63,
          UINT64_MAX,
          BigInteger{false, std::string(9, '\1')},
          -1.5F,
          1.5F,
          -HUGE_VAL,
          -1.0,
          -0.0,
          0.0,
          5e-324,
          HUGE_VAL,
          false,
          true,
          Uuid{1},
          Versionstamp{1}};
}

TEST(Tuples, PairsRoundTripAndSortByTheirElements) {
  std::string previous;
  for (const Element& first : Ascending()) {
    const Range range = RangeOf({first}).value();
    ASSERT_LT(previous, range.start);
    for (const Element& second : Ascending()) {
      const Tuple pair = {first, second};
      SCOPED_TRACE(ToText(pair));
      std::string key = Pack(pair).value();
      ASSERT_TRUE(Unpack(key).value() == pair);
      ASSERT_TRUE((KeyRange{range.start, range.end}.Contains(key)));
      ASSERT_LT(std::exchange(previous, key), key);
    }
  }
}

TEST(Tuples, LongIntegersHaveALengthByte) {
  const std::string two_to_64 = "\1\0\0\0\0\0\0\0\0"s;
  const Tuple both = {BigInteger{false, two_to_64}, BigInteger{true, two_to_64}};
  EXPECT_EQ(absl::BytesToHexString(Pack(both).value()),
            "1d090100000000000000000bf6feffffffffffffffff");
  EXPECT_EQ(ToText(both), "(18446744073709551616, -18446744073709551616)");
  EXPECT_EQ(ToText(Unpack("\x1d\x08" + std::string(8, '\xff')).value()), "(18446744073709551615)");
}

TEST(Tuples, LimitsApplyInBothDirections) {
  EXPECT_FALSE(Pack({"\xff"}).ok());
  EXPECT_FALSE(Pack({BigInteger{false, std::string(256, '\1')}}).ok());
  auto nested = [](size_t depth) { return std::string(depth, '\5') + std::string(depth, '\0'); };
  const Tuple deepest = Unpack(nested(kDepthMax)).value();
  EXPECT_EQ(Pack(deepest).value(), nested(kDepthMax));
  EXPECT_FALSE(Pack({Nested{deepest}}).ok());
  EXPECT_FALSE(Unpack(nested(kDepthMax + 1)).ok());
  EXPECT_FALSE(Unpack(nested(1'000'000)).ok());
}

TEST(Tuples, MutatedKeysAreRefusedOrDecodeConsistently) {
  constexpr int kRounds = 50'000;
  const Tuple elements = Ascending();
  std::mt19937_64 random(1);
  int decoded = 0;
  for (int round = 0; round < kRounds; ++round) {
    std::string key;
    for (int i = 0; i < 3; ++i) key += Pack({elements[random() % elements.size()]}).value();
    const size_t at = random() % key.size(), removed = random() % 3, added = random() % 3;
    key.replace(at, removed, added, static_cast<char>(random() % 0x36 - 1));
    auto tuple = Unpack(key);
    if (absl::IsInvalidArgument(tuple.status())) continue;
    ++decoded;
    // Only an integer with leading zeros has a second encoding, which is longer.
    std::string packed = Pack(tuple.value()).value();
    ASSERT_TRUE(packed == key || packed.size() < key.size()) << absl::BytesToHexString(key);
    ASSERT_EQ(Pack(Unpack(packed).value()).value(), packed);
  }
  EXPECT_GT(decoded, kRounds / 10);
  EXPECT_LT(decoded, kRounds - kRounds / 10);
}

TEST(Tuples, KvctlShowsKeysAndParsesJson) {
  EXPECT_EQ(kvctl::TupleKeyText("users/" + Pack({2.0, "a\"\n", Bytes{"\xff"}, 1.5F}).value()),
            R"(users/(2.0, "a\"\x0a", b"\xff", float(1.5)))");
  EXPECT_EQ(kvctl::TupleKeyText("users/'"), std::nullopt);
  EXPECT_EQ(kvctl::KeyForLine("a\2b", /*tuples=*/true), "a\\x02b");
  EXPECT_EQ(ToText(kvctl::ParseJsonTuple(R"([null, [true, -1], 1e0, "x"])").value()),
            R"((null, (true, -1), 1.0, "x"))");
  for (const char* invalid : {"1", "[", "[{}]", "[18446744073709551616]"})
    EXPECT_FALSE(kvctl::ParseJsonTuple(invalid).ok()) << invalid;
}

}  // namespace
}  // namespace kvd::tuple
