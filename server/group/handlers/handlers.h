// The handlers of a data group. A new kind of command is added here and nowhere else in the group.
#pragma once

#include <array>

#include "server/group/handlers/etcd_handler.h"
#include "server/group/handlers/garbage_collector.h"
#include "server/group/handlers/machine_handler.h"
#include "server/group/handlers/shard_handler.h"
#include "server/group/handlers/standby_handler.h"
#include "server/group/handlers/verify_handler.h"
#include "server/group/handlers/write_handler.h"

namespace kvd::shard {

struct Handlers {
  // Both outlive the handlers.
  Handlers(ReplicaState* replica, CommandSink* log)
      : writes(replica),
        transactions(replica, log),
        etcd(replica, log),
        expiry(replica, log),
        outputs(replica, &transactions),
        shards(replica, &transactions, &outputs, &expiry),
        garbage(replica),
        machine(replica),
        verify(replica),
        standby(replica) {}
  Handlers(const Handlers&) = delete;
  Handlers& operator=(const Handlers&) = delete;

  CommandHandler& For(CommandKind kind) {
    switch (kind) {
      case CommandKind::kWrite:
      case CommandKind::kDeleteRange: break;
      case CommandKind::kTransaction: return transactions;
      case CommandKind::kEtcd: return etcd;
      case CommandKind::kExpire:
      case CommandKind::kClockAdvance: return expiry;
      case CommandKind::kOutput: return outputs;
      case CommandKind::kShard:
      case CommandKind::kFence: return shards;
      case CommandKind::kSafePoint: return garbage;
      case CommandKind::kMachine: return machine;
      case CommandKind::kVerify: return verify;
      case CommandKind::kStandby: return standby;
    }
    return writes;
  }
  // In the order in which their tasks have priority.
  std::array<CommandHandler*, 10> All() {
    return {&outputs, &expiry, &etcd,    &transactions, &garbage,
            &writes,  &shards, &machine, &verify,       &standby};
  }

  WriteHandler writes;
  TransactionHandler transactions;
  EtcdHandler etcd;
  ExpiryHandler expiry;
  OutputHandler outputs;
  ShardHandler shards;
  GarbageCollector garbage;
  MachineHandler machine;
  VerifyHandler verify;
  StandbyHandler standby;
};

}  // namespace kvd::shard
