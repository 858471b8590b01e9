#include "server/grpc/auth/audit_log.h"

#include <spdlog/pattern_formatter.h>
#include <spdlog/sinks/rotating_file_sink.h>

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/runtime/thread_name.h"

namespace kvd::service {
namespace {

constexpr size_t kWaitingBytesMax = 32 << 20;
// Keys of a longer line are counted, not named: one request must not rotate the log away.
constexpr size_t kLineBytesMax = 64 << 10;

// As a JSON string, in which \xNN stands for a backslash or a byte that is no printable
// ASCII.
void AppendText(std::string_view bytes, std::string* out) {
  auto special = [](char c) { return c < ' ' || c > '~' || c == '"' || c == '\\'; };
  out->push_back('"');
  for (auto at = bytes.begin(); at != bytes.end();) {
    auto next = std::find_if(at, bytes.end(), special);
    out->append(at, static_cast<size_t>(next - at));
    if (next == bytes.end()) break;
    if (*next == '"') {
      out->append("\\\"");
    } else {
      absl::StrAppend(out, "\\\\x", absl::Hex(static_cast<uint8_t>(*next), absl::kZeroPad2));
    }
    at = next + 1;
  }
  out->push_back('"');
}

void AppendUses(const acl::Need& need, std::string* out) {
  constexpr std::string_view kShapes[] = {R"(","key":)", R"(","prefix":)", R"(","start":)"};
  constexpr size_t kBoundBytesMax = 4097;
  size_t named = 0;
  for (size_t end = out->size() + kLineBytesMax; named < need.uses.size() && out->size() < end;) {
    const acl::Use& use = need.uses[named];
    out->append(named++ == 0 ? R"(,"keys":[{"right":")" : R"(,{"right":")");
    out->append(acl::kRightNames[static_cast<size_t>(use.right)])
        .append(kShapes[static_cast<size_t>(use.shape)]);
    AppendText(use.start.substr(0, kBoundBytesMax), out);
    if (use.shape == acl::Use::Shape::kRange)
      AppendText(use.end.substr(0, kBoundBytesMax), &out->append(R"(,"end":)"));
    out->push_back('}');
  }
  if (named > 0) out->push_back(']');
  if (named < need.uses.size()) absl::StrAppend(out, R"(,"more_keys":)", need.uses.size() - named);
}

}  // namespace

absl::StatusOr<std::unique_ptr<AuditLog>> AuditLog::Open(const std::string& path,
                                                         size_t file_bytes) {
  std::unique_ptr<AuditLog> log(new AuditLog(path, file_bytes));
  std::string failed = log->Write("");
  if (!failed.empty()) return absl::UnavailableError("--audit-log: " + failed);
  log->thread_ = std::thread([raw = log.get()] { raw->Run(); });
  return log;
}

AuditLog::~AuditLog() {
  {
    std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  wake_.notify_one();
  if (thread_.joinable()) thread_.join();
}

std::string AuditLog::CallerFields(std::string_view user, std::string_view address) {
  std::string fields = R"(,"user":)";
  AppendText(user, &fields);
  AppendText(address, &fields.append(R"(,"from":)"));
  return fields;
}

void AuditLog::Add(const std::string& caller, const acl::Need& need, std::string_view detail,
                   const absl::Status& verdict) {
  timespec now = {};
  clock_gettime(CLOCK_REALTIME_COARSE, &now);
  int64_t now_ms = now.tv_sec * 1000 + now.tv_nsec / 1'000'000;
  std::lock_guard lock(mutex_);
  if (waiting_.size() > kWaitingBytesMax) return Lose(1, "the disk is too slow");
  if (now_ms != stamp_ms_) {
    stamp_ms_ = now_ms;
    stamp_ = absl::FormatTime(R"({"time":"%Y-%m-%dT%H:%M:%E3SZ")", absl::FromUnixMillis(now_ms),
                              absl::UTCTimeZone());
  }
  std::string* out = &waiting_;
  out->append(stamp_).append(caller).append(R"(,"action":")").append(need.action).push_back('"');
  AppendUses(need, out);
  if (need.job != 0) absl::StrAppend(out, R"(,"job":)", need.job);
  if (need.leases.size() == 1) absl::StrAppend(out, R"(,"lease":")", need.leases[0], "\"");
  if (!detail.empty()) AppendText(detail, &out->append(R"(,"detail":)"));
  if (!verdict.ok()) AppendText(FromAbsl(verdict.message()), &out->append(R"(,"reason":)"));
  out->append(verdict.ok() ? ",\"allowed\":true}\n" : ",\"allowed\":false}\n");
}

void AuditLog::Run() {
  NameThread("audit");
  std::string lines;
  std::unique_lock lock(mutex_);
  while (!stopping_ || !waiting_.empty()) {
    wake_.wait_for(lock, std::chrono::milliseconds(100), [this] { return stopping_; });
    if (waiting_.empty()) continue;
    lines.swap(waiting_);
    lock.unlock();
    std::string failed = Write(lines);
    lock.lock();
    if (!failed.empty())
      Lose(static_cast<size_t>(std::count(lines.begin(), lines.end(), '\n')), failed);
    lines.clear();
  }
}

std::string AuditLog::Write(const std::string& lines) {
  try {
    if (file_ == nullptr) {
      file_ = std::make_shared<spdlog::sinks::rotating_file_sink_st>(path_, file_bytes_, kOldFiles);
      file_->set_formatter(
          std::make_unique<spdlog::pattern_formatter>("%v", spdlog::pattern_time_type::utc, ""));
    }
    // The sink copies each piece, and rotates between two of them.
    for (std::string_view rest = lines; !rest.empty();) {
      size_t bytes = std::min(rest.find('\n', kLineBytesMax), rest.size() - 1) + 1;
      file_->log({"", spdlog::level::info, {rest.data(), bytes}});
      rest.remove_prefix(bytes);
    }
    file_->flush();
    return "";
  } catch (const spdlog::spdlog_ex& error) {
    file_ = nullptr;
    return error.what();
  }
}

void AuditLog::Lose(size_t lines, std::string why) {
  lost_ += lines;
  problem_ = std::move(why);
  problem_ends_ = std::chrono::steady_clock::now() + std::chrono::minutes(1);
}

std::string AuditLog::problem() const {
  std::lock_guard lock(mutex_);
  return std::chrono::steady_clock::now() < problem_ends_ ? problem_ : "";
}

}  // namespace kvd::service
