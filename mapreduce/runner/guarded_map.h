// A built-in map function that survives what its libraries throw: the record that makes one throw
// is a bad record.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "mapreduce/interface/function.h"

namespace kvd::jobs {

class GuardedMap final : public mapreduce::MapFunction {
 public:
  using Make = std::function<absl::StatusOr<std::unique_ptr<mapreduce::MapFunction>>()>;

  // `name`: of the function, for messages. `make` gives another instance of `function`.
  GuardedMap(std::string name, std::unique_ptr<mapreduce::MapFunction> function, Make make)
      : name_(std::move(name)), function_(std::move(function)), make_(std::move(make)) {}

  // INTERNAL if something throws that is not one record's fault.
  absl::Status Map(std::span<const mapreduce::Record> batch, mapreduce::Emitter* out) override;
  absl::Status Finish(mapreduce::Emitter* out) override;

 private:
  // Maps the records one by one, and keeps nothing of it.
  absl::Status FindFault(std::span<const mapreduce::Record> batch, const std::string& thrown) const;
  absl::Status Failed(const std::string& thrown) const;
  absl::Status OutOfMemory() const;

  const std::string name_;
  std::unique_ptr<mapreduce::MapFunction> function_;
  const Make make_;
};

}  // namespace kvd::jobs
