// Writes chunks of a moving shard to one SST file, and ingests it. Created on the group's loop; the
// steps run on a worker.
#pragma once

#include <deque>
#include <memory>
#include <string>

#include "server/storage/layers/layered_engine.h"

namespace kvd::shard {

struct ImportChunk {
  Index index;       // of its log entry
  std::string rows;  // shard_codec.h
};

class ImportFile {
 public:
  // Requires: there are rows, all in the engine's order, and their entries are applied. The
  // state is made durable up to `durable` before the ingestion.
  ImportFile(std::shared_ptr<storage::LayeredEngine> engine, std::deque<ImportChunk> chunks,
             Index durable)
      : engine_(std::move(engine)),
        generation_(engine_->generation()),
        durable_(durable),
        chunks_(std::move(chunks)) {}

  // False after the last step.
  bool Step();

  // These require that the last step has returned.
  const absl::Status& status() const { return status_; }
  std::deque<ImportChunk>& chunks() { return chunks_; }

 private:
  absl::Status Add(const ImportChunk& chunk);
  absl::Status Ingest();

  const std::shared_ptr<storage::LayeredEngine> engine_;
  const uint64_t generation_;
  const Index durable_;
  std::deque<ImportChunk> chunks_;
  size_t added_ = 0;
  std::unique_ptr<storage::Staging> file_;
  absl::Status status_;
};

}  // namespace kvd::shard
