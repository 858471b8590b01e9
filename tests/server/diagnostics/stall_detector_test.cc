#include "server/daemon/diagnostics/stall_detector.h"

#include <spdlog/sinks/ringbuffer_sink.h>
#include <spdlog/spdlog.h>

#include <future>

#include "absl/cleanup/cleanup.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace kvd::server {
namespace {

using testing::AllOf;
using testing::HasSubstr;

[[gnu::noinline]] void PlantedBlockingCall(std::promise<void>* release) {
  release->get_future().wait();
}

TEST(StallDetectorTest, LogsTheStackOfABlockedLoop) {
  auto lines = std::make_shared<spdlog::sinks::ringbuffer_sink_mt>(1);
  absl::Cleanup restore = [before = spdlog::default_logger()] {
    spdlog::set_default_logger(before);
  };
  spdlog::set_default_logger(std::make_shared<spdlog::logger>("test", lines));
  CqLoop loop(std::make_unique<grpc::CompletionQueue>());
  ThreadProbe probe;
  std::promise<void> release;
  loop.Post([&] { PlantedBlockingCall(&release); });
  std::thread thread([&] {
    probe.Attach();
    loop.Run();
  });
  StallDetector detector;
  detector.Start({{"tested", &loop, &probe}});
  auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(60);
  while (lines->last_formatted().empty() && std::chrono::steady_clock::now() < deadline)
    std::this_thread::sleep_for(milliseconds(10));
  EXPECT_THAT(lines->last_formatted(),
              testing::ElementsAre(AllOf(HasSubstr("stall loop=\"tested\""),
                                         HasSubstr("cause=code state=blocked ongoing=true"),
                                         HasSubstr("PlantedBlockingCall"))));
  detector.Stop();
  release.set_value();
  loop.Stop();
  thread.join();
  loop.Drain(Duration::zero());
}

}  // namespace
}  // namespace kvd::server
