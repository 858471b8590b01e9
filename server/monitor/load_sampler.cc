#include "server/monitor/load_sampler.h"

#include "server/monitor/history/key_weights.h"

namespace kvd::monitor {
namespace {

void AddSample(const shard::KeyReservoir::Sample& sample, double seconds, KeyWeightSum* sum) {
  const double rate = static_cast<double>(sample.operations) / seconds;
  for (const std::string& key : sample.keys)
    sum->Add(key, rate / static_cast<double>(sample.keys.size()));
}

}  // namespace

v1::LoadStep LoadSampler::Take() {
  const MonotonicTime since = std::exchange(taken_at_, loop_->Now());
  const double seconds = std::max(1.0, std::chrono::duration<double>(taken_at_ - since).count());
  const service::Metrics::Totals before = std::exchange(totals_, metrics_->RequestTotals());
  v1::LoadStep step;
  step.set_stores(1);
  step.set_errors((totals_.errors - before.errors) / seconds);
  for (size_t i = 0; i < before.requests.size(); ++i)
    step.add_requests(static_cast<float>((totals_.requests[i] - before.requests[i]) / seconds));
  step.set_disk_bytes(static_cast<double>(disk_bytes_()));
  const double cpu_before = std::exchange(process_, ReadProcessUsage()).cpu_seconds;
  v1::LoadStep::StoreUsage* usage = step.add_usage();
  usage->set_store_id(store_.value());
  usage->set_cpu_cores(static_cast<float>((process_.cpu_seconds - cpu_before) / seconds));
  usage->set_memory_bytes(static_cast<float>(process_.resident_bytes));
  usage->set_disk_bytes(static_cast<float>(step.disk_bytes()));
  TakeKeys(seconds, &step);
  return step;
}

// Any replica serves reads, but all replicas apply a write: only the leader counts it.
void LoadSampler::TakeKeys(double seconds, v1::LoadStep* step) {
  KeyWeightSum reads, writes, bytes;
  for (const auto& [id, local] : groups_->all()) {
    if (local.machine != nullptr) continue;
    shard::ShardLoad& load = local.group->load();
    AddSample(load.read_keys().Take(), seconds, &reads);
    const shard::KeyReservoir::Sample written = load.written_keys().Take();
    if (!local.group->ready()) continue;
    AddSample(written, seconds, &writes);
    for (const auto& [start, shard] : local.group->meta().shards.shards()) {
      if (shard.state != shard::ShardState::kServing) continue;
      bytes.Add(start.substr(0, shard::KeyReservoir::kKeyBytes),
                static_cast<double>(load.Stats(shard.id).bytes));
    }
  }
  *step->mutable_reads() = reads.Sample(&loop_->random());
  *step->mutable_writes() = writes.Sample(&loop_->random());
  *step->mutable_bytes() = bytes.Sample(&loop_->random());
}

}  // namespace kvd::monitor
