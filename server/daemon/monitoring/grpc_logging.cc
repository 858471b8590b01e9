// Writes gRPC's messages to the store's log. From version 1.65 on gRPC logs through Abseil.
#include <google/protobuf/stubs/common.h>
#include <spdlog/spdlog.h>

#include <atomic>
#include <chrono>
#include <memory>
#include <string_view>

#include "server/daemon/monitoring/logging.h"

#if GOOGLE_PROTOBUF_VERSION < 4022000
#include <google/protobuf/stubs/logging.h>
#endif

#ifdef KVD_GRPC_LOGS_THROUGH_ABSEIL
#include "absl/log/globals.h"
#include "absl/log/initialize.h"
#include "absl/log/log_sink.h"
#include "absl/log/log_sink_registry.h"
#else
#include <grpc/support/log.h>
#endif

namespace kvd::server {
namespace {

// Never destroyed: gRPC's threads may log while the process exits.
spdlog::logger& GrpcLogger() {
  static auto* logger = new std::shared_ptr<spdlog::logger>(spdlog::default_logger());
  return **logger;
}

// Any client can cause failed TLS handshakes, so their messages are limited to one in 10 s.
void LogGrpcMessage(std::string_view file, std::string_view message) {
  static std::atomic<std::chrono::steady_clock::time_point> quiet_until;
  if (file.find("secur") != std::string_view::npos) {
    auto now = std::chrono::steady_clock::now();
    if (now < quiet_until.load()) return;
    quiet_until = now + std::chrono::seconds(10);
  }
  GrpcLogger().warn("grpc: {}", message);
}

#ifdef KVD_GRPC_LOGS_THROUGH_ABSEIL
class GrpcSink : public absl::LogSink {
 public:
  void Send(const absl::LogEntry& entry) override {
    if (entry.log_severity() >= absl::LogSeverity::kWarning)
      LogGrpcMessage(entry.source_filename(), entry.text_message());
  }
};
#endif

}  // namespace

void LogGrpcMessages() {
  GrpcLogger();
#if GOOGLE_PROTOBUF_VERSION < 4022000
  // Later versions log through Abseil.
  google::protobuf::SetLogHandler([](google::protobuf::LogLevel level, const char* /*file*/,
                                     int /*line*/, const std::string& message) {
    GrpcLogger().warn("protobuf: {}", message);
    if (level == google::protobuf::LOGLEVEL_FATAL) FlushLog();
  });
#endif
#ifdef KVD_GRPC_LOGS_THROUGH_ABSEIL
  absl::InitializeLog();
  absl::SetStderrThreshold(absl::LogSeverityAtLeast::kFatal);
  absl::AddLogSink(new GrpcSink);
#else
  gpr_set_log_function([](gpr_log_func_args* line) { LogGrpcMessage(line->file, line->message); });
#endif
}

}  // namespace kvd::server
