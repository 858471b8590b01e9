// Writes the responses of one call as JSON. Lives on the HTTP server's thread.
#pragma once

#include "server/admission/holdings.h"
#include "server/console/api_json.h"
#include "server/console/local_call.h"
#include "server/http/http_handler.h"

namespace kvd::console {

service::HttpResponse ErrorResponse(const absl::Status& error);

class ApiTask final : public service::HttpTask {
 public:
  ApiTask(Method method, std::shared_ptr<LocalCall> call, admission::Holdings::Hold open)
      : method_(method), call_(std::move(call)), open_(std::move(open)) {}
  ~ApiTask() override { call_->Cancel(); }

  void Resume(service::HttpWriter* writer) override;

 private:
  void WriteLine(const char* name, const std::string& json, service::HttpWriter* writer);
  void Finish(const absl::Status& status, service::HttpWriter* writer);

  Method method_;
  const std::shared_ptr<LocalCall> call_;
  const admission::Holdings::Hold open_;
  std::string unary_response_;
  bool streaming_ = false;
};

}  // namespace kvd::console
