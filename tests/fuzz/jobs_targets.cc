// What the jobs' machine reads: commands from its log, its own records; and what users send.
#include <map>

#include "mapreduce/coordinator/protocol_codec.h"
#include "mapreduce/coordinator/state/machine.h"
#include "mapreduce/messages/messages.h"
#include "proto/foundation/base/check.h"
#include "proto/foundation/encoding/codec.h"
#include "tests/fuzz/records.h"
#include "tests/fuzz/target.h"

namespace kvd::jobs {
namespace {

void DecodeRecord(std::string_view bytes) {
  if (auto ids = DecodeIds(bytes)) KVD_CHECK(DecodeIds(Encode(*ids)) == ids);
  if (auto job = DecodeJob(bytes)) KVD_CHECK(DecodeJob(Encode(*job)) == job);
  if (auto task = DecodeTask(bytes)) KVD_CHECK(DecodeTask(Encode(*task)) == task);
  if (auto spec = DecodeSpecRecord(bytes)) {
    KVD_CHECK(DecodeSpecRecord(EncodeSpecRecord(*spec)) == spec);
  }
  if (auto number = DecodeNumber(bytes)) KVD_CHECK(DecodeNumber(EncodeNumber(*number)) == number);
  (void)ParseRecordKey(bytes);
}

// A log of commands, whatever they are: each leaves the state whole, or nothing, and its records
// are all of the machine's own.
KVD_FUZZ_TARGET(jobs) {
  JobsMachine machine;
  fuzz::Records records;
  Reader r(input);
  for (uint64_t index = 1; r.ok() && !r.rest().empty(); ++index) {
    std::string_view bytes = r.Bytes();
    DecodeRecord(bytes);
    (void)DecodeResult(bytes);
    if (auto command = DecodeCommand(bytes); command.ok()) {
      auto again = DecodeCommand(Encode(*command));
      KVD_CHECK(again.ok() && *again == *command);
    }
    auto before = records.records;
    auto answer = machine.Apply(bytes, {Index(index), Timestamp(index << 30)}, &records);
    KVD_CHECK(answer.ok() ? DecodeResult(*answer).ok() : records.records == before);
    machine.state().CheckState();
    for (const auto& [key, value] : records.records) KVD_CHECK(ParseRecordKey(key).has_value());
  }
}

// What stores and the coordinator tell each other.
KVD_FUZZ_TARGET(job_polls) {
  if (auto poll = DecodePoll(input); poll.ok()) {
    auto again = DecodePoll(Encode(*poll));
    KVD_CHECK(again.ok() && *again == *poll);
  }
  if (auto answer = DecodePollAnswer(input); answer.ok()) {
    std::string bytes = Encode(*answer);
    auto again = DecodePollAnswer(bytes);
    KVD_CHECK(again.ok() && again->start.size() == answer->start.size());
    KVD_CHECK(Encode(*again) == bytes);
  }
}

// Whatever is submitted: it is refused, or a spec that the log and the protocol carry unchanged.
KVD_FUZZ_TARGET(job_spec) {
  v1::JobSpec message;
  if (!message.ParseFromArray(input.data(), static_cast<int>(input.size()))) return;
  auto spec = FromMessage(message);
  if (!spec.ok()) {
    KVD_CHECK(spec.status().code() == absl::StatusCode::kInvalidArgument);
    return;
  }
  v1::JobSpec told;
  KVD_CHECK(told.ParseFromString(ToMessage(*spec).SerializeAsString()));
  auto again = FromMessage(told);
  KVD_CHECK(again.ok() && *again == *spec);
  // The coordinator sets this at the submission; a record without it lacks the later fields.
  spec->version_2 = true;
  KVD_CHECK(DecodeSpecRecord(EncodeSpecRecord(*spec)) == *spec);
  (void)Validate(*spec, Settings());
}

}  // namespace
}  // namespace kvd::jobs
