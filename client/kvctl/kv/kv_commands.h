// The commands on keys, by file, and what their answers have in common.
#pragma once

#include <functional>
#include <string>

#include "client/kvctl/common/context.h"
#include "kvd/collection.h"

namespace kvd::kvctl {

// kv_read_commands.cc
void AddGetCommand(CLI::App& app, Context& context, int* exit_code);
void AddScanCommand(CLI::App& app, Context& context);
// watch_command.cc
void AddWatchCommand(CLI::App& app, Context& context);
void AddChangesCommand(CLI::App& app, Context& context);
// history_command.cc
void AddHistoryCommand(CLI::App& app, Context& context, int* exit_code);
// diff_command.cc
void AddDiffCommand(CLI::App& app, Context& context);
// undo_command.cc
void AddUndoCommand(CLI::App& app, Context& context);
// txn_command.cc
void AddTxnCommand(CLI::App& app, Context& context, int* exit_code);
// lease_commands.cc
void AddLeaseCommands(CLI::App& app, Context& context);
// lock_command.cc
void AddLockCommand(CLI::App& app, Context& context, int* exit_code);
// elect_command.cc
void AddElectCommand(CLI::App& app, Context& context);
// queue_commands.cc
void AddQueueCommands(CLI::App& app, Context& context, int* exit_code);
// worker_commands.cc
void AddQueueName(CLI::App* command, std::string* name);
void AddWorkerCommands(CLI::App* group, Context& context, int* exit_code);
// kv_delete_command.cc
void AddDeleteCommand(CLI::App& app, Context& context, int* exit_code);
// ttl_commands.cc
void AddTtlCommands(CLI::App& app, Context& context, int* exit_code);
// tuple_commands.cc
void AddTupleCommands(CLI::App& app, Context& context);
void AddTuplesFlag(CLI::App* command, bool* tuples);
// collection_commands.cc
void AddCollectionCommands(CLI::App& app, Context& context, int* exit_code);
// Adds a command whose first argument is a collection's name. With `warns`, it then asks whether
// the collection needs a repair.
CLI::App* AddCollectionCommand(CLI::App* group, Context& context, const char* name,
                               const char* help, const std::function<void(const Collection&)>& run,
                               bool warns = true);
void WarnOfRepair(const Collection& records);
// record_commands.cc
void AddRecordCommands(CLI::App* group, Context& context);

// Shows what became of a write: as JSON with `json_extra`, else `text` if it was applied. The exit
// code.
int ShowWrite(const Context& context, const WriteResult& result, const std::string& json_extra,
              const std::string& text);

}  // namespace kvd::kvctl
