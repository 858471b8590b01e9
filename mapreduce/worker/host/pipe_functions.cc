#include "mapreduce/worker/host/pipe_functions.h"

#include <map>
#include <utility>

#include "absl/strings/str_cat.h"
#include "mapreduce/worker/host/pipe_process.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::mapreduce {
namespace {

absl::Status UnsendableKey(const PipeProcess& process, std::string_view key, const char* why) {
  return absl::FailedPreconditionError(absl::StrCat(
      "program ", process.command().name, " cannot receive the key ", Printable(key), ": ", why));
}

absl::Status CheckLineKey(const PipeProcess& process, std::string_view key) {
  if (key.find_first_of("\t\n") == key.npos) return absl::OkStatus();
  return UnsendableKey(process, key, "it contains a tab or a line break");
}

class PipeMap final : public MapFunction {
 public:
  explicit PipeMap(std::unique_ptr<PipeProcess> process) : process_(std::move(process)) {}

  absl::Status Map(std::span<const Record> batch, Emitter* out) override {
    std::string lines;
    for (const Record& record : batch) {
      if (process_->command().keys) {
        if (absl::Status valid = CheckLineKey(*process_, record.key); !valid.ok()) return valid;
        lines.append(record.key) += '\t';
      }
      lines += record.value;
      if (!record.value.ends_with('\n')) lines += '\n';
    }
    return process_->Write(lines, out);
  }

  absl::Status Finish(Emitter* out) override { return process_->Finish(out); }

 private:
  const std::unique_ptr<PipeProcess> process_;
};

// Sorts the output of a combiner: awk, for example, prints an array in any order.
class SortingEmitter final : public Emitter {
 public:
  explicit SortingEmitter(uint64_t bytes_max) : bytes_max_(bytes_max) {}

  absl::Status Emit(std::string_view key, std::string_view value) override {
    constexpr size_t kNodeBytes = 96;
    bytes_ += key.size() + value.size() + kNodeBytes;
    if (bytes_ > bytes_max_) {
      return absl::ResourceExhaustedError(
          absl::StrCat("the output of the combine program needs more than ", bytes_max_,
                       " B (limits.memory_bytes)"));
    }
    pairs_.emplace(key, value);
    return absl::OkStatus();
  }
  void Count(std::string_view, int64_t) override {}

  absl::Status MoveTo(Emitter* out) {
    bytes_ = 0;
    for (const auto& [key, value] : std::exchange(pairs_, {})) {
      if (absl::Status status = out->Emit(key, value); !status.ok()) return status;
    }
    return absl::OkStatus();
  }

 private:
  const uint64_t bytes_max_;
  uint64_t bytes_ = 0;
  std::multimap<std::string, std::string> pairs_;
};

class PipeReduce final : public ReduceFunction {
 public:
  PipeReduce(const GuestHost* host, std::string command_line, GuestSpec spec)
      : host_(host),
        command_line_(std::move(command_line)),
        spec_(std::move(spec)),
        sorted_(spec_.limits.memory_bytes) {}

  absl::Status Reduce(std::string_view key, Values* values, Emitter* out) override {
    if (process_ == nullptr) {
      auto started = PipeProcess::Start(*host_, command_line_, spec_);
      if (!started.ok()) return started.status();
      process_ = *std::move(started);
    }
    absl::Status status = CheckLineKey(*process_, key);
    for (std::string_view value; status.ok() && values->Next(&value);) {
      if (value.find('\n') != value.npos)
        return UnsendableKey(*process_, key, "one of its values contains a line break");
      absl::StrAppend(&lines_, ToAbsl(key), "\t", ToAbsl(value), "\n");
      if (lines_.size() >= wire::kBatchBytes)
        status = process_->Write(std::exchange(lines_, ""), Target(out));
    }
    // Bounds the output that waits to be sorted.
    constexpr size_t kCombinedKeysMax = 50'000;
    if (status.ok() && Target(out) != out && ++keys_ % kCombinedKeysMax == 0) status = Flush(out);
    return status.ok() ? values->status() : status;
  }

  bool holds_back() const override { return true; }

  absl::Status Flush(Emitter* out) override {
    if (process_ == nullptr) return absl::OkStatus();
    absl::Status status = process_->Write(std::exchange(lines_, ""), Target(out));
    if (status.ok()) status = process_->Finish(Target(out));
    process_.reset();
    return status.ok() ? sorted_.MoveTo(out) : status;
  }

  absl::Status Finish(Emitter* out) override { return Flush(out); }

 private:
  Emitter* Target(Emitter* out) { return spec_.role == wire::Role::kCombine ? &sorted_ : out; }

  const GuestHost* const host_;
  const std::string command_line_;
  const GuestSpec spec_;
  SortingEmitter sorted_;
  std::unique_ptr<PipeProcess> process_;
  std::string lines_;
  size_t keys_ = 0;
};

}  // namespace

absl::StatusOr<std::unique_ptr<MapFunction>> StartPipeMap(const GuestHost& host,
                                                          const std::string& command_line,
                                                          GuestSpec spec) {
  auto process = PipeProcess::Start(host, command_line, std::move(spec));
  if (!process.ok()) return process.status();
  return std::make_unique<PipeMap>(*std::move(process));
}

std::unique_ptr<ReduceFunction> MakePipeReduce(const GuestHost* host, wire::Role role,
                                               const std::string& command_line, GuestSpec spec) {
  spec.role = role;
  return std::make_unique<PipeReduce>(host, command_line, std::move(spec));
}

}  // namespace kvd::mapreduce
