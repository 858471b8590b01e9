#include "server/cluster/jobs/job_station.h"

#include "kvd/internal/v1/bulk_store.pb.h"
#include "mapreduce/coordinator/protocol_codec.h"
#include "shardctrler/state/types.h"

namespace kvd::node {
namespace {

using Case = wire::StoreRequest;

constexpr Duration kPollTimeout = milliseconds(2'000);
// The coordinator wakes stores each second while there are jobs.
constexpr Duration kAwake = std::chrono::seconds(5);
constexpr Duration kLookInterval = std::chrono::seconds(60);

jobs::AgentOptions OptionsOf(const JobStore& store) {
  jobs::AgentOptions options;
  options.slots = store.slots();
  return options;
}

// Responds with the operation's value in the field.
template <class Message>
auto ResponderOf(const StoreDone& done, Message* (wire::StoreResponse::*field)()) {
  return Responder(done, [field](wire::StoreResponse* response, Message value) {
    (response->*field)()->Swap(&value);
  });
}

void ReadOutputPage(JobStore* store, const std::string& serialized, const StoreDone& done) {
  wire::OutputPageRequest request;
  if (!request.ParseFromString(serialized))
    return done(absl::InvalidArgumentError("output_page: malformed"));
  OutputPageRequest read{.attempt = {jobs::JobId(request.job_id()),
                                     {static_cast<jobs::Phase>(request.phase()), request.task()},
                                     request.attempt()},
                         .from = request.from(),
                         .prefix = request.prefix(),
                         .last_key = request.last_key(),
                         .ranges = std::make_shared<std::vector<KeyRange>>(1),
                         .bytes_max = request.bytes_max(),
                         .at_least_one = request.at_least_one()};
  auto respond = Responder(done, [](wire::StoreResponse* response, OutputPage page) {
    wire::OutputPageResponse out;
    if (!page.parts.empty()) out.set_rows(std::move(page.parts.front().second));
    out.set_count(page.rows);
    out.set_last_key(page.last_key);
    if (!page.done) out.set_next_key(page.next_key);
    response->set_output_page(out.SerializeAsString());
  });
  store->ReadOutput(read, std::move(respond));
}

}  // namespace

JobStation::JobStation(Loop* loop, GroupCaller* caller, JobStore* store, StoreId self)
    : loop_(loop),
      caller_(caller),
      store_(store),
      agent_(
          self, store->incarnation(), store->runner(),
          [this](const jobs::Poll& poll) { Send(poll); }, OptionsOf(*store)),
      stager_(loop, caller, store) {
  store_->SetAgent(&agent_);
}

JobStation::~JobStation() { store_->SetAgent(nullptr); }

void JobStation::Tick() {
  // Files of jobs that are over are dropped only if this store asks for it.
  if (loop_->Now() >= next_look_) {
    next_look_ = loop_->Now() + kLookInterval;
    store_->Tidy();
    if (!store_->runner()->Files().empty()) Wake();
  }
  bool busy = !agent_.running().empty() || !agent_.finished().empty();
  if (busy || loop_->Now() < awake_until_) agent_.Tick(loop_->Now());
}

void JobStation::Wake() {
  awake_until_ = loop_->Now() + kAwake;
  agent_.Wake(loop_->Now());
}

void JobStation::Send(const jobs::Poll& poll) {
  wire::StoreRequest request;
  request.mutable_job_poll()->set_poll(Encode(poll));
  caller_->ToLeader(shardctrler::kControllerGroup, std::move(request), kPollTimeout,
                    lifetime_.Bind([this](const auto& answer) {
                      if (!answer.ok()) return;
                      auto decoded = jobs::DecodePollAnswer(answer->job_poll().answer());
                      if (decoded.ok()) agent_.OnAnswer(*decoded, loop_->Now());
                    }));
}

void JobStation::Handle(const wire::StoreRequest& request, const StoreDone& done) {
  switch (request.request_case()) {
    case Case::kJobStage: return stager_.Stage(request.job_stage(), done);
    case Case::kOutputPage: return ReadOutputPage(store_, request.output_page(), done);
    case Case::kJobPart:
      return store_->ReadPart(request.job_part(),
                              Responder(done, [](wire::StoreResponse* response, std::string bytes) {
                                response->mutable_job_part()->set_bytes(std::move(bytes));
                              }));
    case Case::kJobInput:
      return store_->ReadInput(request.job_input(),
                               ResponderOf(done, &wire::StoreResponse::mutable_job_input));
    case Case::kJobRows:
      return store_->ReadRows(request.job_rows(),
                              ResponderOf(done, &wire::StoreResponse::mutable_job_rows));
    case Case::kJobLog:
      return store_->ReadLog(jobs::JobId(request.job_log().job_id()),
                             ResponderOf(done, &wire::StoreResponse::mutable_job_log));
    default: {
      agent_.SetClusterVersion(request.who().version());
      Wake();
      wire::StoreResponse response;
      response.mutable_job_poll();
      return done(std::move(response));
    }
  }
}

}  // namespace kvd::node
