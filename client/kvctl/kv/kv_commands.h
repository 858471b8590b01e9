// The commands on keys, by file, and what their answers have in common.
#pragma once

#include <string>

#include "client/kvctl/common/context.h"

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
// kv_delete_command.cc
void AddDeleteCommand(CLI::App& app, Context& context, int* exit_code);

// Shows what became of a write: as JSON with `json_extra`, else `text` if it was applied. The exit
// code.
int ShowWrite(const Context& context, const WriteResult& result, const std::string& json_extra,
              const std::string& text);

}  // namespace kvd::kvctl
