#include "client/tools/etcd_import/generic_call.h"

#include <grpcpp/impl/codegen/proto_utils.h>

#include <utility>

#include "absl/strings/str_cat.h"

namespace kvd::etcd_import {

GenericCall::GenericCall(const Channel& channel, const std::string& method,
                         const Metadata& metadata, Clock::time_point deadline) {
  for (const auto& [name, value] : metadata) context_.AddMetadata(name, value);
  context_.set_deadline(deadline);
  stream_ = grpc::GenericStub(channel).PrepareCall(&context_, method, &queue_);
  stream_->StartCall(this);
  writable_ = Await();
}

GenericCall::~GenericCall() {
  if (!finished_) {
    context_.TryCancel();
    if (reading_) Await();
    Finish();
  }
  queue_.Shutdown();
  Await();
}

bool GenericCall::Await() {
  void* tag = nullptr;
  bool ok = false;
  return queue_.Next(&tag, &ok) && ok;
}

void GenericCall::Write(const Message& request, bool last) {
  if (!writable_) return;
  grpc::Slice slice(request.SerializeAsString());
  grpc::WriteOptions options;
  if (last) options.set_last_message();
  stream_->Write(grpc::ByteBuffer(&slice, 1), options, this);
  writable_ = Await();
}

GenericCall::Outcome GenericCall::Read(Message* response, Clock::time_point until) {
  if (!std::exchange(reading_, true)) stream_->Read(&received_, this);
  void* tag = nullptr;
  bool ok = false;
  if (queue_.AsyncNext(&tag, &ok, until) == grpc::CompletionQueue::TIMEOUT) return Outcome::kNotYet;
  reading_ = false;
  if (!ok) return Outcome::kEnded;
  if (grpc::SerializationTraits<Message>::Deserialize(&received_, response).ok())
    return Outcome::kMessage;
  malformed_ = true;
  context_.TryCancel();
  return Outcome::kEnded;
}

grpc::Status GenericCall::Finish() {
  grpc::Status status;
  stream_->Finish(&status, this);
  Await();
  finished_ = true;
  return malformed_ ? grpc::Status(grpc::StatusCode::INTERNAL, "a response is malformed") : status;
}

grpc::Status CallUnary(const Channel& channel, const std::string& method, const Metadata& metadata,
                       Clock::time_point deadline, const Message& request, Message* response) {
  GenericCall call(channel, method, metadata, deadline);
  call.Write(request, /*last=*/true);
  int responses = 0;
  while (call.Read(response) == GenericCall::Outcome::kMessage) ++responses;
  grpc::Status status = call.Finish();
  if (!status.ok() || responses == 1) return status;
  return {grpc::StatusCode::INTERNAL, absl::StrCat(method, " returned ", responses, " responses")};
}

}  // namespace kvd::etcd_import
