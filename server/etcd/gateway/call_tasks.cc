#include "server/etcd/gateway/call_tasks.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "server/etcd/gateway/json.h"
#include "server/etcd/gateway/responses.h"

namespace kvd::etcd {
namespace {

using service::HttpClock;
using service::HttpWriter;

class CallTask : public service::HttpTask {
 public:
  explicit CallTask(std::shared_ptr<CallBridge> call) : call_(std::move(call)) {}
  ~CallTask() override {
    if (!ended_) call_->Cancel();
  }

 protected:
  // Only from Resume, where the socket has accepted all earlier output.
  CallBridge::Output TakeOutput() {
    call_->MarkSent();
    CallBridge::Output output = call_->Take();
    ended_ = output.end.has_value();
    return output;
  }
  CallBridge& call() const { return *call_; }

 private:
  const std::shared_ptr<CallBridge> call_;
  bool ended_ = false;
};

class UnaryTask final : public CallTask {
 public:
  UnaryTask(std::shared_ptr<CallBridge> call, Method method)
      : CallTask(std::move(call)), method_(method) {}

  void Resume(HttpWriter* writer) override {
    CallBridge::Output output = TakeOutput();
    if (!output.responses.empty()) response_ = std::move(output.responses.back());
    if (!output.end) return;
    if (!output.end->ok()) return writer->Respond(ErrorResponse(*output.end));
    absl::StatusOr<std::string> json =
        FormatMessage(method_->output_type(), std::exchange(response_, {}));
    if (!json.ok()) return writer->Respond(ErrorResponse(json.status()));
    writer->Respond({200, kJsonType, *std::move(json)});
  }

 private:
  const Method method_;
  std::string response_;  // serialized
};

class StreamTask final : public CallTask {
 public:
  StreamTask(std::shared_ptr<CallBridge> call, Method method)
      : CallTask(std::move(call)), method_(method) {}

  void Resume(HttpWriter* writer) override {
    CallBridge::Output output = TakeOutput();
    for (const std::string& response : output.responses) {
      absl::StatusOr<std::string> json = FormatMessage(method_->output_type(), response);
      if (!json.ok()) return End(json.status(), writer);
      StartOnce(absl::StatusCode::kOk, writer);
      writer->WriteStream(absl::StrCat(R"({"result":)", *json, "}\n"));
    }
    if (output.end) End(*output.end, writer);
  }

  // As in etcd, the stream of requests ends before the first one that is malformed.
  size_t TakeBody(std::string_view body, bool complete) override {
    if (requests_ended_) return body.size();
    StreamedRequests parsed = ParseStreamed(method_->input_type(), body);
    requests_ended_ = complete || parsed.malformed;
    if (requests_ended_ || !parsed.requests.empty())
      call().Continue(std::move(parsed.requests), requests_ended_);
    return parsed.bytes;
  }
  bool WantsBody() const override { return !call().delivering(); }

 private:
  // The first object of the stream determines the HTTP status.
  void StartOnce(absl::StatusCode code, HttpWriter* writer) {
    if (!std::exchange(started_, true)) writer->StartStream(HttpCodeOf(code), kJsonType);
  }

  void End(const absl::Status& status, HttpWriter* writer) {
    StartOnce(status.code(), writer);
    if (!status.ok()) writer->WriteStream(StreamErrorBody(status));
    writer->EndStream();
  }

  const Method method_;
  bool started_ = false;
  bool requests_ended_ = false;
};

class HealthTask final : public CallTask {
 public:
  HealthTask(std::shared_ptr<CallBridge> call, Probe probe)
      : CallTask(std::move(call)), probe_(std::move(probe)) {}

  void Resume(HttpWriter* writer) override {
    std::optional<absl::Status> end = TakeOutput().end;
    if (end && end->ok()) {
      writer->Respond(probe_.passed);
    } else if (end || HttpClock::now() >= deadline_) {
      writer->Respond(probe_.failed);
    }
  }
  HttpClock::time_point deadline() const override { return deadline_; }

 private:
  const HttpClock::time_point deadline_ = HttpClock::now() + Probe::kTimeout;
  const Probe probe_;
};

}  // namespace

std::unique_ptr<service::HttpTask> MakeCallTask(std::shared_ptr<CallBridge> call, Method method) {
  if (method->server_streaming()) return std::make_unique<StreamTask>(std::move(call), method);
  return std::make_unique<UnaryTask>(std::move(call), method);
}

std::unique_ptr<service::HttpTask> MakeHealthTask(std::shared_ptr<CallBridge> call, Probe probe) {
  return std::make_unique<HealthTask>(std::move(call), std::move(probe));
}

}  // namespace kvd::etcd
