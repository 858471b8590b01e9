#include "client/kvctl/common/ask_stores.h"

#include <grpcpp/client_context.h>
#include <grpcpp/completion_queue.h>

#include <algorithm>
#include <deque>
#include <memory>
#include <utility>

#include "kvd/v1/cluster.grpc.pb.h"
#include "proto/foundation/runtime/grpc/channel.h"
#include "proto/network/grpc/grpc_network.h"

namespace kvd::kvctl {
namespace {

using Time = std::chrono::steady_clock::time_point;

// The same request to several stores. Answers come in any order.
template <class Request, class Response>
class Questions {
 public:
  using Reader = std::unique_ptr<grpc::ClientAsyncResponseReader<Response>>;
  using Method = Reader (v1::Cluster::Stub::*)(grpc::ClientContext*, const Request&,
                                               grpc::CompletionQueue*);

  Questions(std::chrono::milliseconds patience, const Security& security)
      : end_(std::chrono::steady_clock::now() + patience), security_(security) {}
  ~Questions() {
    for (Question& question : questions_) question.context.TryCancel();
    while (Next() != nullptr) {
    }
    queue_.Shutdown();
    void* tag = nullptr;
    bool ok = false;
    while (queue_.Next(&tag, &ok)) {
    }
  }
  Questions(const Questions&) = delete;
  Questions& operator=(const Questions&) = delete;

  struct Question {
    size_t number = 0;
    grpc::ClientContext context;
    std::unique_ptr<v1::Cluster::Stub> stub;
    Reader reader;
    Response response;
    grpc::Status status;
  };

  void Ask(const std::string& address, Method method) {
    Question& question = questions_.emplace_back();
    question.number = questions_.size() - 1;
    question.context.set_deadline(end_);
    question.stub = v1::Cluster::NewStub(MakeChannel(address, security_));
    question.reader = (*question.stub.*method)(&question.context, Request(), &queue_);
    question.reader->Finish(&question.response, &question.status, &question);
    ++open_;
  }

  // The next one that is answered, or has failed; null if there is none left.
  Question* Next() {
    void* tag = nullptr;
    bool ok = false;
    if (open_ == 0 || !queue_.Next(&tag, &ok)) return nullptr;
    --open_;
    return static_cast<Question*>(tag);
  }

 private:
  const Time end_;
  const Security security_;
  grpc::CompletionQueue queue_;
  std::deque<Question> questions_;  // which never move
  size_t open_ = 0;
};

}  // namespace

StoreAnswers AskStatus(const Context& context, const v1::MembersResponse& members) {
  constexpr std::chrono::milliseconds kPatienceMax(2'000);
  Questions<v1::StatusRequest, v1::StatusResponse> questions(
      std::min(context.timeout(), kPatienceMax), context.security());
  for (const auto& store : members.stores())
    questions.Ask(store.address(), &v1::Cluster::Stub::AsyncStatus);
  StoreAnswers answers;
  while (auto* question = questions.Next()) {
    uint64_t store = members.stores(static_cast<int>(question->number)).store_id();
    absl::Status status = client::FromGrpc(question->status);
    if (status.ok()) {
      answers.emplace(store, std::move(question->response));
    } else {
      answers.emplace(store, status);
    }
  }
  return answers;
}

}  // namespace kvd::kvctl
