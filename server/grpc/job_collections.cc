// Restricts the inputs of a job that are collections to their records.
#include <algorithm>
#include <optional>

#include "absl/strings/str_cat.h"
#include "mapreduce/messages/messages.h"
#include "mapreduce/sql/binder/tables.h"
#include "mapreduce/tables/input_tables.h"
#include "proto/foundation/encoding/bytes.h"
#include "server/grpc/jobs_service.h"

namespace kvd::service {
namespace {

// The key that exists if the input is a collection. A range is always read as it is.
std::optional<std::string> DefinitionOf(const v1::JobInput& input) {
  return input.has_prefix() ? sql::CollectionKey(input.prefix()) : std::nullopt;
}

// `definitions` has a part for each key of DefinitionOf.
absl::Status NarrowToRecords(const std::vector<TablePart>& definitions, v1::JobSpec* spec) {
  for (v1::JobInput& input : *spec->mutable_inputs()) {
    auto found = std::ranges::find_if(definitions, [&input](const TablePart& part) {
      return part.has_rows && part.range.start == DefinitionOf(input);
    });
    if (found == definitions.end()) continue;
    if (found->descriptor.layout && found->prefix == input.prefix()) {
      return absl::InvalidArgumentError(
          absl::StrCat("the prefix ", Printable(input.prefix()),
                       " is both a table and a collection: give the input as a range, or as ",
                       Printable(input.prefix() + "r/"), " for the records"));
    }
    input.mutable_prefix()->append("r/");
  }
  return absl::OkStatus();
}

}  // namespace

void JobsService::ResolveInputs(v1::JobSpec* message,
                                const node::JobStore::Done<jobs::JobSpec>& done) {
  absl::StatusOr<jobs::JobSpec> spec = jobs::FromMessage(*message);
  if (!spec.ok() || !jobs::ReadsOnlyRecords(*spec)) return done(spec);
  // A job that is invalid for the whole prefix, because of its output, must stay invalid.
  jobs::JobSpec without_limits = *spec;
  without_limits.limits = {};
  if (!Validate(without_limits, jobs::Settings()).ok()) return done(spec);
  const bool past = spec->timestamp < TimestampFromMillis(loop_->WallMillis());
  node::TableRead read{{}, past ? spec->timestamp : Timestamp(), node::TableRead::Probe::kAlways};
  for (const v1::JobInput& input : message->inputs()) {
    if (auto key = DefinitionOf(input)) read.ranges.push_back({*key, *key + '\0'});
  }
  if (read.ranges.empty()) return done(spec);
  ReadParts(std::move(read), [message, done](const absl::StatusOr<std::vector<TablePart>>& parts) {
    absl::Status status = parts.ok() ? NarrowToRecords(*parts, message) : parts.status();
    // The job itself reports a timestamp before the retained history.
    if (!status.ok() && !absl::IsOutOfRange(status)) return done(status);
    done(jobs::FromMessage(*message));
  });
}

}  // namespace kvd::service
