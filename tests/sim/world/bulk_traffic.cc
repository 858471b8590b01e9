#include "tests/sim/world/bulk_traffic.h"

#include "absl/strings/str_cat.h"

namespace kvd::sim {
namespace {

constexpr Node kBulkTrafficNode = 2400;

}  // namespace

BulkTraffic::BulkTraffic(SimNetwork* network, Scheduler* scheduler, int stores, BulkLedger* ledger,
                         WorldReport* report)
    : scheduler_(scheduler),
      ledger_(ledger),
      report_(report),
      loop_(scheduler, 1.0, 0),
      caller_(network, &loop_, kBulkTrafficNode),
      session_(&loop_, &caller_, SessionOptionsFor(stores)) {}

void BulkTraffic::Read(Timestamp at, const ReadDone& done) {
  client::RequestItem item;
  v1::MultiGetRequest* get = item.mutable_multi_get();
  for (const std::string& key : BulkLedger::Keys()) get->add_keys(key);
  if (at) {
    get->mutable_read()->set_consistency(v1::ReadOptions::SNAPSHOT);
    get->mutable_read()->set_timestamp(at.value());
  }
  ++pending_;
  session_.Submit(std::move(item), loop_.Now() + kCallDeadline, [this, done](const auto& answer) {
    --pending_;
    if (!answer.ok()) return done(Timestamp(), std::nullopt);
    BulkLedger::Values found;
    auto key = BulkLedger::Keys().begin();
    for (const auto& one : answer->multi_get().items()) {
      if (one.found()) found[*key] = one.version().value();
      ++key;
    }
    Timestamp read_at(answer->multi_get().read_timestamp());
    ledger_->AddRead(BulkLedger::Keys(), read_at, found);
    done(read_at, found);
  });
}

void BulkTraffic::Transact() {
  Read(Timestamp(), [this](Timestamp at, const std::optional<BulkLedger::Values>& found) {
    if (!found) return;
    ++pending_;
    scheduler_->After(milliseconds(loop_.random().Between(1, 400)),
                      [this, at, read = *found] { Commit({.read_at = at, .read = read}); });
  });
}

void BulkTraffic::AddCondition(BulkLedger::Transaction* transaction, v1::BatchRequest* batch) {
  const std::vector<std::string>& keys = BulkLedger::Keys();
  Random& random = loop_.random();
  const std::string& key = keys[random.Below(keys.size())];
  v1::Condition* condition = batch->add_conditions();
  condition->set_key(key);
  auto read = transaction->read.find(key);
  // An undo can restore a value, so this condition does not show that the key is unchanged.
  if (read != transaction->read.end() && random.Chance(0.2))
    return condition->set_value_equals(read->second);
  transaction->guarded = {key, random.Chance(0.3) ? BulkLedger::Range().end : PrefixEnd(key)};
  condition->mutable_unchanged()->set_end(transaction->guarded->end);
  condition->mutable_unchanged()->set_since(transaction->read_at.value());
}

void BulkTraffic::Commit(BulkLedger::Transaction transaction) {
  const std::vector<std::string>& keys = BulkLedger::Keys();
  std::string value = absl::StrCat("transaction ", ++written_);
  for (int i = 0; i < 2; ++i) transaction.written[keys[loop_.random().Below(keys.size())]] = value;
  client::RequestItem item;
  for (const auto& row : transaction.written) {
    v1::BatchOperation* operation = item.mutable_batch()->add_operations();
    operation->set_key(row.first);
    operation->mutable_put()->set_value(value);
  }
  if (loop_.random().Chance(0.7)) AddCondition(&transaction, item.mutable_batch());
  auto record = [this, transaction, value](const auto& answer) mutable {
    --pending_;
    if (!answer.ok()) return ledger_->AddUncertain(value);
    if (!answer->batch().conditions_held()) return;
    ++report_->bulk_transactions;
    transaction.committed = Timestamp(answer->batch().version());
    ledger_->Add(std::move(transaction));
  };
  session_.Submit(std::move(item), loop_.Now() + kCallDeadline, std::move(record));
}

}  // namespace kvd::sim
