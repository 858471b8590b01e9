#include "client/lib/sql/statement.h"

#include "absl/strings/str_cat.h"
#include "client/lib/jobs/job_convert.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/utf8.h"

namespace kvd::client {
namespace {

absl::Status NameOldStore(const absl::Status& status) {
  if (!absl::IsUnimplemented(status)) return status;
  return absl::UnimplementedError(
      "SQL needs cluster version 12, and this store runs an earlier release: upgrade all stores");
}

absl::StatusOr<v1::PrepareQueryRequest> ToPrepareRequest(std::string_view text,
                                                         const SqlOptions& options) {
  for (auto [name, value] : {std::pair<const char*, std::string_view>("the statement", text),
                             {"the time zone", options.time_zone}}) {
    if (!IsUtf8(value))
      return absl::InvalidArgumentError(
          absl::StrCat(name, " is ", Printable(value), ", which is not valid UTF-8"));
  }
  v1::PrepareQueryRequest request;
  v1::Query* query = request.mutable_query();
  query->set_text(std::string(text));
  query->set_time_zone(options.time_zone);
  for (const std::optional<std::string>& value : options.parameters) {
    v1::Query::Parameter* parameter = query->add_parameters();
    if (value) parameter->set_text(*value);
  }
  return request;
}

}  // namespace

absl::StatusOr<v1::PrepareQueryResponse> PrepareStatement(JobsClient* client, std::string_view text,
                                                          const SqlOptions& options) {
  auto request = ToPrepareRequest(text, options);
  if (!request.ok()) return request.status();
  auto given = ToMessage({.name = options.name, .limits = options.limits});
  if (!given.ok()) return given.status();
  auto prepared = client->Call(&v1::Jobs::Stub::PrepareQuery, *request);
  if (!prepared.ok()) return NameOldStore(prepared.status());
  v1::JobSpec* spec = prepared->mutable_spec();
  if (options.replace) {
    if (spec->output().prefix().empty())
      return absl::InvalidArgumentError(
          "the option replace applies only to CREATE TABLE and CREATE MATERIALIZED VIEW");
    spec->mutable_output()->set_replace_all(true);
  }
  if (!options.name.empty()) spec->set_name(options.name);
  spec->mutable_limits()->MergeFrom(given->limits());
  spec->set_timestamp(options.timestamp);
  spec->set_priority(options.priority);
  return prepared;
}

absl::StatusOr<v1::ExplainQueryResponse> ExplainStatement(JobsClient* client,
                                                          const v1::JobSpec& spec) {
  v1::ExplainQueryRequest request;
  *request.mutable_spec() = spec;
  auto plan = client->Call(&v1::Jobs::Stub::ExplainQuery, request);
  if (!plan.ok()) return NameOldStore(plan.status());
  return plan;
}

}  // namespace kvd::client
