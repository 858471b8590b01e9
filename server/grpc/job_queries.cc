// The methods of the Jobs service for SQL queries.
#include "mapreduce/messages/messages.h"
#include "mapreduce/query/query_job.h"
#include "mapreduce/tables/query_tables.h"
#include "server/grpc/jobs_service.h"

namespace kvd::service {
namespace {

// The leader asks all groups of the query's tables for their sizes.
constexpr Duration kExplainTimeout = std::chrono::seconds(20);

}  // namespace

void JobsService::PrepareQuery(const v1::PrepareQueryRequest& request,
                               const Answer<v1::PrepareQueryResponse>& answer) {
  absl::Status supported = jobs::CheckQueriesSupported(node_->identity().version);
  if (!supported.ok()) return answer(supported, nullptr);
  auto response = std::make_shared<v1::PrepareQueryResponse>();
  auto prepare = [response, query = jobs::FromMessage(request.query())] {
    auto prepared = jobs::PrepareQuery(query);
    if (!prepared.ok()) return prepared.status();
    *response->mutable_spec() = jobs::ToMessage(prepared->spec);
    response->set_explain(prepared->explain);
    return absl::OkStatus();
  };
  store_->Compile(prepare, [response, answer](const absl::StatusOr<jobs::Nothing>& done) {
    answer(done.status(), done.ok() ? response.get() : nullptr);
  });
}

void JobsService::ExplainQuery(v1::ExplainQueryRequest* request,
                               const Answer<v1::ExplainQueryResponse>& answer) {
  absl::Status supported = jobs::CheckQueriesSupported(node_->identity().version);
  if (!supported.ok()) return answer(supported, nullptr);
  internal::v1::StoreRequest wire;
  wire.mutable_explain_query()->Swap(request);
  node_->caller().ToLeader(shardctrler::kControllerGroup, std::move(wire), kExplainTimeout,
                           [answer](absl::StatusOr<internal::v1::StoreResponse> response) {
                             if (!response.ok()) return answer(response.status(), nullptr);
                             answer(absl::OkStatus(), response->mutable_explain_query());
                           });
}

void JobsService::CheckQuery(const jobs::JobSpec& spec,
                             const node::JobStore::Done<jobs::JobSpec>& done) {
  // The coordinator checks the limits that the operator has set.
  jobs::JobSpec without_limits = spec;
  without_limits.limits = {};
  absl::Status valid = jobs::CheckQueriesSupported(node_->identity().version);
  valid.Update(Validate(without_limits, jobs::Settings()));
  if (!valid.ok()) return done(valid);
  auto resolved = std::make_shared<jobs::JobSpec>(spec);
  Timestamp at = spec.timestamp ? spec.timestamp : TimestampFromMillis(loop_->WallMillis());
  auto bind = [this, resolved, at, done](const absl::StatusOr<std::vector<TablePart>>& parts) {
    if (!parts.ok()) return done(parts.status());
    auto tables = jobs::QueryTables(*parts);
    if (!tables.ok()) return done(tables.status());
    resolved->tables = *std::move(tables);
    store_->Compile([resolved, at] { return jobs::BindQuery(*resolved, {.at = at}).status(); },
                    [resolved, done](const absl::StatusOr<jobs::Nothing>& bound) {
                      bound.ok() ? done(*resolved) : done(bound.status());
                    });
  };
  auto read = std::make_shared<node::TableRead>(
      node::TableRead{SortedInputs(spec), spec.timestamp, node::TableRead::Probe::kAlways});
  auto parse = [read, resolved] {
    read->markers = jobs::CollectionKeysOf(resolved->query);
    return absl::OkStatus();
  };
  store_->Compile(parse, [this, read, bind](const absl::StatusOr<jobs::Nothing>& parsed) {
    parsed.ok() ? ReadParts(*read, bind) : bind(parsed.status());
  });
}

}  // namespace kvd::service
