#include "server/console/api_task.h"

#include <utility>

#include "absl/strings/str_cat.h"

namespace kvd::console {

service::HttpResponse ErrorResponse(const absl::Status& error) {
  return {service::HttpCodeOf(error.code()), service::kJsonType, FormatError(error) + "\n"};
}

void ApiTask::Resume(service::HttpWriter* writer) {
  std::optional<LocalCall::Event> event = call_->Take();
  if (!event) return;
  if (event->end) return Finish(*event->end, writer);
  grpc::Slice bytes;
  (void)event->response.DumpToSingleSlice(&bytes);  // fails only for an empty buffer
  event.reset();
  absl::StatusOr<std::string> json =
      FormatResponse(method_, {reinterpret_cast<const char*>(bytes.begin()), bytes.size()});
  if (!json.ok()) return Finish(json.status(), writer);
  if (method_->server_streaming()) return WriteLine("result", *json, writer);
  unary_response_ = *std::move(json);
  unary_response_ += '\n';
}

void ApiTask::WriteLine(const char* name, const std::string& json, service::HttpWriter* writer) {
  if (!std::exchange(streaming_, true)) writer->StartStream(200, "application/x-ndjson");
  writer->WriteStream(absl::StrCat("{\"", name, "\":", json, "}\n"));
}

void ApiTask::Finish(const absl::Status& status, service::HttpWriter* writer) {
  if (streaming_) {
    if (!status.ok()) WriteLine("error", FormatError(status), writer);
    return writer->EndStream();
  }
  if (!status.ok()) return writer->Respond(ErrorResponse(status));
  writer->Respond({200, service::kJsonType, std::move(unary_response_)});
}

}  // namespace kvd::console
