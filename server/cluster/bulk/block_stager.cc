#include "server/cluster/bulk/block_stager.h"

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/check.h"
#include "proto/foundation/base/limits.h"

namespace kvd::node {
namespace {

using internal::v1::BulkResponse;

// After this time the client repeats the call, and learns whether the round has ended.
constexpr Duration kStageRetryTime = milliseconds(2'000);

// Checks one block in each slice. Reports each step as soon as it is complete, so that replication
// overlaps with the checks, and finally reports an error or no steps.
class StagePlanJob : public Job {
 public:
  using Done = std::function<void(absl::StatusOr<StagePlan::Steps>)>;

  // Called before the final report.
  using OnCollections = std::function<void(std::vector<std::string>)>;

  StagePlanJob(Loop* loop, const BulkRecord& record, v1::StageBlocksRequest request,
               OnCollections on_collections, Done done)
      : loop_(loop),
        plan_(record),
        request_(std::move(request)),
        on_collections_(std::move(on_collections)),
        done_(std::move(done)) {}

  bool Step() override {
    absl::Status status;
    if (next_ < request_.blocks_size())
      status = plan_.Add(std::move(*request_.mutable_blocks(next_++)));
    if (!status.ok()) {
      Report(status);
      return false;
    }
    bool more = next_ < request_.blocks_size();
    if (!more) plan_.Finish();
    if (StagePlan::Steps steps = plan_.TakeSteps(); !steps.empty()) Report(std::move(steps));
    if (more) return true;
    if (!plan_.new_collections().empty())
      loop_->Post([note = on_collections_, found = plan_.new_collections()] { note(found); });
    Report(StagePlan::Steps());
    return false;
  }

 private:
  void Report(absl::StatusOr<StagePlan::Steps> steps) {
    loop_->Post([done = done_, steps = std::move(steps)]() mutable { done(std::move(steps)); });
  }

  Loop* const loop_;
  StagePlan plan_;
  v1::StageBlocksRequest request_;
  OnCollections on_collections_;
  Done done_;
  int next_ = 0;
};

}  // namespace

template <class Result>
std::function<void(Result)> BlockStager::Resume(uint64_t id,
                                                void (BlockStager::*method)(uint64_t, Result)) {
  return lifetime_.Bind([this, id, method](Result result) {
    if (calls_.contains(id)) (this->*method)(id, std::move(result));
  });
}

void BlockStager::Stage(const internal::v1::BulkRequest& identity, v1::StageBlocksRequest request,
                        BulkDone done) {
  size_t bytes = 0;
  for (const std::string& block : request.blocks()) bytes += block.size();
  if (bytes > kRequestBytesMax) return done(LimitError("blocks", kRequestBytesMax, bytes, "bytes"));
  internal::v1::BulkRequest look_up = identity;
  look_up.mutable_keep()->set_change_id(request.change_id());
  look_up.set_wants_record(true);
  Call& call = calls_[++last_id_];
  call.report = identity;
  call.request = std::move(request);
  call.done = std::move(done);
  AskBulk(caller_, look_up, Resume(last_id_, &BlockStager::OnRecord));
}

void BlockStager::Stop() {
  while (!calls_.empty())
    Finish(calls_.begin()->first, absl::UnavailableError("the store is stopping"));
}

void BlockStager::OnRecord(uint64_t id, absl::StatusOr<BulkResponse> response) {
  if (!response.ok()) return Finish(id, std::move(response));
  Call& call = calls_.at(id);
  uint64_t round = call.request.round();
  uint64_t current = response->change().round();
  if (round == 0 || round > current)
    return Finish(id, LimitError("round", round == 0 ? 1 : current, round, "rounds"));
  if (round < current || response->change().state() != v1::ChangeResponse::STAGING)
    return Finish(id, std::move(response));
  call.change = *std::move(response);
  const BulkRecord& record = call.change.record();
  call.report.mutable_report()->set_change_id(record.change_id());
  call.report.mutable_report()->set_attempt(record.attempt());
  call.sender = std::make_unique<StepSender>(loop_, caller_);
  auto job = std::make_unique<StagePlanJob>(loop_, record, std::move(call.request),
                                            Resume(id, &BlockStager::OnCollections),
                                            Resume(id, &BlockStager::OnPlanned));
  if (worker_ != nullptr) return worker_->Run(std::move(job));
  while (job->Step()) {
  }
}

void BlockStager::OnCollections(uint64_t id, std::vector<std::string> prefixes) {
  for (std::string& prefix : prefixes)
    calls_.at(id).report.mutable_report()->add_collections(std::move(prefix));
}

void BlockStager::OnPlanned(uint64_t id, absl::StatusOr<StagePlan::Steps> steps) {
  if (!steps.ok()) return Finish(id, steps.status());
  Call& call = calls_.at(id);
  if (call.sender == nullptr) return;
  auto retry = [loop = loop_, until = loop_->Now() + kStageRetryTime](const absl::Status& status) {
    return IsTransientStepError(status) && loop->Now() < until;
  };
  call.planned = steps->empty();
  call.steps_in_flight += steps->size();
  for (StagePlan::Step& step : *steps) {
    GroupId group(call.change.record().parts(static_cast<int>(step.part)).group_id());
    call.sender->Send(group, std::move(step.encoded), retry,
                      std::bind_front(&BlockStager::OnStaged, this, id, step.part));
  }
  FinishIfStaged(id);
}

void BlockStager::OnStaged(uint64_t id, uint32_t part, const absl::StatusOr<OutputAnswer>& answer) {
  Call& call = calls_.at(id);
  if (absl::IsNotFound(answer.status())) {
    call.sender.reset();
    call.report.mutable_report()->set_lost(true);
    return AskBulk(caller_, call.report, Resume(id, &BlockStager::Finish));
  }
  // A hint at a group's leader would mislead the client: any store takes this call.
  if (IsTransientStepError(answer.status())) {
    uint64_t group = call.change.record().parts(static_cast<int>(part)).group_id();
    return Finish(
        id, absl::UnavailableError(absl::StrCat("group ", group, ": ", answer.status().message())));
  }
  if (!answer.ok()) return Finish(id, answer.status());
  uint64_t& rows = (*call.report.mutable_report()->mutable_rows())[part];
  rows = std::max(rows, answer->rows);
  KVD_CHECK(call.steps_in_flight > 0);
  --call.steps_in_flight;
  FinishIfStaged(id);
}

void BlockStager::FinishIfStaged(uint64_t id) {
  Call& call = calls_.at(id);
  if (!call.planned || call.steps_in_flight != 0) return;
  // The collections must be in the controller's log before the client can request the commit.
  if (!call.report.report().collections().empty())
    return AskBulk(caller_, call.report, Resume(id, &BlockStager::Finish));
  AskBulk(caller_, call.report, [](const auto&) {});
  Finish(id, std::move(call.change));
}

void BlockStager::Finish(uint64_t id, absl::StatusOr<BulkResponse> response) {
  BulkDone done = std::move(calls_.at(id).done);
  calls_.erase(id);
  done(std::move(response));
}

}  // namespace kvd::node
