// The public Jobs service, at any store: what is the coordinator's goes to the controller's leader,
// code is tried here, results and logs come from the stores that have them.
#pragma once

#include "kvd/v1/jobs.grpc.pb.h"
#include "proto/foundation/runtime/grpc/cq_loop.h"
#include "server/cluster/jobs/job_store.h"
#include "server/cluster/jobs/table_reader.h"
#include "server/grpc/transport/unary.h"
#include "server/node/node.h"

namespace kvd::service {

class JobsService {
 public:
  // All given outlive it.
  JobsService(CqLoop* loop, node::Node* node, node::JobStore* store)
      : loop_(loop), node_(node), store_(store) {}

  grpc::Service* service() { return &service_; }
  void Start(grpc::ServerCompletionQueue* queue, Gate* gate);
  void Stop() { stopped_ = true; }

 private:
  template <class Stream, class Request, class Response>
  class JobStream;
  class WatchStream;   // job_streams.cc
  class ResultStream;  // job_streams.cc

  node::GroupCaller* caller() const { return &node_->caller(); }
  // Changes each input that is a collection to its records, if the job reads only those, and gives
  // the resulting spec. `message` must live until `done` is called.
  void ResolveInputs(v1::JobSpec* message, const node::JobStore::Done<jobs::JobSpec>& done);
  // ResolveInputs, followed by Check.
  void Prepare(v1::JobSpec* message, const node::JobStore::Done<jobs::JobSpec>& done);
  // Checks the job's code against the present descriptors of its input. Gives the spec with them.
  void Check(const jobs::JobSpec& spec, const node::JobStore::Done<jobs::JobSpec>& done);
  // Binds a query to the present descriptors of its input.
  void CheckQuery(const jobs::JobSpec& spec, const node::JobStore::Done<jobs::JobSpec>& done);
  void ReadParts(node::TableRead read, const node::JobStore::Done<std::vector<TablePart>>& done);
  void PrepareQuery(const v1::PrepareQueryRequest& request,
                    const Answer<v1::PrepareQueryResponse>& answer);
  void ExplainQuery(v1::ExplainQueryRequest* request,
                    const Answer<v1::ExplainQueryResponse>& answer);
  void SubmitJob(v1::SubmitJobRequest* request, const Answer<v1::SubmitJobResponse>& answer);
  void DryRun(const Peer& peer, const v1::DryRunRequest& request,
              const Answer<v1::DryRunResponse>& answer);
  void FetchLog(const v1::FetchLogRequest& request, const Answer<v1::FetchLogResponse>& answer);
  void ListFunctions(const v1::ListFunctionsRequest& request,
                     const Answer<v1::ListFunctionsResponse>& answer);
  void AcceptWatch();
  void AcceptResult();

  CqLoop* const loop_;
  node::Node* const node_;
  node::JobStore* const store_;
  KVD_SERVICE_JOBS service_;
  grpc::ServerCompletionQueue* queue_ = nullptr;
  Gate* gate_ = nullptr;
  bool stopped_ = false;
};

}  // namespace kvd::service
