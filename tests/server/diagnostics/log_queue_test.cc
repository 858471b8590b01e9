#include "server/daemon/monitoring/log_queue.h"

#include <spdlog/sinks/base_sink.h>
#include <spdlog/spdlog.h>

#include <future>
#include <mutex>

#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace kvd::server {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

constexpr std::chrono::seconds kLongWait(60);

// Blocks in the write of the line "pause" until `resume` is set.
struct PausingSink : spdlog::sinks::base_sink<std::mutex> {
  void sink_it_(const spdlog::details::log_msg& line) override {
    if (broken) throw spdlog::spdlog_ex("the file is closed");
    lines.emplace_back(line.payload.data(), line.payload.size());
    if (lines.back() != "pause") return;
    paused.set_value();
    resume.get_future().wait();
  }
  void flush_() override {}

  bool broken = false;
  std::vector<std::string> lines;
  std::promise<void> paused;
  std::promise<void> resume;
};

class LogQueueTest : public testing::Test {
 protected:
  LogQueueTest() {
    queue_.logger()->info("pause");
    sink_->paused.get_future().wait();
  }

  const std::shared_ptr<PausingSink> sink_ = std::make_shared<PausingSink>();
  std::shared_ptr<PausingSink> opened_ = sink_;
  std::optional<LogQueue> holder_{std::in_place, 3, [this] { return opened_; }};
  LogQueue& queue_ = *holder_;
};

TEST_F(LogQueueTest, AFullQueueDropsAndCountsItsOldestLines) {
  for (int i = 1; i <= 10; ++i) queue_.logger()->info("{}", i);
  EXPECT_EQ(queue_.dropped_lines(), 7u);
  sink_->resume.set_value();
  holder_.reset();
  EXPECT_THAT(sink_->lines, ElementsAre("pause", HasSubstr("dropped 7 log lines"), "8", "9", "10"));
}

TEST_F(LogQueueTest, AFlushEndsAtItsTimeout) {
  queue_.logger()->info("last");
  EXPECT_FALSE(queue_.Flush(std::chrono::milliseconds(1)));
  sink_->resume.set_value();
  EXPECT_TRUE(queue_.Flush(kLongWait));
  EXPECT_THAT(sink_->lines, ElementsAre("pause", "last"));
}

TEST_F(LogQueueTest, TheDestinationIsReplacedDuringABlockedWrite) {
  auto next = std::make_shared<PausingSink>();
  queue_.logger()->info("queued");
  queue_.Reopen([next] { return next; });
  sink_->resume.set_value();
  EXPECT_TRUE(queue_.Flush(kLongWait));
  EXPECT_THAT(next->lines, ElementsAre("queued"));
}

TEST_F(LogQueueTest, AFailedWriteIsCountedAndTheDestinationIsReopened) {
  sink_->broken = true;
  opened_ = std::make_shared<PausingSink>();
  queue_.logger()->info("lost");
  queue_.logger()->info("next");
  sink_->resume.set_value();
  EXPECT_TRUE(queue_.Flush(kLongWait));
  EXPECT_EQ(queue_.dropped_lines(), 1u);
  EXPECT_THAT(opened_->lines, ElementsAre("dropped 1 log lines: the file is closed", "next"));
}

}  // namespace
}  // namespace kvd::server
