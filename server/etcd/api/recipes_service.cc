// The services Lock and Election.
#include "etcd/lock.pb.h"
#include "server/etcd/api/line.h"
#include "server/etcd/api/services.h"
#include "server/group/etcd/errors.h"

namespace kvd::etcd {
namespace {

class LockCall : public Waiter {
 public:
  using Waiter::Waiter;

 private:
  void Handle() override {
    const auto& asked = request<v3lockpb::LockRequest>();
    Join(asked.name(), asked.lease(), nullptr);
  }
  void OnFirst(const election::LeaderKey& place, int64_t revision) override {
    v3lockpb::LockResponse response;
    response.set_key(place.key());
    Answer(&response, revision);
  }
};

class CampaignCall : public Waiter {
 public:
  using Waiter::Waiter;

 private:
  void Handle() override {
    const auto& asked = request<election::CampaignRequest>();
    Join(asked.name(), asked.lease(), &asked.value());
  }
  void OnFirst(const election::LeaderKey& place, int64_t revision) override {
    election::CampaignResponse response;
    *response.mutable_leader() = place;
    Answer(&response, revision);
  }
};

// Reads the leader at each revision that changes a key of the name, so that no value is left out.
class ObserveStream : public Exchange {
 public:
  using Exchange::Exchange;
  void OnDrained() override { api().hub().Resume(watch_); }

 private:
  void Handle() override {
    line_ = LineOf(request<election::LeaderRequest>().name(), pb::RangeRequest::ASCEND);
    Read(0);
  }
  void OnEnd(const absl::Status&) override { api().hub().Remove(watch_); }

  void Read(int64_t revision) {
    api().hub().Remove(watch_);
    line_.set_revision(revision);
    api().ranges().Read(&line_, [this, alive = Share(this)](const auto& status, auto* found) {
      if (ended()) return;
      if (status == Compacted() && line_.revision() != 0) return Read(0);
      absl::Status allowed = status.ok() ? Readmit(request<Message>()) : status;
      if (!allowed.ok()) return End(allowed);
      int64_t at = line_.revision() != 0 ? line_.revision() : found->header().revision();
      if (!found->kvs().empty()) Tell(found->kvs(0), at);
      watch_ = api().hub().Add(
          {line_.key(), line_.range_end(), at + 1, false,
           [this](size_t bytes) { return HasRoom(bytes); },
           [this](const Events& events, int64_t) { Read(events[0]->kv().mod_revision()); },
           [this](int64_t) { Read(0); }},
          at);
    });
  }

  void Tell(const mvccpb::KeyValue& leader, int64_t revision) {
    // An import may replace the value with one that has the same revision.
    const mvccpb::KeyValue& last = told_.kv();
    if (leader.key() == last.key() && leader.mod_revision() == last.mod_revision() &&
        leader.value() == last.value())
      return;
    *told_.mutable_kv() = leader;
    Send(&told_, revision);
  }

  pb::RangeRequest line_;
  election::LeaderResponse told_;
  WatchId watch_ = 0;
};

void OnUnlock(const v3lockpb::UnlockRequest& request, const ExchangePtr& x) {
  pb::RequestOp operation;
  operation.mutable_request_delete_range()->set_key(request.key());
  Execute(std::move(operation), x, [x](pb::ResponseOp*, int64_t revision) {
    v3lockpb::UnlockResponse response;
    x->Answer(&response, revision);
  });
}

absl::Status NoLeaderKey() { return absl::UnknownError("\"leader\" field must be provided"); }

void OnProclaim(const election::ProclaimRequest& request, const ExchangePtr& x) {
  if (!request.has_leader()) return x->End(NoLeaderKey());
  pb::RequestOp operation = IfCreated(request.leader().key(), request.leader().rev());
  SetPut(request.leader(), request.value(), operation.mutable_request_txn()->add_success());
  Execute(std::move(operation), x, [x](pb::ResponseOp* op, int64_t revision) {
    if (!op->response_txn().succeeded()) return x->End(absl::UnknownError("election: not leader"));
    election::ProclaimResponse response;
    x->Answer(&response, revision);
  });
}

void OnResign(const election::ResignRequest& request, const ExchangePtr& x) {
  if (!request.has_leader()) return x->End(NoLeaderKey());
  Execute(Leaving(request.leader()), x, [x](pb::ResponseOp*, int64_t revision) {
    election::ResignResponse response;
    x->Answer(&response, revision);
  });
}

void OnLeader(const election::LeaderRequest& request, const ExchangePtr& x) {
  auto line = std::make_shared<pb::RangeRequest>(LineOf(request.name(), pb::RangeRequest::ASCEND));
  x->api().ranges().Read(line.get(), [x, line](const absl::Status& status, auto* found) {
    if (!status.ok()) return x->End(status);
    if (found->kvs().empty()) return x->End(absl::UnknownError("election: no leader"));
    election::LeaderResponse response;
    *response.mutable_kv() = found->kvs(0);
    x->Answer(&response, found->header().revision());
  });
}

}  // namespace

void ServeRecipes(Api* api) {
  api->ServeStream<LockCall>("v3lockpb.Lock.Lock");
  api->Serve<v3lockpb::UnlockRequest>("v3lockpb.Lock.Unlock", OnUnlock);
  api->ServeStream<CampaignCall>("v3electionpb.Election.Campaign");
  api->ServeStream<ObserveStream>("v3electionpb.Election.Observe");
  api->Serve<election::ProclaimRequest>("v3electionpb.Election.Proclaim", OnProclaim);
  api->Serve<election::ResignRequest>("v3electionpb.Election.Resign", OnResign);
  api->Serve<election::LeaderRequest>("v3electionpb.Election.Leader", OnLeader);
}

}  // namespace kvd::etcd
