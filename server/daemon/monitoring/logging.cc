#include "server/daemon/monitoring/logging.h"

#include <poll.h>
#include <spdlog/details/null_mutex.h>
#include <spdlog/pattern_formatter.h>
#include <spdlog/sinks/base_sink.h>
#include <spdlog/sinks/rotating_file_sink.h>
#include <spdlog/spdlog.h>
#include <unistd.h>

#include <cerrno>

#include "server/daemon/monitoring/log_queue.h"

namespace kvd::server {
namespace {

constexpr size_t kQueuedLinesMax = 4096;
constexpr std::chrono::seconds kFlushTimeout(2);

// Never destroyed: its thread may be blocked in a write when the process exits.
LogQueue* log_queue = nullptr;

// A message as the inside of a JSON string.
class JsonMessage : public spdlog::custom_flag_formatter {
 public:
  void format(const spdlog::details::log_msg& message, const std::tm&,
              spdlog::memory_buf_t& out) override {
    static constexpr char kHex[] = "0123456789abcdef";
    for (char c : message.payload) {
      auto u = static_cast<unsigned char>(c);
      if (c == '"' || c == '\\') {
        out.push_back('\\');
        out.push_back(c);
      } else if (u < 0x20) {
        for (char e : {'\\', 'u', '0', '0', kHex[u >> 4], kHex[u & 15]}) out.push_back(e);
      } else {
        out.push_back(c);
      }
    }
  }
  std::unique_ptr<custom_flag_formatter> clone() const override {
    return std::make_unique<JsonMessage>();
  }
};

// spdlog's own sink ignores errors, loses lines on a non-blocking pipe, and holds the lock of the
// C library's stream while it is blocked.
class StandardErrorSink : public spdlog::sinks::base_sink<spdlog::details::null_mutex> {
 protected:
  void sink_it_(const spdlog::details::log_msg& line) override {
    spdlog::memory_buf_t text;
    formatter_->format(line, text);
    for (size_t sent = 0; sent < text.size();) {
      ssize_t written = write(STDERR_FILENO, text.data() + sent, text.size() - sent);
      if (written >= 0) {
        sent += static_cast<size_t>(written);
      } else if (errno == EAGAIN) {
        pollfd writable{.fd = STDERR_FILENO, .events = POLLOUT};
        poll(&writable, 1, -1);
      } else if (errno != EINTR) {
        throw spdlog::spdlog_ex("writing to standard error failed", errno);
      }
    }
  }
  void flush_() override {}
};

spdlog::sink_ptr MakeSink(const LogOptions& options) {
  constexpr size_t kOldFiles = 4;
  spdlog::sink_ptr sink = std::make_shared<StandardErrorSink>();
  if (!options.file.empty())
    sink = std::make_shared<spdlog::sinks::rotating_file_sink_st>(options.file,
                                                                  options.file_mb << 20, kOldFiles);
  auto formatter = std::make_unique<spdlog::pattern_formatter>("%Y-%m-%dT%H:%M:%S.%e %L %v");
  if (options.format == "json")
    formatter->add_flag<JsonMessage>('*').set_pattern(
        R"({"time":"%Y-%m-%dT%H:%M:%S.%e%z","level":"%l","message":"%*"})");
  sink->set_formatter(std::move(formatter));
  return sink;
}

}  // namespace

absl::Status SetUpLogging(const LogOptions& options) {
  try {
    auto open = [options] { return MakeSink(options); };
    if (log_queue == nullptr) {
      log_queue = new LogQueue(kQueuedLinesMax, open);
      spdlog::set_default_logger(log_queue->logger());
    } else {
      log_queue->Reopen(open);
    }
  } catch (const spdlog::spdlog_ex& error) {
    return absl::UnavailableError(std::string("--log-file: ") + error.what());
  }
  spdlog::set_level(spdlog::level::from_str(options.level));
  return absl::OkStatus();
}

bool FlushLog() { return log_queue == nullptr || log_queue->Flush(kFlushTimeout); }

uint64_t DroppedLogLines() { return log_queue == nullptr ? 0 : log_queue->dropped_lines(); }

}  // namespace kvd::server
