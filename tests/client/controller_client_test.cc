// Calls of the Controller service at stores of which some don't answer.
#include "client/tools/admin/controller_client.h"

#include <arpa/inet.h>
#include <grpcpp/generic/async_generic_service.h>
#include <grpcpp/server.h>
#include <grpcpp/server_builder.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <atomic>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/lib/connection/jobs_client.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "kvd/v1/access.grpc.pb.h"
#include "kvd/v1/backups.grpc.pb.h"
#include "kvd/v1/cluster.grpc.pb.h"
#include "kvd/v1/standby.grpc.pb.h"
#include "proto/types/error.h"

namespace kvd::client {
namespace {

using std::chrono::milliseconds;
using Stub = v1::Controller::Stub;

// A port on which connections are taken and nothing is ever said.
class Silent {
 public:
  Silent() : socket_(socket(AF_INET, SOCK_STREAM, 0)) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t size = sizeof(address);
    EXPECT_EQ(bind(socket_, reinterpret_cast<sockaddr*>(&address), size), 0);
    EXPECT_EQ(listen(socket_, 100), 0);
    EXPECT_EQ(getsockname(socket_, reinterpret_cast<sockaddr*>(&address), &size), 0);
    address_ = absl::StrCat("127.0.0.1:", ntohs(address.sin_port));
  }
  ~Silent() { close(socket_); }
  const std::string& address() const { return address_; }

 private:
  const int socket_;
  std::string address_;
};

// A store that answers, or takes calls and answers none until it stops.
class Store : public v1::Controller::Service {
 public:
  explicit Store(bool answers) : answers_(answers) {
    int port = 0;
    server_ = grpc::ServerBuilder()
                  .AddListeningPort("127.0.0.1:0", grpc::InsecureServerCredentials(), &port)
                  .RegisterService(this)
                  .BuildAndStart();
    address_ = absl::StrCat("127.0.0.1:", port);
  }
  ~Store() override { server_->Shutdown(std::chrono::system_clock::now()); }
  const std::string& address() const { return address_; }
  int calls() const { return calls_; }

  grpc::Status ListSettings(grpc::ServerContext* context, const v1::ListSettingsRequest*,
                            v1::ListSettingsResponse* out) override {
    Answer(context);
    out->add_settings()->set_name(address_);
    return grpc::Status::OK;
  }
  grpc::Status Begin(grpc::ServerContext* context, const v1::BeginRequest*,
                     v1::BeginResponse* out) override {
    Answer(context);
    out->set_operation_id(7);
    return grpc::Status::OK;
  }

 private:
  void Answer(grpc::ServerContext* context) {
    ++calls_;
    // The caller's deadline ends it.
    while (!answers_ && !context->IsCancelled()) usleep(1'000);
  }

  const bool answers_;
  std::atomic<int> calls_ = 0;
  std::string address_;
  std::unique_ptr<grpc::Server> server_;
};

// Ends every call as gRPC does when a connection breaks.
class LosingStore : public grpc::CallbackGenericService {
 public:
  LosingStore() {
    server_ = grpc::ServerBuilder()
                  .AddListeningPort("127.0.0.1:0", grpc::InsecureServerCredentials(), &port_)
                  .RegisterCallbackGenericService(this)
                  .BuildAndStart();
  }
  std::string address() const { return absl::StrCat("127.0.0.1:", port_); }

  grpc::ServerGenericBidiReactor* CreateReactor(grpc::GenericCallbackServerContext*) override {
    struct Reactor : grpc::ServerGenericBidiReactor {
      Reactor() { Finish({grpc::StatusCode::UNAVAILABLE, "Socket closed"}); }
      void OnDone() override { delete this; }
    };
    return new Reactor();
  }

