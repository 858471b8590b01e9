// identity, invert, sample, sizes: functions that look at no more than a record's bytes.
#include <algorithm>
#include <bit>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "mapreduce/dataflow/aggregate/number.h"
#include "mapreduce/dataflow/aggregate/number_key.h"
#include "mapreduce/dataflow/files/hash.h"
#include "mapreduce/functions/builtin.h"
#include "mapreduce/sql/values/numeric.h"
#include "mapreduce/sql/values/order.h"

namespace kvd::mapreduce {
namespace {

class IdentityMap final : public MapFunction {
 public:
  absl::Status Map(std::span<const Record> batch, Emitter* out) override {
    for (const Record& record : batch) {
      absl::Status status = out->Emit(record.key, record.value);
      if (!status.ok()) return Blame(status, "identity", record);
    }
    return absl::OkStatus();
  }
};

class IdentityReduce final : public ReduceFunction {
 public:
  absl::Status Reduce(std::string_view key, Values* values, Emitter* out) override {
    std::string_view value;
    while (values->Next(&value)) {
      absl::Status status = out->Emit(key, value);
      if (!status.ok()) return status;
    }
    return values->status();
  }
};

class Invert final : public MapFunction {
 public:
  explicit Invert(bool numbers) : numbers_(numbers) {}

  absl::Status Map(std::span<const Record> batch, Emitter* out) override {
    for (const Record& record : batch) {
      absl::Status status =
          numbers_ ? EmitNumbered(record, out) : out->Emit(record.value, record.key);
      if (!status.ok()) return Blame(status, "invert", record);
    }
    return absl::OkStatus();
  }

 private:
  static absl::Status EmitNumbered(const Record& record, Emitter* out) {
    auto key = NumberKey(record.value);
    return key.ok() ? out->Emit(*key, record.key) : key.status();
  }

  const bool numbers_;
};

// Takes a record if its key's hash is below the rate's share of all hashes.
class Sample final : public MapFunction {
 public:
  Sample(uint64_t below, uint64_t seed) : below_(below), seed_(seed) {}

  absl::Status Map(std::span<const Record> batch, Emitter* out) override {
    for (const Record& record : batch) {
      if (Hash64(record.key, kSampleSeed + seed_) >> 32 >= below_) continue;
      absl::Status status = out->Emit(record.key, record.value);
      if (!status.ok()) return Blame(status, "sample", record);
    }
    return absl::OkStatus();
  }

 private:
  const uint64_t below_;
  const uint64_t seed_;
};

std::unique_ptr<MapFunction> MakeSample(ParameterReader* p) {
  auto rate = ParseNumber(p->Text("rate"), /*wide=*/false);
  uint64_t below = 0;
  if (rate.ok() && sql::NumericSign(rate->value()) >= 0 &&
      sql::Compare(sql::Type::kNumeric, rate->value(), sql::Value::Integer(1)) <= 0) {
    sql::Context context;
    sql::Value share =
        sql::MultiplyNumeric(rate->value(), sql::Value::Integer(int64_t{1} << 32), context);
    below = sql::RoundNumeric(share, 0, sql::Rounding::kDown, context).integer;
  } else {
    p->Wrong("rate", "it must be a decimal number from 0 to 1");
  }
  return std::make_unique<Sample>(below, p->Number("seed", 0, UINT32_MAX));
}

// Counts by the power of two that a size is below or at.
class Sizes final : public MapFunction {
 public:
  absl::Status Map(std::span<const Record> batch, Emitter*) override {
    for (const Record& record : batch) {
      ++keys_[Bucket(record.key.size())];
      ++values_[Bucket(record.value.size())];
    }
    return absl::OkStatus();
  }
  absl::Status Finish(Emitter* out) override {
    absl::Status status = Emit("key", keys_, out);
    return status.ok() ? Emit("value", values_, out) : status;
  }

 private:
  static constexpr size_t kBuckets = 33;

  static size_t Bucket(size_t size) {
    return std::min<size_t>(size <= 1 ? size : std::bit_width(size - 1) + 1, kBuckets - 1);
  }
  static absl::Status Emit(const char* what, const int64_t (&counts)[kBuckets], Emitter* out) {
    for (size_t i = 0; i < kBuckets; ++i) {
      if (counts[i] == 0) continue;
      // Of one width, so that they sort as numbers do.
      std::string key =
          absl::StrFormat("%s <= %010u", what, i == 0 ? uint64_t{0} : uint64_t{1} << (i - 1));
      absl::Status status = out->EmitNumber(key, counts[i]);
      if (!status.ok()) return status;
    }
    return absl::OkStatus();
  }

  int64_t keys_[kBuckets] = {};
  int64_t values_[kBuckets] = {};
};

}  // namespace

std::vector<Builtin> BasicBuiltins() {
  // The coordinator acts on this parameter; the functions only validate it.
  const ParameterInfo permanent = {
      "permanent", "false",
      "true: allow keys with a TTL or a lease to be copied to permanent keys"};
  return {
      {"identity",
       "emits each record unchanged",
       {permanent},
       [](ParameterReader* p) {
         p->Flag("permanent");
         return std::make_unique<IdentityMap>();
       },
       [](ParameterReader*) { return std::make_unique<IdentityReduce>(); }},
      {"invert",
       "swaps the key and the value of each record",
       {{"numbers", "false", "true: sort the values as numbers; not for an output prefix"}},
       [](ParameterReader* p) { return std::make_unique<Invert>(p->Flag("numbers")); }},
      {"sample",
       "emits a repeatable sample of the records",
       {{"rate", nullptr, "fraction of the keys to select, from 0 to 1"},
        {"seed", "0", "hash seed; another seed selects another sample"},
        permanent},
       [](ParameterReader* p) {
         p->Flag("permanent");
         return MakeSample(p);
       }},
      {"sizes",
       "emits a histogram of key and value sizes, in powers of two",
       {},
       [](ParameterReader*) { return std::make_unique<Sizes>(); }},
  };
}

}  // namespace kvd::mapreduce
