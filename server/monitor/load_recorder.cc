#include "server/monitor/load_recorder.h"

namespace kvd::monitor {

void LoadRecorder::Start() {
  // A store whose clock is further behind contributes its previous step.
  static constexpr milliseconds kCollectDelay(500);
  sample_timer_ =
      loop_->After(milliseconds(kStepMillis - loop_->WallMillis() % kStepMillis), [this] {
        share_ = sampler_.Take();
        share_.set_end_ms((loop_->WallMillis() + kCollectDelay.count()) / kStepMillis *
                          kStepMillis);
        collect_timer_ = loop_->After(kCollectDelay, [this] {
          Collect();
          Start();
        });
      });
}

void LoadRecorder::Stop() {
  sample_timer_.reset();
  collect_timer_.reset();
}

void LoadRecorder::Collect() {
  v1::GetLoadRequest request;
  request.set_source(v1::GetLoadRequest::OWN_SHARE);
  const bool collects = peers_->ControllerStores().contains(peers_->self());
  auto record = [this](const PeerCalls::Results<v1::GetLoadResponse>& results) {
    StepSum sum;
    sum.Add(share_);
    for (const auto& [store, response] : results) {
      if (response.ok() && response->steps_size() == 1) sum.Add(response->steps(0));
    }
    history_.Add(sum.Result(share_.end_ms(), &loop_->random()));
  };
  peers_->Call<v1::GetLoadResponse>(collects ? peers_->AllStores() : std::set<StoreId>(),
                                    &v1::Monitor::Stub::AsyncGetLoad, request, record);
}

void LoadRecorder::Read(const v1::GetLoadRequest& request,
                        const std::function<void(v1::GetLoadResponse)>& done) {
  if (request.source() == v1::GetLoadRequest::OWN_SHARE) {
    v1::GetLoadResponse response;
    *response.add_steps() = share_;
    return done(std::move(response));
  }
  if (request.source() == v1::GetLoadRequest::OWN_RECORDS) return done(history_.Read(request));
  v1::GetLoadRequest own = request;
  own.set_source(v1::GetLoadRequest::OWN_RECORDS);
  auto merge = [this, request, done](PeerCalls::Results<v1::GetLoadResponse>&& results) {
    v1::GetLoadResponse merged = history_.Read(request);
    for (auto& [store, response] : results) {
      if (response.ok()) MergeRecords(request, *std::move(response), &merged);
    }
    done(std::move(merged));
  };
  peers_->Call<v1::GetLoadResponse>(peers_->ControllerStores(), &v1::Monitor::Stub::AsyncGetLoad,
                                    own, merge);
}

}  // namespace kvd::monitor
