#include "mapreduce/runner/guarded_map.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <stdexcept>

#include "mapreduce/interface/bad_record.h"

namespace kvd::jobs {
namespace {

using testing::HasSubstr;

// Throws on some records, and on some only now and then.
class Throwing final : public mapreduce::MapFunction {
 public:
  explicit Throwing(int* calls) : calls_(calls) {}
  absl::Status Map(std::span<const mapreduce::Record> batch, mapreduce::Emitter*) override {
    for (const mapreduce::Record& record : batch) {
      if (record.value == "throw") throw std::runtime_error("what a library says");
      if (record.value == "once" && ++*calls_ == 1) throw 7;
    }
    return absl::OkStatus();
  }

 private:
  int* const calls_;
};

TEST(GuardedMap, ARecordThatMakesALibraryThrowIsABadRecord) {
  int calls = 0;
  auto make = [&calls] { return std::make_unique<Throwing>(&calls); };
  auto map = [&](std::vector<mapreduce::Record> batch) {
    return GuardedMap("f", make(), make).Map(batch, nullptr);
  };
  EXPECT_TRUE(map({{"a", "1"}}).ok());
  absl::Status status = map({{"a", "1"}, {"b", "throw"}, {"c", "1"}});
  ASSERT_TRUE(mapreduce::BadRecordOf(status)) << status;
  EXPECT_EQ(mapreduce::BadRecordOf(status)->key, "b");
  EXPECT_THAT(mapreduce::BadRecordOf(status)->reason, HasSubstr("what a library says"));
  status = map({{"a", "once"}});
  EXPECT_EQ(status.code(), absl::StatusCode::kInternal) << "no record is at fault";
  EXPECT_FALSE(mapreduce::BadRecordOf(status));
}

}  // namespace
}  // namespace kvd::jobs
