// Makes the calls of a KvExchange, and writes its response. Lives on the HTTP server's thread.
#pragma once

#include <functional>
#include <memory>
#include <optional>

#include "server/admission/holdings.h"
#include "server/console/api_json.h"
#include "server/console/kv/exchange.h"
#include "server/console/local_call.h"
#include "server/http/http_handler.h"

namespace kvd::console {

service::HttpResponse KvErrorResponse(const KvFailure& failure);

class KvTask final : public service::HttpTask {
 public:
  // Starts a call with the client's identity. Its events wake this task.
  using StartCall =
      std::function<std::shared_ptr<LocalCall>(Method, const google::protobuf::Message&)>;

  KvTask(KvExchangePtr exchange, StartCall start, admission::Holdings::Hold open);
  ~KvTask() override { EndCall(); }

  void Resume(service::HttpWriter* writer) override;
  service::HttpClock::time_point deadline() const override;

 private:
  // Passes the call's events to the exchange. Unset while the call is in progress.
  std::optional<KvStep> Poll();
  // Repeats a call that a shard move or an election has refused, since plain HTTP clients do not.
  KvStep OnError(const absl::Status& error);
  void EndCall();

  KvExchangePtr exchange_;
  const StartCall start_;
  const admission::Holdings::Hold open_;
  const service::HttpClock::time_point created_at_ = service::HttpClock::now();
  KvCall planned_;
  bool received_ = false;  // a response of the current call
  service::HttpClock::time_point start_at_;
  std::shared_ptr<LocalCall> call_;  // null until `planned_` has started
};

}  // namespace kvd::console