 private:
  int port_ = 0;
  std::unique_ptr<grpc::Server> server_;
};

absl::StatusOr<std::string> Ask(ControllerClient& client) {
  auto told = client.Call(&Stub::ListSettings, v1::ListSettingsRequest());
  if (!told.ok()) return told.status();
  return told->settings(0).name();
}

TEST(ControllerClient, OneThatIsSilentLeavesTheOthersTheirShare) {
  Silent first, second;
  Store store(/*answers=*/true);
  ControllerClient client({first.address(), second.address(), store.address()},
                          milliseconds(6'000));
  auto told = Ask(client);
  ASSERT_TRUE(told.ok()) << told.status();
  EXPECT_EQ(*told, store.address());
}

TEST(ControllerClient, OneThatTakesCallsAndAnswersNone) {
  Store first(/*answers=*/false), second(/*answers=*/true);
  ControllerClient client({first.address(), second.address()}, milliseconds(4'000));
  for (int i = 0; i < 3; ++i) {
    auto told = Ask(client);
    ASSERT_TRUE(told.ok()) << told.status();
    EXPECT_EQ(*told, second.address());
  }
  EXPECT_EQ(first.calls(), 1) << "who answered last is asked first";
}

// Nothing was sent to who can't be reached; but who took it may have begun.
TEST(ControllerClient, AnOperationIsBegunOnce) {
  Silent silent;
  Store mute(/*answers=*/false), store(/*answers=*/true);
  ControllerClient past_silent({silent.address(), store.address()}, milliseconds(4'000));
  auto begun = past_silent.Call(&Stub::Begin, v1::BeginRequest());
  ASSERT_TRUE(begun.ok()) << begun.status();
  EXPECT_EQ(begun->operation_id(), 7u);
  ControllerClient past_mute({mute.address(), store.address()}, milliseconds(2'000));
  begun = past_mute.Call(&Stub::Begin, v1::BeginRequest());
  EXPECT_EQ(ReasonOf(begun.status()), ErrorReason::kOutcomeUnknown) << begun.status();
  EXPECT_EQ(store.calls(), 1);
}

TEST(ControllerClient, OnlyAChangeThatWasSentHasAnUnknownOutcome) {
  LosingStore store;
  AnyStore stores({store.address()}, milliseconds(30'000), nullptr);
  auto reason = [&stores](auto method) {
    return ReasonOf(stores.Call(method, {}, {.awaits_stores = false}).status());
  };
  const std::vector<ErrorReason> changes = {reason(&Stub::Begin),
                                            reason(&Stub::Cancel),
                                            reason(&Stub::ChangeEtcdKeyspace),
                                            reason(&Stub::Scatter),
                                            reason(&Stub::SetSetting),
                                            reason(&Stub::SetStoreLabel),
                                            reason(&Stub::SetStoreState),
                                            reason(&v1::Access::Stub::ChangeAccess),
                                            reason(&v1::Access::Stub::ChangePassword),
                                            reason(&v1::Backups::Stub::ChangeSchedule),
                                            reason(&v1::Cluster::Stub::ChangeMembership),
                                            reason(&v1::Cluster::Stub::TransferLeadership),
                                            reason(&v1::Jobs::Stub::SetJobSetting),
                                            reason(&v1::Standby::Stub::ChangeStandby)};
  EXPECT_THAT(changes, ::testing::Each(ErrorReason::kOutcomeUnknown));
  EXPECT_EQ(reason(&Stub::ListSettings), ErrorReason::kNone);
  EXPECT_EQ(reason(&v1::Jobs::Stub::SubmitJob), ErrorReason::kNone);
  JobsClient jobs({store.address()}, milliseconds(30'000));
  EXPECT_EQ(ReasonOf(jobs.Submit({}, 0, {.awaits_stores = false, .changes = true}).status()),
            ErrorReason::kOutcomeUnknown);
  ControllerClient nowhere({"127.0.0.1:1"}, milliseconds(200));
  EXPECT_TRUE(
      absl::IsUnavailable(nowhere.Call(&Stub::SetSetting, v1::SetSettingRequest()).status()));
}

TEST(ControllerClient, ACallThatAStoppingStoreCancelsContinuesAtAnother) {
  Store store(/*answers=*/true);
  AnyStore stores({store.address(), store.address()}, milliseconds(30'000), nullptr);
  int attempts = 0;
  auto attempt = [&attempts](const auto&, AnyStore::Time) {
    return ++attempts == 1 ? grpc::Status::CANCELLED : grpc::Status::OK;
  };
  EXPECT_TRUE(stores.Try(attempt, stores.Deadline()).ok());
  EXPECT_EQ(attempts, 2);
}

TEST(ControllerClient, NobodyIsThere) {
  Silent silent;
  ControllerClient client({silent.address(), "127.0.0.1:1"}, milliseconds(500));
  auto told = Ask(client);
  EXPECT_EQ(told.status().code(), absl::StatusCode::kUnavailable) << told.status();
  EXPECT_THAT(std::string(told.status().message()), testing::HasSubstr("is unreachable"));
}

}  // namespace
}  // namespace kvd::client
