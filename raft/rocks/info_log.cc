#include "raft/rocks/info_log.h"

#include <rocksdb/env.h>

#include <cstdarg>
#include <cstdio>
#include <utility>
#include <vector>

#include "proto/foundation/runtime/mutex.h"
#include "proto/foundation/runtime/running_loop.h"

namespace kvd::raft {
namespace {

class InfoLog : public rocksdb::Logger {
 public:
  explicit InfoLog(std::shared_ptr<rocksdb::Logger> file)
      : Logger(file->GetInfoLogLevel()), file_(std::move(file)) {}

  void LogHeader(const char* format, va_list arguments) override {
    file_->LogHeader(format, arguments);
  }

  using Logger::Logv;
  void Logv(const char* format, va_list arguments) override {
    if (RunsLoop::Current() != nullptr) return Defer(format, arguments);
    WriteDeferred();
    file_->Logv(format, arguments);
  }

  void Flush() override {
    if (RunsLoop::Current() != nullptr) return;
    WriteDeferred();
    file_->Flush();
  }

 private:
  static constexpr size_t kDeferredLinesMax = 100;

  void Defer(const char* format, va_list arguments) {
    char line[512];
    std::vsnprintf(line, sizeof line, format, arguments);
    MutexLock lock(&mutex_);
    if (deferred_.size() < kDeferredLinesMax) deferred_.emplace_back(line);
  }

  void WriteDeferred() {
    std::vector<std::string> lines;
    {
      MutexLock lock(&mutex_);
      lines.swap(deferred_);
    }
    for (const std::string& line : lines) rocksdb::Info(file_, "%s", line.c_str());
  }

  const std::shared_ptr<rocksdb::Logger> file_;
  Mutex mutex_;
  std::vector<std::string> deferred_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace

std::shared_ptr<rocksdb::Logger> NewInfoLog(const std::string& directory,
                                            const rocksdb::Options& options) {
  std::shared_ptr<rocksdb::Logger> file;
  if (!rocksdb::CreateLoggerFromOptions(directory, options, &file).ok()) return nullptr;
  return std::make_shared<InfoLog>(std::move(file));
}

}  // namespace kvd::raft
