#include "server/grpc/jobs_service.h"

#include <algorithm>

#include "mapreduce/messages/messages.h"
#include "mapreduce/tables/input_tables.h"
#include "server/admission/ticket.h"
#include "server/cluster/jobs/table_reader.h"
#include "server/grpc/transport/controller_route.h"
#include "server/request/protocol/translate.h"

namespace kvd::service {
namespace {

constexpr Duration kLeaderTimeout = milliseconds(3'000);
constexpr Duration kStoreTimeout = milliseconds(3'000);

}  // namespace

void JobsService::ListFunctions(const v1::ListFunctionsRequest& /*request*/,
                                const Answer<v1::ListFunctionsResponse>& answer) {
  v1::ListFunctionsResponse response = jobs::FunctionsMessage();
  for (std::string& name : store_->NativeWorkers()) response.add_native(std::move(name));
  response.set_resolves_tables(node_->identity().version >= kTableDescriptorClusterVersion);
  answer(absl::OkStatus(), &response);
}

void JobsService::Start(grpc::ServerCompletionQueue* queue, Gate* gate) {
  queue_ = queue;
  gate_ = gate;
  UnaryServer<decltype(service_)> server{&service_, queue, {&stopped_, gate}};
  KVD_SERVE_JOBS(server)
  AcceptWatch();
  AcceptResult();
}

void JobsService::Prepare(v1::JobSpec* message, const node::JobStore::Done<jobs::JobSpec>& done) {
  ResolveInputs(message, [this, done](const absl::StatusOr<jobs::JobSpec>& spec) {
    spec.ok() ? Check(*spec, done) : done(spec.status());
  });
}

void JobsService::Check(const jobs::JobSpec& spec,
                        const node::JobStore::Done<jobs::JobSpec>& done) {
  if (spec.query) return CheckQuery(spec, done);
  auto check = [this, done](const jobs::JobSpec& resolved) {
    store_->Check(resolved, [resolved, done](const absl::StatusOr<jobs::Nothing>& checked) {
      checked.ok() ? done(resolved) : done(checked.status());
    });
  };
  jobs::JobSpec without_limits = spec;
  without_limits.limits = {};
  if (node_->identity().version < kTableDescriptorClusterVersion ||
      !jobs::ReadsByDescriptor(spec) || !Validate(without_limits, jobs::Settings()).ok())
    return check(spec);
  auto resolve = [resolved = spec, check, version = node_->identity().version,
                  done](const absl::StatusOr<std::vector<TablePart>>& parts) mutable {
    if (!parts.ok()) return done(parts.status());
    auto tables = jobs::ChooseTables(resolved, *parts, version);
    if (!tables.ok()) return done(tables.status());
    resolved.tables = *std::move(tables);
    check(resolved);
  };
  ReadParts({jobs::InputRanges(spec), spec.timestamp, node::TableRead::Probe::kIfSeveralLayouts},
            resolve);
}

void JobsService::ReadParts(node::TableRead read,
                            const node::JobStore::Done<std::vector<TablePart>>& done) {
  auto execute = [this](RequestItem item, std::function<void(ResponseItem)> respond) {
    if (!stopped_) return node_->dispatcher().Execute(std::move(item), std::move(respond));
    respond(ErrorItem(absl::UnavailableError("the store is stopping")));
  };
  node::ReadTableParts(loop_, execute, std::move(read),
                       [this, done](absl::StatusOr<std::vector<TablePart>> parts) {
                         if (stopped_) return done(absl::UnavailableError("the store is stopping"));
                         done(std::move(parts));
                       });
}

// What can be told to be wrong with the code is told before there is a job.
void JobsService::SubmitJob(v1::SubmitJobRequest* request,
                            const Answer<v1::SubmitJobResponse>& answer) {
  auto wire = std::make_shared<internal::v1::StoreRequest>();
  wire->mutable_submit_job()->Swap(request);
  // Zero is none.
  if (wire->submit_job().nonce() == 0)
    wire->mutable_submit_job()->set_nonce(loop_->random().Next() | 1);
  v1::JobSpec* spec = wire->mutable_submit_job()->mutable_spec();
  Prepare(spec, [this, wire, answer](const absl::StatusOr<jobs::JobSpec>& checked) {
    if (!checked.ok()) return answer(checked.status(), nullptr);
    if (stopped_) return answer(absl::UnavailableError("the store is stopping"), nullptr);
    node_->caller().ToLeader(shardctrler::kControllerGroup, std::move(*wire), kLeaderTimeout,
                             [answer](absl::StatusOr<internal::v1::StoreResponse> told) {
                               if (!told.ok()) return answer(told.status(), nullptr);
                               answer(absl::OkStatus(), told->mutable_submit_job());
                             });
  });
}

void JobsService::DryRun(const Peer& peer, const v1::DryRunRequest& request,
                         const Answer<v1::DryRunResponse>& answer) {
  if (request.spec().has_query()) {
    return answer(absl::InvalidArgumentError("a query has no dry run: use EXPLAIN or LIMIT"),
                  nullptr);
  }
  // Dry runs are executed one after the other.
  auto hold = peer.ticket->Take(admission::Held::kDryRuns);
  if (!hold.ok()) return answer(hold.status(), nullptr);
  uint32_t records = request.records();
  auto spec = std::make_shared<v1::JobSpec>(request.spec());
  Prepare(spec.get(), [this, spec, records, answer,
                       hold](const absl::StatusOr<jobs::JobSpec>& checked) {
    if (!checked.ok()) return answer(checked.status(), nullptr);
    store_->DryRun(*checked, records, [answer, hold](absl::StatusOr<v1::DryRunResponse> run) {
      if (!run.ok()) return answer(run.status(), nullptr);
      answer(absl::OkStatus(), &*run);
    });
  });
}

void JobsService::FetchLog(const v1::FetchLogRequest& request,
                           const Answer<v1::FetchLogResponse>& answer) {
  struct Gathering {
    size_t waits = 0;
    v1::FetchLogResponse all;
  };
  auto gathering = std::make_shared<Gathering>();
  std::vector<StoreId> stores;
  for (const auto& [id, store] : node_->routing().stores()) {
    if (!store.gone) stores.push_back(id);
  }
  gathering->waits = stores.size();
  if (stores.empty()) return answer(absl::UnavailableError("no store is known yet"), nullptr);
  for (StoreId store : stores) {
    internal::v1::StoreRequest wire;
    *wire.mutable_job_log() = request;
    node_->caller().ToStore(
        store, std::move(wire), kStoreTimeout,
        [gathering, store, answer](absl::StatusOr<internal::v1::StoreResponse> told) {
          if (!told.ok()) {
            gathering->all.add_missing_store_ids(store.value());
          } else {
            for (auto& line : *told->mutable_job_log()->mutable_lines())
              gathering->all.add_lines()->Swap(&line);
          }
          if (--gathering->waits > 0) return;
          std::stable_sort(gathering->all.mutable_lines()->begin(),
                           gathering->all.mutable_lines()->end(),
                           [](const auto& a, const auto& b) { return a.millis() < b.millis(); });
          answer(absl::OkStatus(), &gathering->all);
        });
  }
}

}  // namespace kvd::service
