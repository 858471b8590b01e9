#include "mapreduce/runner/guarded_map.h"

#include "absl/strings/str_cat.h"
#include "mapreduce/interface/bad_record.h"
#include "mapreduce/interface/exception.h"

namespace kvd::jobs {
namespace {

using mapreduce::Emitter;
using mapreduce::Record;

class NoEmitter final : public Emitter {
 public:
  absl::Status Emit(std::string_view, std::string_view) override { return absl::OkStatus(); }
  void Count(std::string_view, int64_t) override {}
};

}  // namespace

absl::Status GuardedMap::Failed(const std::string& thrown) const {
  return absl::InternalError(absl::StrCat("function ", name_, ": ", thrown));
}

absl::Status GuardedMap::Map(std::span<const Record> batch, Emitter* out) {
  absl::Status status;
  auto thrown = ExceptionOf([&] { status = function_->Map(batch, out); });
  if (!thrown) return status;
  if (IsOutOfMemory(*thrown)) return OutOfMemory();
  absl::Status fault = FindFault(batch, *thrown);
  // What has thrown may be good for nothing any more.
  auto next = make_();
  if (!next.ok()) return next.status();
  function_ = *std::move(next);
  return fault;
}

absl::Status GuardedMap::OutOfMemory() const {
  return absl::UnavailableError(
      absl::StrCat("function ", name_, ": the store's process is out of memory"));
}

absl::Status GuardedMap::Finish(Emitter* out) {
  absl::Status status;
  auto thrown = ExceptionOf([&] { status = function_->Finish(out); });
  return thrown ? Failed(*thrown) : status;
}

absl::Status GuardedMap::FindFault(std::span<const Record> batch, const std::string& thrown) const {
  NoEmitter none;
  for (const Record& record : batch) {
    // What a record has thrown in may be good for nothing any more.
    auto function = make_();
    if (!function.ok()) return function.status();
    auto again = ExceptionOf([&] { (void)(*function)->Map({&record, 1}, &none); });
    if (!again) continue;
    return mapreduce::BadRecordError(absl::StrCat("function ", name_),
                                     {std::string(record.key), *again});
  }
  return Failed(thrown);
}

}  // namespace kvd::jobs
